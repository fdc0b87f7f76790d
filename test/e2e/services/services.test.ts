/** The services framework with real masters, agents, etcd and tasks. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import test from "ava";
import { isTerminal, type TaskState } from "../../../src/sdk/index.ts";
import { defaultSettings } from "../../../src/frameworks/services/machine/settings.ts";
import type { InstanceView, ServiceView } from "../../../src/frameworks/services/views.ts";
import { definitions } from "../../frameworks/services/definitions.ts";
import { InstanceProcess } from "../../frameworks/services/instance-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const OPTIONS = { owner: { principal: "" } };
/** Answers with its RELEASE, and is unhealthy while the file HOLD exists. */
const SERVER = `require("node:http").createServer((request, response) => {
  const isHeld = request.url === "/health" && require("node:fs").existsSync(process.env.HOLD + process.env.MESARCH_INSTANCE_INDEX);
  response.writeHead(isHeld ? 503 : 200).end(process.env.RELEASE + " " + process.pid);
}).listen(process.env.PORT_HTTP, "127.0.0.1")`;

let cluster: ProcessCluster;
let active: InstanceProcess;

test.before(async () => {
  // The tasks listen on their ports, so they need a range that the clusters of other tests do not offer.
  const agentFlags = ["--resources=cpus:4;mem:4096;disk:4096;ports:[32100-32399]"];
  cluster = await ProcessCluster.start({ masters: 2, agents: 2, etcd: { members: 1 }, agentFlags });
  active = new InstanceProcess(cluster.addresses);
  await eventually("the framework is active", () => active.call("serviceIds"));
});

test.afterEach.always(async () => {
  if (active === undefined) return;
  await active.call("remove", "/", { force: true });
  await eventually("all services are gone", async () => (await active.call("serviceIds")).length === 0);
});

test.after.always(async () => {
  await active?.kill();
  await cluster?.[Symbol.asyncDispose]();
});

function web(release: string, fields: object = {}): ReturnType<typeof definitions> {
  return definitions({
    id: "web",
    args: [process.execPath, "-e", SERVER],
    instances: 2,
    cpus: 0.1,
    mem: 128,
    env: { RELEASE: release, HOLD: join(cluster.directory, `hold-${release}-`) },
    portDefinitions: [{ name: "http" }],
    healthChecks: [{ path: "/health", intervalSeconds: 0.3, timeoutSeconds: 20 }],
    ...fields,
  });
}

function until(id: string, reason: string, holds: (service: ServiceView) => boolean): Promise<ServiceView> {
  const look = async (): Promise<ServiceView | false> => {
    const service = (await active.call("service", id))!;
    if (holds(service)) return service;
    throw new Error(JSON.stringify([service.counts, service.waiting, service.lastFailure]));
  };
  return eventually(reason, look);
}

function settled(id: string): Promise<ServiceView> {
  return until(id, `${id} is running`, ({ status, counts }) => status === "running" && counts.stopping === 0);
}

function request({ ports }: InstanceView): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port: ports[0]!.hostPort, agent: false }, (response) => resolve(text(response))).on("error", reject);
  });
}

async function releases(): Promise<string[]> {
  const answers = await Promise.all((await active.call("readyInstances", "/web"))!.map(request));
  return answers.map((answer) => answer.split(" ")[0]!).sort();
}

async function liveTasks(): Promise<string[]> {
  return (await cluster.operator.tasks()).tasks
    .flatMap(({ record }) => (isTerminal(record!.state as TaskState) ? [] : [record!.info!.taskId!.value!]))
    .sort();
}

/** Calls every instance that discovery lists, without pause, until `work` is done. Returns the failures. */
async function whileCalling(work: () => Promise<unknown>): Promise<unknown[]> {
  const failures: unknown[] = [];
  let isDone = false;
  const done = work().finally(() => (isDone = true));
  const client = async (): Promise<void> => {
    while (!isDone) {
      // During a takeover there is no discovery, and a client that had cached its answer could not be judged fairly.
      const askedAt = performance.now();
      const ready = await active.call("readyInstances", "/web").catch(() => undefined);
      if (ready !== undefined && ready.length < 2) failures.push(`only ${ready.length} instances are ready`);
      // An instance is only guaranteed to run for `deregistrationMs` after it left discovery.
      const isCurrent = (): boolean => performance.now() - askedAt < defaultSettings.deregistrationMs;
      for (const instance of ready ?? []) await request(instance).catch((error: unknown) => isCurrent() && failures.push(error));
    }
  };
  await Promise.all([done, client()]);
  return failures;
}

test.serial("a service starts, replaces a crashed instance under its index, and scales", async (t) => {
  await active.call("apply", web("one"), OPTIONS);
  await settled("/web");
  t.deepEqual(await releases(), ["one", "one"]);

  const [first, second] = await active.call("instances", "/web");
  process.kill(Number((await request(first!)).split(" ")[1]), "SIGKILL");
  const { lastFailure } = await until("/web", "it is replaced", (service) => service.lastFailure !== undefined && service.counts.ready === 2);
  t.like(lastFailure, { taskId: first!.taskId, state: "TASK_FAILED" });
  t.like(await active.call("instances", "/web"), [
    { index: 0, healthy: true },
    { index: 1, taskId: second!.taskId },
  ]);

  await active.call("scale", "/web", 1);
  await settled("/web");
  t.deepEqual(await liveTasks(), [second!.taskId]);
});

test.serial("a rolling update survives the loss of the leader and of the framework without a failed request", async (t) => {
  // The agents share this host and its ports, and a new term may assign a port that the other agent uses.
  const onOneAgent = { constraints: [["hostname", "IS", "agent-1"]] };
  await active.call("apply", web("one", onOneAgent), OPTIONS);
  await settled("/web");
  const standby = new InstanceProcess(cluster.addresses);
  const hold = join(cluster.directory, "hold-two-0");
  writeFileSync(hold, "");

  const failures = await whileCalling(async () => {
    const { deploymentId } = await active.call("apply", web("two", onOneAgent), OPTIONS);
    await until("/web", "half of the instances are updated", ({ counts }) => counts.updated === 1 && counts.running >= 3);
    const leader = await cluster.leader();
    await cluster.kill(leader);
    await active.call("putSecret", "", "stored-by-the-next-leader", Buffer.from("x"));
    const previous = active;
    active = standby;
    await previous.kill();
    t.is((await until("/web", "the standby has taken over", () => true)).deploymentId, deploymentId);
    rmSync(hold);
    await settled("/web");
  });

  t.deepEqual(failures, []);
  t.deepEqual(await releases(), ["two", "two"]);
  t.deepEqual(await liveTasks(), (await active.call("instances", "/web")).map(({ taskId }) => taskId).sort());
});

test.serial("a version that fails leaves the old one serving, and a rollback keeps its instances", async (t) => {
  await active.call("apply", web("one"), OPTIONS);
  await settled("/web");
  const before = await liveTasks();

  await active.call("apply", web("bad", { args: null, cmd: "exit 3" }), OPTIONS);
  const failing = await until("/web", "it backs off", ({ waiting }) => waiting.some(({ code }) => code === "backoff"));
  t.regex(failing.lastFailure!.message, /status 3/);
  t.deepEqual(await releases(), ["one", "one"]);

  await active.call("rollback", "/web", undefined, { force: true });
  await settled("/web");
  t.deepEqual(await liveTasks(), before);
});

test.serial("draining an agent moves its instances without a failed request", async (t) => {
  await active.call("apply", web("one"), OPTIONS);
  await settled("/web");
  const { agentId } = (await active.call("instances", "/web"))[0]!;
  const isDrained = async (): Promise<boolean> => (await cluster.operator.agents()).find(({ id }) => id === agentId)?.drainState === "drained";

  const failures = await whileCalling(async () => {
    await cluster.operator.drainAgent(agentId, { deadlineMs: 10 * WAIT_TIMEOUT_MS });
    await eventually("the agent is drained", isDrained);
  });

  t.deepEqual(failures, []);
  t.is((await settled("/web")).lastFailure, undefined);
  t.deepEqual(await releases(), ["one", "one"]);
});

test.serial("an instance returns to its volume with its secret, and removing the service frees all but the volume", async (t) => {
  const report = join(cluster.directory, "report");
  await active.call("putSecret", "", "db/password", Buffer.from("s3cret"));
  const database = {
    id: "db",
    cmd: `echo "$PASSWORD" >> data/starts && cp data/starts ${report} && exec sleep 600`,
    cpus: 0.1,
    mem: 32,
    env: { PASSWORD: { secret: "password" } },
    secrets: { password: { source: "/db/password" } },
    container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }] },
  };
  await active.call("apply", definitions(database), OPTIONS);
  await settled("/db");
  await active.call("apply", definitions({ ...database, mem: 64 }), OPTIONS);
  await settled("/db");
  await eventually("both starts are in the volume", () => readFileSync(report, "utf8") === "s3cret\ns3cret\n");

  const reserved = async (): Promise<number> =>
    (await cluster.operator.agents()).flatMap(({ total }) => total).filter(({ role }) => role === "services").length;
  t.is(await reserved(), 4, "cpus, mem, ports and disk");
  await active.call("remove", "/db");
  await eventually("only the volume is left", async () => (await reserved()) === 1);
});

/** Canary releases with real HAProxy under wrk: the verdicts, and each failure in each phase of a release. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { promisify } from "node:util";
import ava from "ava";
import { freePorts, freeTaskPorts } from "../../../src/cli/dev/free-ports.ts";
import { stopHaproxy } from "../../../src/ingress/directory.ts";
import { ApiClient } from "../../../src/sdk/index.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { startServices, webService } from "../../support/clusters/web-service.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const missing = missingProgram("haproxy", "wrk");
const test = ava.serial.skipIf(missing);

/** Every version passes its check, but not before the file HOLD is gone. `bad` answers pages with 500, and `dropping` closes their connections. */
const SERVER = `
const { VERSION, HOLD, STARTS, PORT0, MESOS_TASK_ID: taskId, MESARCH_INSTANCE_INDEX: index } = process.env;
fs.appendFileSync(STARTS, JSON.stringify({ version: VERSION, index, taskId, pid: process.pid }) + "\\n");
let isReady = false;
http.createServer(({ url, socket }, response) => {
  if (url === "/health") response.writeHead((isReady ||= !fs.existsSync(HOLD)) ? 200 : 503).end();
  else if (VERSION === "dropping") socket.destroy();
  else response.writeHead(VERSION === "bad" ? 500 : 200).end(VERSION);
}).listen(PORT0, "127.0.0.1");`;

/** Limits the rate, and prints each distinct response, and whether a connection has failed. */
const WRK_SCRIPT = `
seen = {}
function setup(own) thread = own end
function delay() return 20 end
function response(status, _, body) seen[status .. " " .. body] = true end
function done(summary)
  for each in pairs(thread:get("seen")) do print("seen " .. each) end
  if summary.errors.connect + summary.errors.read + summary.errors.write > 0 then print("seen a failed connection") end
end`;

const resources: Record<string, string> = {};
let cluster: ProcessCluster;
let api: ApiClient;
let active, ingress, port;

const file = (name: string): string => join(cluster.directory, name);
const viewOf = async (id: string) => (await api.call({ path: `/mesarch/v1/services/${id}` })).body;
const startsOf = (id: string) => (existsSync(file(id)) ? readFileSync(file(id), "utf8").trim().split("\n").map(JSON.parse) : []);
const indexesOf = (id: string, version: string) => new Set(startsOf(id).flatMap((each) => (each.version === version ? [each.index] : []))).size;
const versionsOf = (id: string, { instances }) => instances.map(({ taskId }) => startsOf(id).find((each) => each.taskId === taskId)?.version);

function until(id: string, reason: string, holds) {
  return eventually(`${id}: ${reason}`, async () => {
    const view = await viewOf(id);
    if (holds(view)) return view;
    throw new Error(JSON.stringify([view.health, view.counts, view.canary, view.rollout]));
  });
}

function apply(id: string, version: string, fields = {}, ...flags: string[]) {
  const definition = webService(id, {
    args: [process.execPath, "-e", SERVER],
    env: { VERSION: version, HOLD: file("hold"), STARTS: file(id) },
    instances: 2,
    minReadySeconds: 0,
    healthChecks: [{ path: "/health", delaySeconds: 0, intervalSeconds: 1, timeoutSeconds: 60, maxConsecutiveFailures: 0 }],
    routes: [{ host: `${id}.test` }],
    canary: { instances: 1, seconds: 1, maxErrorRate: 0.02 },
    ...fields,
  });
  writeFileSync(file(`${id}.json`), JSON.stringify(definition));
  return cluster.command("service", "apply", file(`${id}.json`), ...flags);
}

/** Returns a function that stops the load, and resolves with what its clients have seen. */
function startLoad(t, id: string): () => Promise<string[]> {
  const flags = ["--threads=1", "--connections=2", "--duration=1h", `--script=${file("load.lua")}`, `--header=Host: ${id}.test`];
  const wrk = promisify(execFile)("wrk", [...flags, `http://127.0.0.1:${port}/`]);
  const stop = async (): Promise<string[]> => {
    wrk.child.kill("SIGINT");
    return (await wrk).stdout.match(/(?<=^seen ).*/gm).sort();
  };
  t.teardown(stop);
  return stop;
}

async function deploy(t, id: string, fields = {}): Promise<void> {
  t.teardown(() => cluster.command("service", "remove", id, "--yes"));
  t.is((await apply(id, "old", fields)).code, 0);
  await eventually("the route", async () => {
    const [response] = await once(get({ host: "127.0.0.1", port, headers: { host: `${id}.test` }, agent: false }), "response");
    return response.resume().statusCode === 200;
  });
}

/** The agents share one address, so each needs ports of its own. Returns the name of the next agent. */
async function prepareAgent(): Promise<string> {
  const name = `agent-${Object.keys(resources).length + 1}`;
  resources[name] = `cpus:4;mem:4096;disk:4096;ports:[${await freeTaskPorts()}]`;
  return name;
}

ava.before(async () => {
  if (missing) return;
  await prepareAgent();
  await prepareAgent();
  cluster = await ProcessCluster.start({ masters: 2, agents: 2, resources, etcd: { members: 1 } });
  api = new ApiClient({ name: "services", operator: cluster.operator, timeoutMs: WAIT_TIMEOUT_MS });
  active = await startServices(cluster);
  writeFileSync(file("load.lua"), WRK_SCRIPT);
  const [httpPort, healthPort] = await freePorts(2);
  port = httpPort;
  const flags = ["--ip=127.0.0.1", "--advertise-host=127.0.0.1", `--http-port=${port}`, "--https-port=0", `--health-port=${healthPort}`];
  ingress = cluster.cli("ingress", ...flags, `--state-dir=${file("ingress")}`);
  await eventually("the ingress", async () => (await fetch(`http://127.0.0.1:${healthPort}/readyz`)).ok);
});

ava.after.always(async () => {
  if (ingress !== undefined) await cluster.kill(ingress).then(() => stopHaproxy(file("ingress"), 0));
  await cluster?.[Symbol.asyncDispose]();
});

test("30.2: a bad version reaches only its canary and is rolled back, and a good one is promoted without a failed request", async (t) => {
  const fields = { instances: 3 };
  await deploy(t, "web", fields);
  let stopLoad = startLoad(t, "web");
  const bad = await apply("web", "bad", fields);
  t.not(bad.code, 0);
  t.regex(bad.err, /was rolled back: the canary failed (\d+) of \1 requests, and the earlier version 0 of \d+/);
  t.deepEqual(await stopLoad(), ["200 old", "500 bad"]);
  const [, failedId] = /for mesarch trace request: ([\w-]{36})/.exec(bad.err);
  const canaryTask = startsOf("web").find(({ version }) => version === "bad").taskId;
  t.regex((await cluster.command("trace", "request", failedId)).out, new RegExp(`responded with 500[^]*Instance +${canaryTask} `));
  t.deepEqual([indexesOf("web", "bad"), versionsOf("web", await viewOf("web"))], [1, ["old", "old", "old"]]);

  stopLoad = startLoad(t, "web");
  const good = await apply("web", "good", fields);
  t.is(good.code, 0, good.err);
  t.deepEqual(await stopLoad(), ["200 good", "200 old"]);
  t.deepEqual(versionsOf("web", await viewOf("web")), ["good", "good", "good"]);
  t.regex((await cluster.command("service", "events", "web")).out, /the canary was promoted after 1 s: the canary failed 0 of \d+ requests/);
});

test("30.2: a version that closes connections instead of answering is rolled back", async (t) => {
  await deploy(t, "dropping");
  startLoad(t, "dropping");
  t.regex((await apply("dropping", "dropping")).err, /was rolled back: the canary failed (\d+) of \1 requests, and the earlier version 0 of \d+/);
});

test("30.1: without seconds, the canary runs beside a single instance until the command that apply names", async (t) => {
  const fields = { instances: 1, canary: {} };
  await deploy(t, "manual", fields);
  const stopLoad = startLoad(t, "manual");
  const { code, err } = await apply("manual", "good", fields);
  t.is(code, 0, err);
  await until("manual", "counts", ({ canary }) => canary.requests.canary.requests > 0);
  const { out } = await cluster.command("service", "status", "manual");
  t.regex(out, /^failed requests: canary 0 of \d+ \(0\.0%\) \| earlier version 0 of \d+ \(0\.0%\)$/m);
  const promoted = await cluster.command(.../mesarch (service promote [^;]+);/.exec(err)[1].split(" "));
  t.is(promoted.code, 0, promoted.err);
  t.deepEqual([versionsOf("manual", await viewOf("manual")), await stopLoad()], [["good"], ["200 good", "200 old"]]);
});

async function crashLeader(): Promise<void> {
  const leader = await cluster.leader();
  await cluster.kill(leader);
  await cluster.startDaemons([leader]);
  await cluster.whole();
}

async function takeOver(): Promise<void> {
  const previous = active;
  active = await startServices(cluster);
  await cluster.kill(previous.process);
  await active.process.logged("this instance is active");
}

/** After a verdict, the rollout stops instances too. */
function killUnlessEnded(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch (error) {
    if (error.code !== "ESRCH") throw error;
  }
}

/** A new host takes the place of each one that has an instance of the new versions. */
async function loseHosts(ids: readonly string[]): Promise<void> {
  const { tasks } = await cluster.operator.tasks({});
  const starts = ids.flatMap(startsOf);
  const running = tasks.map(({ record }) => ({ agentId: record.agentId, ...starts.find(({ taskId }) => taskId === record.info.taskId.value) }));
  const lost = new Set(running.flatMap(({ version, agentId }) => (version === "good" || version === "bad" ? [agentId] : [])));
  for (const { id, record } of await cluster.operator.agents()) {
    if (!lost.has(id)) continue;
    await cluster.kill(cluster.agents.find(({ address }) => address === record.address));
    for (const { agentId, pid } of running) if (agentId === id && pid !== undefined) killUnlessEnded(pid);
    const added = cluster.agent(await prepareAgent(), (await freePorts(1))[0]);
    cluster.agents.push(added);
    await cluster.startDaemons([added]);
    await cluster.operator.markAgentGone(id);
  }
  for (const id of ids) await until(id, "the loss", ({ instances }) => instances.every(({ agentId }) => !lost.has(agentId)));
}

for (const [name, failure, inject] of [
  ["leader", "the leader's crash", crashLeader],
  ["takeover", "a takeover", takeOver],
  ["host", "the loss of the canary's host", loseHosts],
]) {
  test(`30.1: both verdicts stay right through ${failure}, while a canary starts, is observed, and has been decided`, async (t) => {
    const [good, bad] = [`${name}-good`, `${name}-bad`];
    const untilBoth = (reason: string, holds) => Promise.all([good, bad].map((id) => until(id, reason, (view) => holds(view, id))));
    const hasStarted = (view, id) => view.counts.running === view.instances.length && !versionsOf(id, view).includes(undefined);
    const isObserved = (view, id) =>
      view.canary.state !== "starting" && view.counts.ready === 2 && view.instances.length === 2 && hasStarted(view, id);
    await Promise.all([deploy(t, good), deploy(t, bad)]);
    t.teardown(() => rmSync(file("hold"), { force: true }));

    writeFileSync(file("hold"), "");
    await Promise.all([apply(good, "good", {}, "--detach"), apply(bad, "bad", {}, "--detach")]);
    await untilBoth("a canary that starts", (view, id) => view.instances.length === 3 && hasStarted(view, id));
    await inject([good, bad]);
    rmSync(file("hold"));

    // Without requests, neither is decided.
    await untilBoth("a ready canary", isObserved);
    await inject([good, bad]);
    await untilBoth("a ready canary after the failure", isObserved);
    t.deepEqual([indexesOf(good, "good"), indexesOf(bad, "bad")], [1, 1]);

    writeFileSync(file("hold"), "");
    const [stopGood] = [startLoad(t, good), startLoad(t, bad)];
    await untilBoth("a verdict", (view, id) => view.canary === undefined && hasStarted(view, id) && !versionsOf(id, view).includes("bad"));
    await inject([good, bad]);
    rmSync(file("hold"));

    const views = await untilBoth(
      "the end of the rollout",
      (view, id) => view.status === "running" && view.counts.ready === 2 && hasStarted(view, id),
    );
    t.deepEqual([versionsOf(good, views[0]), versionsOf(bad, views[1]), indexesOf(bad, "bad")], [["good", "good"], ["old", "old"], 1]);
    t.like(views[1].rollout, { state: "rolled_back", failure: { code: "canary" } });
    if (inject !== loseHosts) t.deepEqual(await stopGood(), ["200 good", "200 old"]);
  });
}

/** Migrates a live cluster from open to secure by the steps in docs/cluster/security.md. No call fails, and the task keeps running. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { get } from "node:https";
import { userInfo } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { readAuthorities } from "../../../src/util/files/authorities-file.ts";
import { commandTask, OperatorClient, scalarResource, taskStateName } from "../../../src/sdk/index.ts";
import { Environment_Variable_Type, Secret_Type } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { eventually } from "../../support/time/eventually.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import type { MesarchProcess } from "../../support/clusters/mesarch-process.ts";
import type { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { TestScheduler } from "../../support/test-scheduler.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { ECHO_EXECUTOR } from "../on-one-cluster/echo-executor.ts";
import { ownCluster } from "../own-cluster.ts";

/** Runs a command and returns its stdout. Throws if the command fails. */
async function outputOf(cluster: ProcessCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await cluster.command(...args);
  if (code !== 0) throw new Error(`${args.join(" ")} ended with ${code}: ${err}`);
  return out.trim();
}

/** A shorter pause would saturate the masters. */
const PAUSE_MS = 50;

/** Queries the cluster continuously and records the failures. */
class SteadyCalls {
  readonly failures: string[] = [];
  count = 0;
  #isStopped = false;
  readonly #done: Promise<void>;

  constructor(operator: OperatorClient) {
    this.#done = this.#poll(operator);
  }

  async #poll(operator: OperatorClient): Promise<void> {
    while (!this.#isStopped) {
      await operator.tasks().then(
        () => (this.count += 1),
        (error: Error) => this.failures.push(error.message),
      );
      await delay(PAUSE_MS);
    }
  }

  async end(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }
}

test("a live cluster migrates to certificates without a failed call, and then rejects plaintext clients", async (t) => {
  const [httpPort] = await freePorts(1);
  const [masterFlags, agentFlags]: string[][] = [[], [`--http-port=${httpPort}`]];
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 }, masterFlags, agentFlags });
  const present = new Map<string, MesarchProcess>([...cluster.masters, ...cluster.agents].map((each) => [each.name, each]));
  const replaceMasters = async (): Promise<void> => {
    for (const { name, address } of cluster.masters) {
      await present.get(name)!.end("SIGTERM");
      present.set(name, cluster.member(name, portOf(address)).start());
      await eventually(`${name} is back`, async () => (await steady.operator.status()).masters === 2);
    }
  };
  const replaceAgent = async (): Promise<void> => {
    const [{ name, address, workDirectory }] = cluster.agents as [ProcessCluster["agents"][number]];
    await present.get(name)!.end("SIGTERM");
    present.set(name, cluster.agent(name, portOf(address), workDirectory).start());
    await eventually("the agent is back", async () => (await steady.operator.status()).agentsConfirmed === 1);
  };
  let steady = { operator: cluster.operator, calls: new SteadyCalls(cluster.operator) };

  const before = await cluster.scheduler();
  const executor = {
    executorId: { value: "echo" },
    command: { value: ECHO_EXECUTOR, uris: [], arguments: [] },
    resources: [scalarResource("mem", 512)],
  };
  const { command: _, ...echoed } = commandTask({ id: "echoed", command: "" });
  await before.launch([cluster.witnesses.task("service"), { ...echoed, executor }]);
  await before.untilAll(["service", "echoed"], "TASK_RUNNING");
  const launched = (await cluster.operator.task("service")).record?.launchId;
  const runOfExecutor = (await cluster.operator.task("echoed")).record?.runId ?? "";

  // Migrate the masters first. They then accept both plaintext and TLS.
  const key = join(cluster.directory, "authority.key");
  await outputOf(cluster, "authority", "key", key);
  masterFlags!.push(`--authority-key=${key}`, "--trusted-frameworks=cron", "--no-require-security");
  await replaceMasters();
  const store = `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`;
  const token = await eventually("the CA", () => outputOf(cluster, "token", "create", "admin", "ann", `--authority-key=${key}`, store));
  const [admin, service] = ["ann.pem", "service.pem"].map((name) => join(cluster.directory, name)) as [string, string];
  await eventually("the first login", () => outputOf(cluster, "login", `--identity=${admin}`, token));

  // Then migrate the agents and the frameworks.
  const joining = join(cluster.directory, "join-token");
  await writeFile(joining, await outputOf(cluster, "token", "create", "agent", `--identity=${admin}`));
  agentFlags!.push(`--join-token=${joining}`, "--no-require-security");
  await replaceAgent();
  const sandbox = join(cluster.agents[0]!.workDirectory, "sandboxes", runOfExecutor);
  await eventually("the executor has the CA certificates to verify its agent", () => readAuthorities(sandbox));
  const invitation = await outputOf(cluster, "token", "create", "framework", "service", `--user=${userInfo().username}`, `--identity=${admin}`);
  await outputOf(cluster, "login", `--identity=${service}`, invitation);
  const after = await TestScheduler.start(cluster.addresses, { identity: service, id: before.id });
  t.teardown(() => after.close());

  // The task receives its secret, but etcd does not store it in plaintext (13.16).
  const opener = commandTask({ id: "opener", command: '[ "$PASSWORD" = hunter$((1 + 1)) ]' });
  const secret = { type: Secret_Type.VALUE, value: { data: Buffer.from("hunter2") } };
  const environment = { variables: [{ name: "PASSWORD", type: Environment_Variable_Type.SECRET, secret }] };
  await after.launch([{ ...opener, command: { ...opener.command!, environment } }]);
  await after.until("opener", "TASK_FINISHED");
  const isStored = (text: string): boolean => spawnSync("grep", ["-rqF", text, cluster.etcd.directory]).status === 0;
  t.deepEqual([isStored("opener"), isStored("hunter2")], [true, false]);

  // A framework requires its credentials before the masters do, unless it has the opt-out.
  const cronToken = await outputOf(cluster, "token", "create", "framework", "cron", "--role=%", `--identity=${admin}`);
  const cronFlags = [`--identity=${join(cluster.directory, "cron.pem")}`, `--token=${cronToken}`];
  const anonymousStatus = async (...flags: string[]): Promise<number> => {
    const { process, port } = await startCron(cluster, ...cronFlags, ...flags);
    await process.logged("this instance is active");
    const [response] = await once(get(`https://127.0.0.1:${port}/metrics`, { ca: loadIdentity(admin).authorities, agent: false }), "response");
    await process.end("SIGTERM");
    return response.resume().statusCode;
  };
  t.deepEqual([await anonymousStatus("--no-require-security"), await anonymousStatus()], [200, 401]);

  // Migrate the operators last. After this step, no client needs plaintext.
  const operator = new OperatorClient({ masters: cluster.addresses, identity: admin, timeoutMs: WAIT_TIMEOUT_MS });
  t.teardown(() => operator.close());
  const open = steady.calls;
  steady = { operator, calls: new SteadyCalls(operator) };
  await open.end();
  for (const flags of [masterFlags!, agentFlags!]) flags.splice(flags.indexOf("--no-require-security"), 1);
  await replaceMasters();
  await replaceAgent();
  await steady.calls.end();

  t.deepEqual([...open.failures, ...steady.calls.failures], []);
  t.true(open.count > 10 && steady.calls.count > 10);
  const task = await operator.task("service");
  t.deepEqual([taskStateName(task.shownState), task.record?.launchId], ["TASK_RUNNING", launched]);
  t.truthy((await operator.agents())[0]?.record?.principal);
  await after.kill("echoed");
  await after.until("echoed", "TASK_KILLED");
  const plain = await eventually("a status that names TLS", async () => {
    const result = await cluster.command("status", "--timeout=2s");
    return /takes TLS only/.test(result.err) && result;
  });
  t.not(plain.code, 0);
});

const portOf = (address: string): number => Number(address.split(":").at(-1));

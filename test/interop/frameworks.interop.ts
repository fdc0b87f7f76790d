/** Frameworks built on clients in other languages survive every kind of leader change, and the death of an agent. */
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { leadershipEndings } from "../support/clusters/leadership-endings.ts";
import type { Member, ProcessCluster } from "../support/clusters/process-cluster.ts";
import { ClientProgram } from "./client-program.ts";
import { Go, missingPrerequisites, Java, Python } from "./host.ts";
import { ZooKeeperServer } from "./zookeeper-server.ts";

const sourceOf = (file: string): string => join(import.meta.dirname, "frameworks", file);

class Clients {
  static readonly missingPymesos = missingPrerequisites("pymesos", {
    "install ZooKeeper (apt-get install zookeeper)": ZooKeeperServer.isInstalled && Java.isInstalled,
    "run scripts/interop where pip and Debian's packages can be had": Python.has("pymesos"),
  });
  static readonly missingGo = missingPrerequisites("a framework in Go", { "run scripts/interop where Go is installed": Go.isBuilt });
  static readonly missingRxjava = missingPrerequisites("mesos-rxjava", {
    "install Java": Java.isInstalled,
    "run scripts/interop where Maven is installed": Java.hasClients,
  });
}

interface Setup {
  readonly cluster: ProcessCluster;
  /** The HTTP addresses of the initial leader and of the standby. */
  readonly masters: readonly [leader: string, standby: string];
  readonly standby: Member;
  readonly agent: string;
}

async function start(t: ExecutionContext, flags: readonly string[] = []): Promise<Setup> {
  const ports = await freePorts(3);
  // Each test waits for the lease to expire, twice.
  const masterFlags = ["--peer-silence=3s", "--lease-ttl=5s", ...flags];
  const cluster = await ownCluster(t, { masters: 2, agents: 1, httpPorts: ports, masterFlags, agentFlags: [`--http-port=${ports[2]}`] });
  t.timeout(240_000);
  const [first, second, agent] = ports.map((port) => `127.0.0.1:${port}`) as [string, string, string];
  const isFirst = (await cluster.leader()) === cluster.masters[0];
  return { cluster, masters: isFirst ? [first, second] : [second, first], standby: cluster.masters[isFirst ? 1 : 0]!, agent };
}

const ids = ["a", "b", "c"];

/** Returns the arguments for a framework program: the id and the command of each task. */
function tasksOf(cluster: ProcessCluster): string[] {
  return ids.flatMap((id) => {
    const { value, environment } = cluster.witnesses.task(id).command!;
    return [id, [...environment!.variables.map((variable) => `export ${variable.name}='${variable.value}'`), value].join("; ")];
  });
}

interface FrameworkOptions {
  /** The first line that the framework is expected to print. */
  readonly begins?: string;
  /** The only master that the framework knows, which therefore must stay alive. */
  readonly known?: Member;
}

/** Also waits for the result of the reconciliation, which shows that the new leader accepts the calls of the framework. */
async function resubscribed(framework: ClientProgram): Promise<void> {
  await framework.waitForLine("SUBSCRIBED");
  await framework.waitForLine("a TASK_RUNNING");
}

/** Checks that the framework tracks its tasks until they end. */
async function outlivesLeaderAndAgent(
  t: ExecutionContext,
  cluster: ProcessCluster,
  framework: ClientProgram,
  { begins = "SUBSCRIBED", known }: FrameworkOptions = {},
): Promise<void> {
  await framework.waitForLine(begins);
  await cluster.witnesses.started(ids);

  for (const end of Object.values(leadershipEndings)) {
    await cluster.whole();
    if ((await cluster.leader()) === known) {
      await cluster.operator.stepDown();
      await resubscribed(framework);
      await cluster.whole();
    }
    await end(cluster, await cluster.leader());
    await resubscribed(framework);
  }
  await cluster.whole();

  // On a busy machine, the known master may have become the leader in the meantime.
  if ((await cluster.leader()) === known) await cluster.operator.stepDown();
  const killed = await cluster.leader();
  await cluster.kill(killed);
  cluster.witnesses.end("a");
  await framework.waitForLine("SUBSCRIBED");
  await framework.waitForLine("a TASK_FINISHED");

  // A task that ends while its agent is down is reported after the agent restarts.
  const agent = cluster.agents[0]!;
  await cluster.kill(agent);
  cluster.witnesses.end("b", 3);
  agent.start();
  await framework.waitForLine("b TASK_FAILED");
  t.deepEqual(await cluster.witnesses.disturbed(["c"]), []);

  cluster.witnesses.end("c");
  await framework.waitForLine("c TASK_FINISHED");
  t.like(await framework.exited, { code: 0 });
  const started = ids.map((id) => cluster.witnesses.starts(id).length);
  t.deepEqual(started, [1, 1, 1]);
}

test.serial.skipIf(Clients.missingPymesos)(
  "pymesos: a scheduler finds leaders in ZooKeeper, and an operator subscribes through a standby",
  async (t) => {
    await using zooKeeper = await ZooKeeperServer.start();
    const url = `zk://${zooKeeper.address}/mesos`;
    const { cluster, masters, standby, agent } = await start(t, [`--zk=${url}`, "--http-relay"]);
    const operator = new ClientProgram(t, [Python.program, sourceOf("operator-client.py"), masters[1], agent], Python.env);
    await operator.waitForLine("SUBSCRIBED");
    const framework = new ClientProgram(t, [Python.program, sourceOf("framework.py"), url, "", ...tasksOf(cluster)], Python.env);
    await operator.waitForLine("TASK_ADDED a");
    await operator.waitForLine("TASK_RUNNING");
    t.regex(await operator.waitForLine("master State"), /"pymesos"/);
    t.regex(await operator.waitForLine("agent Containers"), /"container_id"/);
    await outlivesLeaderAndAgent(t, cluster, framework, { known: standby });
    await operator.waitForLine("TASK_FAILED b");
    await operator.waitForLine("FRAMEWORK_REMOVED pymesos");
  },
);

test.serial.skipIf(Clients.missingPymesos)("pymesos: a scheduler and its executor", async (t) => {
  await using zooKeeper = await ZooKeeperServer.start();
  const url = `zk://${zooKeeper.address}/mesos`;
  const { cluster } = await start(t, [`--zk=${url}`]);
  const framework = new ClientProgram(t, [Python.program, sourceOf("framework.py"), url, Python.executor, ...tasksOf(cluster)], Python.env);
  // The executor echoed the framework's message.
  await outlivesLeaderAndAgent(t, cluster, framework, { begins: "MESSAGE a" });
});

for (const mediaType of ["json", "x-protobuf"]) {
  test.serial.skipIf(Clients.missingGo)(`Go's standard library, ${mediaType}: a framework that knows all masters`, async (t) => {
    const { cluster, masters } = await start(t);
    // List the standby first, to exercise the redirect.
    await outlivesLeaderAndAgent(t, cluster, new ClientProgram(t, [Go.framework, mediaType, masters.toReversed().join(","), ...tasksOf(cluster)]));
  });
}

test.serial.skipIf(Clients.missingRxjava)("mesos-rxjava: a framework that finds the leader through a standby", async (t) => {
  const { cluster, masters, standby } = await start(t);
  const framework = new ClientProgram(t, [...Java.command, sourceOf("Framework.java"), masters[1], ...tasksOf(cluster)]);
  await outlivesLeaderAndAgent(t, cluster, framework, { known: standby });
});

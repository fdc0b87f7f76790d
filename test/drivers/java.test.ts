/** Programs written for libmesos run on the Java driver, against real processes. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { enrolByToken } from "../../src/security/enrolment.ts";
import { loadIdentity, saveIdentity } from "../../src/security/identity-file.ts";
import { isDue } from "../../src/security/own-identity.ts";
import { Event_Type as ExecutorEvent } from "../../src/wire/gen/mesos/v1/executor/executor.ts";
import { Offer, Offer_Operation, Offer_Operation_Type, OperationState, TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Event, Event_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { ZooKeeperServer } from "../interop/zookeeper-server.ts";
import { eventually } from "../support/time/eventually.ts";
import { FakeZooKeeper } from "../support/fakes/fake-zookeeper.ts";
import { ScriptedCluster } from "./duties/scripted-cluster.ts";
import { type JavaOptions, type JavaProgram, JavaPrograms, usePrograms } from "./java-programs.ts";
import { ScriptedAgent } from "./scripted-agent.ts";
import { securedCluster } from "./secured-cluster.ts";
import { missingUnless } from "../support/prerequisites.ts";

const StatePrograms = { missing: JavaPrograms.missing ?? missingUnless(ZooKeeperServer.isInstalled, "ZooKeeper") };

const programs = usePrograms();

test.serial.skipIf(JavaPrograms.missing)("the jar has Java 8 byte code and names no protobuf class", (t) => {
  const folder = join(programs().directory, "unpacked");
  mkdirSync(folder);
  execFileSync("jar", ["xf", programs().driverJar], { cwd: folder });
  const classes = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".class"));
  t.true(classes.includes("org/apache/mesos/MesosSchedulerDriver.class"));
  for (const name of classes) {
    const bytes = readFileSync(join(folder, name));
    t.is(bytes.readUInt16BE(6), 52, name);
    t.false(bytes.includes("protobuf/"), name);
  }
});

test.serial.skipIf(JavaPrograms.missing)("the replacement classes have every public member of the originals", (t) => {
  const names = ["MesosSchedulerDriver", "MesosExecutorDriver", "MesosNativeLibrary", "MesosNativeLibrary$Version", "state.ZooKeeperState"];
  const membersIn = (jar: string): string[] =>
    execFileSync("javap", ["-J-XX:TieredStopAtLevel=1", "-public", "-cp", jar, ...names.map((name) => `org.apache.mesos.${name}`)], {
      encoding: "utf8",
    })
      .replaceAll(/\b(native|synchronized) /g, "")
      .split("\n");
  const replaced = new Set(membersIn(programs().driverJar));
  for (const version of ["0.22.1", "1.0.0", "1.11.0"]) {
    t.deepEqual(
      membersIn(join(programs().directory, `mesos-${version}.jar`)).filter((member) => !replaced.has(member)),
      [],
      version,
    );
  }
});

test.serial.skipIf(JavaPrograms.missing)("the driver's classes pass their unit checks", async (t) => {
  const checks = programs().start(t, "UnitChecks", [programs().directory]);
  t.is(await checks.printed("failed:"), "[]");
});

test.serial.skipIf(JavaPrograms.missing)("a framework given one address keeps its executor through failures of leaders and its agent", async (t) => {
  const [agentHttp, ...httpPorts] = await freePorts(4);
  const cluster = await ownCluster(t, { agents: 1, etcd: { members: 1 }, httpPorts, agentFlags: [`--http-port=${agentHttp}`] });
  const leaderPort = async (): Promise<string> => String(httpPorts[cluster.masters.indexOf(await cluster.leader())]);
  const framework = programs().start(t, "ExampleScheduler", [`127.0.0.1:${await leaderPort()}`]);
  const id = await framework.printed("registered");
  for (const task of ["first", "second", "last"]) framework.send(`launch ${task}`);
  const executor = await framework.printed("update first TASK_RUNNING");
  for (const task of ["second", "last"]) t.is(await framework.printed(`update ${task} TASK_RUNNING`), executor);
  framework.send("message sandbox");
  const sandbox = await framework.printed("message sandbox");

  // The only master that the framework was given crashes.
  const crashed = await cluster.leader();
  await cluster.kill(crashed);
  t.is(await framework.printed("leader", 2), await leaderPort());
  crashed.start();
  await cluster.whole();

  // The leader hangs, so the kill has an unknown outcome and must be repeated.
  const hung = await cluster.leader();
  hung.kill("SIGSTOP");
  framework.send("kill first");
  t.is(await framework.printed("update first TASK_KILLED"), executor);
  hung.resume();
  await cluster.whole();

  const resubscriptions = framework.matching("leader").length;
  await cluster.operator.stepDown();
  t.is(await framework.printed("leader", resubscriptions + 1), await leaderPort());

  // A task finishes while its agent is down.
  await cluster.kill(cluster.agents[0]!);
  await writeFile(join(sandbox, "second"), "");
  await eventually("the executor finishes the task", async () => !existsSync(join(sandbox, "second")));
  cluster.agents[0]!.start();
  t.is(await framework.printed("update second TASK_FINISHED"), executor);

  // The executor stops right after this update.
  framework.send("kill last");
  t.is(await framework.printed("update last TASK_KILLED"), executor);
  t.is(await framework.printed("executorLost"), "0");

  framework.child.stdin.end();
  t.is(await framework.printed("exit"), "DRIVER_STOPPED");
  const frameworks = (await cluster.operator.frameworks()).map((each) => [each.id, each.record?.standing?.$case]);
  t.deepEqual(frameworks, [[id, "removedAt"]]);
  t.deepEqual(new Set(framework.matching("registered")), new Set([`registered ${id}`]));
  t.deepEqual(
    framework.matching("update").filter((line) => !/TASK_(RUNNING|KILLED|FINISHED)/.test(line)),
    [],
  );
});

test.serial.skipIf(JavaPrograms.missing)("a framework on the Mesos 1.0 jar finds masters in ZooKeeper and acknowledges explicitly", async (t) => {
  const zookeeper = await FakeZooKeeper.start();
  t.teardown(() => zookeeper[Symbol.asyncDispose]());
  const url = `zk://${zookeeper.address}/mesos`;
  const [agentHttp, ...httpPorts] = await freePorts(3);
  const flags = { masterFlags: [`--zk=${url}`], agentFlags: [`--http-port=${agentHttp}`] };
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 }, httpPorts, ...flags });
  const file = join(cluster.directory, "zk");
  await writeFile(file, `${url}\n`);
  const framework = programs().start(t, "ExampleScheduler", [`file://${file}`], { mesos: "old", jvmFlags: ["-Dexplicit=true"] });
  framework.send("launch task");
  const id = await framework.printed("registered");
  const executor = await framework.printed("update task TASK_RUNNING");
  await cluster.kill(await cluster.leader());
  framework.send("kill task");
  t.is(await framework.printed("update task TASK_KILLED"), executor);

  await cluster.operator.teardownFramework(id);
  t.regex(await framework.printed("error"), /removed/);
  t.is(await framework.printed("exit"), "DRIVER_ABORTED");
});

test.serial.skipIf(JavaPrograms.missing)("a framework and its executor run on the Mesos 0.22 jar, and with the driver as a Java agent", async (t) => {
  const [agentHttp, ...httpPorts] = await freePorts(2);
  const env = { JAVA_TOOL_OPTIONS: `-javaagent:${programs().driverJar}` };
  const agentFlags = [`--http-port=${agentHttp}`, `--executor-environment-variables=${JSON.stringify(env)}`];
  await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, httpPorts, agentFlags });
  for (const options of [{ mesos: "oldest" }, { mesos: "oldest", env, omitsDriver: true }, { env, omitsDriver: true }] as const) {
    const framework = programs().start(t, "ExampleScheduler", [`127.0.0.1:${httpPorts[0]}`], options);
    framework.send("launch last");
    const executor = await framework.printed("update last TASK_RUNNING");
    framework.send("kill last");
    t.is(await framework.printed("update last TASK_KILLED"), executor);
    framework.child.stdin.end();
    await framework.printed("exit");
  }
});

const failoverCallbacks = {
  quiet: ["registered", "rescinded gone", "rescinded kept", "reregistered", "registered"],
  mesos: ["registered", "rescinded gone", "disconnected", "reregistered", "disconnected", "registered"],
  reregistered: ["registered", "rescinded gone", "disconnected", "reregistered", "disconnected", "reregistered"],
};
for (const [mode, expected] of Object.entries(failoverCallbacks)) {
  test.serial.skipIf(JavaPrograms.missing)(`the callbacks "${mode}" after a broken stream and after a change of leader`, async (t) => {
    using cluster = await ScriptedCluster.start();
    const env = mode === "quiet" ? {} : { MESARCH_FAILOVER_CALLBACKS: mode };
    const client = programs().start(t, "DutiesClient", [cluster.first.address], { env, jvmFlags: ["-DnamesCallbacks=true"] });
    await client.printed("subscribed");
    const ids = { frameworkId: { value: "f" }, agentId: { value: "agent" }, hostname: "h" };
    const offers = ["used", "gone", "kept"].map((value) => ({ id: { value }, ...ids }));
    cluster.first.send(Event.fromPartial({ type: Event_Type.OFFERS, offers: { offers } }));
    cluster.first.send({ type: Event_Type.RESCIND, rescind: { offerId: { value: "gone" } } });
    await client.printed("rescinded");
    client.send("launch used task");
    await cluster.accepted("ACCEPT");
    cluster.first.endStream();
    await client.printed("subscribed", 2);
    cluster.first.crash();
    cluster.second.announce(cluster.second, 2);
    await client.printed("subscribed", 3);
    const callbacks = client.lines.items.filter((line) => !line.startsWith("offer")).map((line) => line.replace(/^subscribed \S+ /, ""));
    t.deepEqual(callbacks, expected);
  });
}

test.serial.skipIf(JavaPrograms.missing)("the scheduler gets disconnected once an outage has lasted", async (t) => {
  using cluster = await ScriptedCluster.start();
  const client = programs().start(t, "DutiesClient", [cluster.first.address]);
  const id = await client.printed("subscribed");
  cluster.first.crash();
  await client.printed("disconnected");
  cluster.second.announce(cluster.second, 2);
  await client.printed("subscribed", 2);
  t.deepEqual(client.lines.items, [`subscribed ${id}`, "disconnected", `subscribed ${id}`]);
});

test.serial.skipIf(JavaPrograms.missing)("a framework survives a rejected launch, and keeps its settings and tasks across failovers", async (t) => {
  const [agentHttp, ...httpPorts] = await freePorts(3);
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 }, httpPorts, agentFlags: [`--http-port=${agentHttp}`] });
  const masters = httpPorts.map((port) => `127.0.0.1:${port}`).join(",");
  const start = (): JavaProgram => programs().start(t, "ExampleScheduler", [masters], { jvmFlags: ["-Did=kept"] });
  const first = start();
  first.send("launch oversized");
  await first.printed("update oversized TASK_ERROR");
  first.send("launch task");
  await first.printed("update task TASK_RUNNING");

  // Calls keep their order, so the response to the message follows the other two calls.
  for (const command of ["rename renamed", "suppress", "message before"]) first.send(command);
  await first.printed("message before");
  await cluster.operator.stepDown();
  await first.printed("registered", 2);
  const { record } = (await cluster.operator.frameworks())[0]!;
  t.deepEqual([record?.info?.name, record?.suppressedRoles], ["renamed", ["web"]]);

  first.send("leave");
  t.is(await first.printed("exit"), "DRIVER_STOPPED");
  const second = start();
  t.is(await second.printed("registered"), "kept");
  second.send("reconcile");
  await second.printed("update task TASK_RUNNING");

  t.is(await start().printed("registered"), "kept");
  t.regex(await second.printed("error"), /failed over/);
});

test.serial.skipIf(JavaPrograms.missing)("acceptOffers reserves a disk and creates a volume, and the operations are acknowledged", async (t) => {
  const httpPorts = await freePorts(1);
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, httpPorts });
  const client = programs().start(t, "DutiesClient", [`127.0.0.1:${httpPorts[0]}`]);
  const offers = (): Offer[] => client.matching("offer ").map((line) => Offer.decode(Buffer.from(line.split(" ")[1]!, "base64")));
  await client.printed("offer");
  const { id, resources } = offers()[0]!;
  const disk = { ...resources.find(({ name }) => name === "disk")!, scalar: { value: 64 }, role: "web", reservation: {} };
  const volume = { ...disk, disk: { persistence: { id: "data" }, volume: { containerPath: "data", mode: 1 as const } } };
  const operations = [
    { type: Offer_Operation_Type.RESERVE, id: { value: "reserve" }, reserve: { resources: [disk], source: [] } },
    { type: Offer_Operation_Type.CREATE, id: { value: "create" }, create: { volumes: [volume] } },
  ];
  client.send(`accept ${id?.value} ${operations.map((each) => Buffer.from(Offer_Operation.encode(each).finish()).toString("base64")).join(" ")}`);
  const offeredVolume = (): unknown =>
    offers()
      .flatMap((offer) => offer.resources)
      .find((each) => each.disk?.persistence?.id === "data");
  t.like(await eventually("the volume is offered", offeredVolume), { role: "web", scalar: { value: 64 } });
  await eventually("no operation is left", async () => (await cluster.operator.operations()).length === 0);
});

test.serial.skipIf(JavaPrograms.missing)("a secured cluster accepts an identity, a token or a password, and errors name the cause", async (t) => {
  const { httpPorts, agentHttpPort, operator, file, frameworkToken, frameworkIdentity } = await securedCluster(t);
  await writeFile(file("token"), await frameworkToken("web"));
  const start = (env: NonNullable<JavaOptions["env"]>, ...credential: string[]): JavaProgram =>
    programs().start(t, "ExampleScheduler", [`master@127.0.0.1:${httpPorts[0]}`, ...credential], { env });
  const trust = { MESARCH_CA: file("ca") };

  const withIdentity = start({ MESARCH_IDENTITY: await frameworkIdentity("ads") });
  withIdentity.send("launch task");
  await withIdentity.printed("update task TASK_RUNNING");
  const ids = [
    await withIdentity.printed("registered"),
    await start({ ...trust, MESARCH_TOKEN_FILE: file("token") }).printed("registered"),
    await start(trust, "bob", "right").printed("registered"),
  ];
  const principals = new Map((await operator.frameworks()).map(({ id, record }) => [id, record?.principal]));
  t.deepEqual(
    ids.map((id) => principals.get(id)),
    ["ads", "web", "bob"],
  );

  await writeFile(file("other-ca"), rootCertificates[0]!);
  t.regex(await start(trust, "bob", "wrong").printed("error"), /Cannot connect.*password/);
  t.regex(await start({}).printed("error"), /requires TLS; set MESARCH_CA/);
  t.regex(await start({ MESARCH_CA: file("other-ca") }).printed("error"), /certificate is not trusted/);
  const toAgent = programs().start(t, "ExampleScheduler", [`127.0.0.1:${agentHttpPort}`], { env: trust });
  t.regex(await toAgent.printed("error"), /of kind agent, not master/);
});

test.serial.skipIf(JavaPrograms.missing)("the driver renews a certificate that is due, and the masters accept the new one", async (t) => {
  const clock = join(programs().directory, "clock");
  const preload = new URL("../support/time/wall-clock-shift.ts", import.meta.url).href;
  const env = { NODE_OPTIONS: `--import=${preload}`, WALL_CLOCK_SHIFT: clock };
  const { cluster, httpPorts, operator, file, frameworkToken } = await securedCluster(t, { env });
  const master = cluster.masters[0]!;
  const shiftClock = async (ms: number): Promise<void> => {
    await writeFile(clock, String(ms));
    master.kill("SIGUSR2");
    await master.stderr.until("the clock is shifted", (lines) => lines.includes(`wall clock shifted by ${ms} ms`));
  };
  const token = await frameworkToken("ads");
  await shiftClock(-25 * 86_400_000);
  const old = await enrolByToken(cluster.addresses, token);
  await shiftClock(0);
  t.true(isDue(old, Date.now()));
  await saveIdentity(file("ads"), old);

  // The token must not decide the principal of the new certificate.
  const start = (more: object): JavaProgram =>
    programs().start(t, "ExampleScheduler", [`127.0.0.1:${httpPorts[0]}`], { env: { MESARCH_IDENTITY: file("ads"), ...more } });
  const first = start({ MESARCH_TOKEN: await frameworkToken("web") });
  await first.log.until("the renewal is logged", (lines) => lines.some((line) => line.includes("renewed the certificate")));
  const renewed = loadIdentity(file("ads"))!;
  t.false(isDue(renewed, Date.now()));
  t.like(renewed, { key: old.key, grant: old.grant });
  t.is(statSync(file("ads")).mode & 0o777, 0o600);
  const id = await start({}).printed("registered");
  t.is((await operator.frameworks()).find((each) => each.id === id)?.record?.principal, "ads");
});

test.serial.skipIf(JavaPrograms.missing)("the scheduler driver aborts when 64 MiB of calls wait for a master", async (t) => {
  const client = programs().start(t, "DutiesClient", [`127.0.0.1:${(await freePorts(1))[0]}`]);
  client.send("flood");
  t.is(await client.printed("queued"), "64");
  t.regex(await client.printed("error"), /More than 64 MiB of calls/);
  t.is(await client.printed("closed"), "DRIVER_ABORTED");
});

test.serial.skipIf(JavaPrograms.missing)("the driver acknowledges operation updates, but not a task update whose callback threw", async (t) => {
  using cluster = await ScriptedCluster.start();
  const client = programs().start(t, "DutiesClient", [cluster.first.address]);
  await client.printed("subscribed");
  const [uuid, agentId, operationId] = [Buffer.alloc(16, 7), { value: "agent" }, { value: "reserve" }];
  const operation = { operationId, agentId, uuid: { value: uuid }, state: OperationState.OPERATION_FINISHED };
  cluster.first.send(Event.fromPartial({ type: Event_Type.UPDATE_OPERATION_STATUS, updateOperationStatus: { status: operation } }));
  t.like((await cluster.attempt("ACKNOWLEDGE_OPERATION_STATUS")).call.acknowledgeOperationStatus, { agentId, operationId, uuid });

  cluster.first.send({ type: Event_Type.UPDATE, update: { status: { taskId: { value: "throw" }, agentId, uuid, state: TaskState.TASK_FINISHED } } });
  t.is(await client.printed("closed"), "DRIVER_ABORTED");
  t.deepEqual(cluster.received("ACKNOWLEDGE", "TEARDOWN"), []);
});

test.serial.skipIf(JavaPrograms.missing)("an executor that ignores a shutdown is ended after the grace period", async (t) => {
  using agent = await ScriptedAgent.start();
  const env = { ...agent.env, MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD: "2secs" };
  const executor = programs().start(t, "ExampleExecutor", [], { env, jvmFlags: ["-DignoreShutdown=true"] });
  await executor.printed("registered");
  agent.send({ type: ExecutorEvent.SHUTDOWN });
  t.deepEqual(await once(executor.child, "close"), [1, null]);
  t.deepEqual(executor.lines.items, ["registered", "shutdown"]);
  t.regex(executor.log.last!, /grace period has ended/);
});

test.serial.skipIf(JavaPrograms.missing)("an executor is shut down when its agent stays away for the recovery timeout", async (t) => {
  using agent = await ScriptedAgent.start();
  const env = { ...agent.env, MESOS_RECOVERY_TIMEOUT: "500ms", MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD: "1mins" };
  const executor = programs().start(t, "ExampleExecutor", [], { env });
  await executor.printed("registered");
  agent[Symbol.dispose]();
  t.deepEqual(await once(executor.child, "close"), [0, null]);
  t.deepEqual(executor.lines.items, ["registered", "shutdown"]);
});

test.serial.skipIf(JavaPrograms.missing)("the executor driver aborts when 64 MiB of updates are unacknowledged", async (t) => {
  using agent = await ScriptedAgent.start();
  const executor = programs().start(t, "ExampleExecutor", [], { env: agent.env });
  await executor.printed("registered");
  agent.send({ type: ExecutorEvent.MESSAGE, message: { data: Buffer.from("flood") } });
  t.is(await executor.printed("queued"), "64");
  t.regex(await executor.printed("error"), /More than 64 MiB of updates/);
});

test.serial.skipIf(JavaPrograms.missing)("an invalid or unknown address is an error, and an unreachable one is logged and retried", async (t) => {
  const invalid = programs().start(t, "ExampleScheduler", ["host:port"]);
  t.regex(await invalid.printed("error"), /'host:port' is not a valid host:port/);
  t.is(await invalid.printed("exit"), "DRIVER_ABORTED");

  // This label is too long for DNS, so no query is sent.
  const unknown = programs().start(t, "ExampleScheduler", [`${"x".repeat(70)}:5050`]);
  t.regex(await unknown.printed("error"), /unknown host x{70}/);

  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const unreachable = programs().start(t, "ExampleScheduler", [address]);
  await unreachable.log.until("the cause is logged", (lines) => lines.some((line) => line.includes(`${address}: Connection refused`)));
  unreachable.child.stdin.end();
  t.is(await unreachable.printed("exit"), "DRIVER_STOPPED");
});

test.serial.skipIf(StatePrograms.missing)("ZooKeeperState compares and swaps across a ZooKeeper restart", async (t) => {
  await using zookeeper = await ZooKeeperServer.start();
  const program = programs().start(t, "ExampleState", [zookeeper.address]);
  t.is(await program.printed("missing"), "0 false");
  t.is(await program.printed("stale"), "null false");
  await zookeeper.kill();
  program.send("");
  await zookeeper.start();
  t.is(await program.printed("read"), "jobs two");
  t.regex(await program.printed("denied"), /check the credentials/);
  t.is(await program.printed("expunged"), "true false");
});

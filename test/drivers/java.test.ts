/** Programs written for libmesos run on the Java driver, against real processes. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { userInfo } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { OperatorClient } from "../../src/sdk/index.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { ZooKeeperServer } from "../interop/zookeeper-server.ts";
import { eventually } from "../support/eventually.ts";
import { FakeZooKeeper } from "../support/fake-zookeeper.ts";
import { type JavaOptions, type JavaProgram, JavaPrograms } from "./java-programs.ts";

const StatePrograms = { possible: JavaPrograms.possible && ZooKeeperServer.isInstalled };

let programs: JavaPrograms;
test.before(async (t) => {
  t.timeout(110_000);
  if (JavaPrograms.possible) programs = await JavaPrograms.build();
});
test.after.always(() => programs?.[Symbol.asyncDispose]());

test.serial.runIf(JavaPrograms.possible)("the jar has Java 8 byte code and names no protobuf class", (t) => {
  const folder = join(programs.directory, "unpacked");
  mkdirSync(folder);
  execFileSync("jar", ["xf", programs.driverJar], { cwd: folder });
  const classes = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".class"));
  t.true(classes.includes("org/apache/mesos/MesosSchedulerDriver.class"));
  for (const name of classes) {
    const bytes = readFileSync(join(folder, name));
    t.is(bytes.readUInt16BE(6), 52, name);
    t.false(bytes.includes("protobuf/"), name);
  }
});

test.serial.runIf(JavaPrograms.possible)("the driver's classes pass their unit checks", async (t) => {
  const checks = programs.start(t, "UnitChecks", [programs.directory]);
  t.is(await checks.printed("failed:"), "[]");
});

test.serial.runIf(JavaPrograms.possible)("a framework given one address keeps its executor through failures of leaders and its agent", async (t) => {
  const [agentHttp, ...httpPorts] = await freePorts(4);
  const cluster = await ownCluster(t, { agents: 1, etcd: { members: 1 }, httpPorts, agentFlags: [`--http-port=${agentHttp}`] });
  const leaderPort = async (): Promise<string> => String(httpPorts[cluster.masters.indexOf(await cluster.leader())]);
  const framework = programs.start(t, "ExampleScheduler", [`127.0.0.1:${await leaderPort()}`]);
  const id = await framework.printed("registered");
  for (const task of ["first", "second", "last"]) framework.send(`launch ${task}`);
  const executor = await framework.printed("update first TASK_RUNNING");
  for (const task of ["second", "last"]) t.is(await framework.printed(`update ${task} TASK_RUNNING`), executor);
  framework.send("message sandbox");
  const sandbox = await framework.printed("message sandbox");

  // The only master that the framework was given crashes.
  const crashed = await cluster.leader();
  await cluster.kill(crashed);
  t.is(await framework.printed("reregistered"), await leaderPort());
  crashed.start();
  await cluster.whole();

  // The leader hangs, so the kill has an unknown outcome and must be repeated.
  const hung = await cluster.leader();
  hung.kill("SIGSTOP");
  framework.send("kill first");
  t.is(await framework.printed("update first TASK_KILLED"), executor);
  hung.resume();
  await cluster.whole();

  const resubscriptions = framework.matching("reregistered").length;
  await cluster.operator.stepDown();
  t.is(await framework.printed("reregistered", resubscriptions + 1), await leaderPort());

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
  t.is(framework.matching("disconnected").length, framework.matching("reregistered").length);
  t.deepEqual(
    framework.matching("update").filter((line) => !/TASK_(RUNNING|KILLED|FINISHED)/.test(line)),
    [],
  );
});

test.serial.runIf(JavaPrograms.possible)("a framework on the Mesos 1.0 jar finds masters in ZooKeeper and acknowledges explicitly", async (t) => {
  const zookeeper = await FakeZooKeeper.start();
  t.teardown(() => zookeeper[Symbol.asyncDispose]());
  const url = `zk://${zookeeper.address}/mesos`;
  const [agentHttp, ...httpPorts] = await freePorts(3);
  const flags = { masterFlags: [`--zk=${url}`], agentFlags: [`--http-port=${agentHttp}`] };
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 }, httpPorts, ...flags });
  const file = join(cluster.directory, "zk");
  await writeFile(file, `${url}\n`);
  const framework = programs.start(t, "ExampleScheduler", [`file://${file}`], { mesos: "old", jvmFlags: ["-Dexplicit=true"] });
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

test.serial.runIf(JavaPrograms.possible)("a framework survives a rejected launch, and keeps its settings and tasks across failovers", async (t) => {
  const [agentHttp, ...httpPorts] = await freePorts(3);
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 }, httpPorts, agentFlags: [`--http-port=${agentHttp}`] });
  const masters = httpPorts.map((port) => `127.0.0.1:${port}`).join(",");
  const start = (): JavaProgram => programs.start(t, "ExampleScheduler", [masters], { jvmFlags: ["-Did=kept"] });
  const first = start();
  first.send("launch oversized");
  await first.printed("update oversized TASK_ERROR");
  first.send("launch task");
  await first.printed("update task TASK_RUNNING");

  // Calls keep their order, so the response to the message follows the other two calls.
  for (const command of ["rename renamed", "suppress", "message before"]) first.send(command);
  await first.printed("message before");
  await cluster.operator.stepDown();
  await first.printed("reregistered");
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

test.serial.runIf(JavaPrograms.possible)("a secured cluster accepts an identity, a token or a password, and errors name the cause", async (t) => {
  const file = (name: string): string => join(programs.directory, name);
  await writeFile(file("key"), "0123456789abcdef".repeat(4), { mode: 0o600 });
  await writeFile(file("passwords"), JSON.stringify({ credentials: [{ principal: "bob", secret: "right" }] }), { mode: 0o600 });
  const [httpPort, agentPort, agentHttp] = (await freePorts(3)) as [number, number, number];
  const masterFlags = [`--authority-key=${file("key")}`, "--require-security", `--credentials=${file("passwords")}`];
  const agentFlags = [`--http-port=${agentHttp}`, "--require-security", `--join-token=${file("join")}`];
  const cluster = await ownCluster(t, { masters: 1, agents: 0, etcd: { members: 1 }, masterFlags, agentFlags, httpPorts: [httpPort], wait: false });
  const run = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await cluster.command(...args);
    if (code !== 0) throw new Error(err);
    return out.trim();
  };
  const admin = (...args: string[]): Promise<string> => run(...args, `--identity=${file("ann")}`);
  await eventually("the first admin logs in", async () => {
    const store = `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`;
    await run("login", `--identity=${file("ann")}`, await run("token", "create", "admin", "ann", `--authority-key=${file("key")}`, store));
    return true;
  });
  await writeFile(file("join"), await admin("token", "create", "agent"), { mode: 0o600 });
  cluster.agent("a1", agentPort).start();
  await writeFile(file("ca"), await admin("authority", "certificate"));
  await run("login", `--identity=${file("ads")}`, await admin("token", "create", "framework", "ads", `--user=${userInfo().username}`));
  await writeFile(file("token"), await admin("token", "create", "framework", "web", `--user=${userInfo().username}`));
  const start = (env: NonNullable<JavaOptions["env"]>, ...credential: string[]): JavaProgram =>
    programs.start(t, "ExampleScheduler", [`master@127.0.0.1:${httpPort}`, ...credential], { env });
  const trust = { MESARCH_CA: file("ca") };

  const withIdentity = start({ MESARCH_IDENTITY: file("ads") });
  withIdentity.send("launch task");
  await withIdentity.printed("update task TASK_RUNNING");
  const ids = [
    await withIdentity.printed("registered"),
    await start({ ...trust, MESARCH_TOKEN_FILE: file("token") }).printed("registered"),
    await start(trust, "bob", "right").printed("registered"),
  ];
  using operator = new OperatorClient({ masters: cluster.addresses, identity: file("ann") });
  const principals = new Map((await operator.frameworks()).map(({ id, record }) => [id, record?.principal]));
  t.deepEqual(
    ids.map((id) => principals.get(id)),
    ["ads", "web", "bob"],
  );

  await writeFile(file("other-ca"), rootCertificates[0]!);
  t.regex(await start(trust, "bob", "wrong").printed("error"), /Cannot authenticate.*password/);
  t.regex(await start({}).printed("error"), /requires TLS; set MESARCH_CA/);
  t.regex(await start({ MESARCH_CA: file("other-ca") }).printed("error"), /certificate is not trusted/);
  const toAgent = programs.start(t, "ExampleScheduler", [`127.0.0.1:${agentHttp}`], { env: trust });
  t.regex(await toAgent.printed("error"), /of kind agent, not master/);
});

test.serial.runIf(JavaPrograms.possible)("an invalid address is an error, and an unreachable one is logged and retried", async (t) => {
  const invalid = programs.start(t, "ExampleScheduler", ["host:port"]);
  t.regex(await invalid.printed("error"), /'host:port' is not a valid host:port/);
  t.is(await invalid.printed("exit"), "DRIVER_ABORTED");

  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const unreachable = programs.start(t, "ExampleScheduler", [address]);
  await unreachable.log.until("the cause is logged", (lines) => lines.some((line) => line.includes(`${address}: Connection refused`)));
  unreachable.child.stdin.end();
  t.is(await unreachable.printed("exit"), "DRIVER_STOPPED");
});

test.serial.runIf(StatePrograms.possible)("ZooKeeperState compares and swaps across a ZooKeeper restart", async (t) => {
  await using zookeeper = await ZooKeeperServer.start();
  const program = programs.start(t, "ExampleState", [zookeeper.address]);
  t.is(await program.printed("missing"), "0 false");
  t.is(await program.printed("stale"), "null false");
  await zookeeper.kill();
  program.send("");
  await zookeeper.start();
  t.is(await program.printed("read"), "jobs two");
  t.regex(await program.printed("denied"), /check the credentials/);
  t.is(await program.printed("expunged"), "true false");
});

/** Unmodified Spark runs on the Java driver, and its jobs continue while leaders fail. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { type OperatorClient, TaskState } from "../../src/sdk/index.ts";
import { securedCluster } from "../drivers/secured-cluster.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { eventually } from "../support/time/eventually.ts";
import type { Member, ProcessCluster } from "../support/clusters/process-cluster.ts";
import { startServices } from "../support/clusters/web-service.ts";
import { ClientProgram } from "./client-program.ts";
import { missingPrerequisites, Java, Python } from "./host.ts";

const root = join(import.meta.dirname, "../..");
const DRIVER = join(root, "drivers/java/target/mesarch-mesos-driver.jar");
const SPARK_HOME = join(root, ".tools/pyspark-3.5.2/pyspark");
const JOB = join(import.meta.dirname, "frameworks/spark-job.py");
const TEXTS = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "LICENSE"].map((name) => join(root, name));
const SUM_OF_SQUARES = String((999_999n * 1_000_000n * 1_999_999n) / 6n);
/** Each job has four partitions, of which two run at a time. */
const PARTITIONS = ["0", "1", "2", "3"];
const SLOTS = 2;
const STEP_TIMEOUT_MS = 8 * 60_000;
const TEST_TIMEOUT_MS = 30 * 60_000;

const JVM_FLAGS = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC";
const ENV = { SPARK_HOME, SPARK_LOCAL_IP: "127.0.0.1" };
const SETTINGS = {
  "spark.driver.extraClassPath": DRIVER,
  "spark.driver.extraJavaOptions": JVM_FLAGS,
  "spark.driver.memory": "512m",
  "spark.executor.extraJavaOptions": JVM_FLAGS,
  "spark.executor.memory": "512m",
  "spark.executorEnv.SPARK_LOCAL_IP": "127.0.0.1",
  "spark.mesos.executor.home": SPARK_HOME,
  "spark.cores.max": SLOTS,
  "spark.task.maxFailures": 1,
  "spark.ui.enabled": false,
};
const FINE_GRAINED = { "spark.mesos.coarse": false, "spark.executor.extraClassPath": DRIVER, "spark.mesos.mesosExecutor.cores": 4 - SLOTS };

class Spark {
  static readonly missing = missingPrerequisites("Spark", {
    "install Java 8, 11 or 17": ["1.8", "11", "17"].includes(Java.version),
    [`install Python 3.8 to 3.11 as ${Python.program}`]: /^Python 3\.(8|9|10|11)\./.test(Python.version),
    "run scripts/interop where a JDK, Maven and pip are installed": existsSync(DRIVER) && existsSync(join(SPARK_HOME, "../.complete")),
  });
}

// Executors do not inherit the driver's PATH, and the host's default runtimes may be too new.
test.before(() => {
  if (Spark.missing !== undefined) return;
  mkdirSync(join(SPARK_HOME, "conf"), { recursive: true });
  writeFileSync(join(SPARK_HOME, "conf/spark-env.sh"), `JAVA_HOME=${Java.home}\nPYSPARK_PYTHON=${Python.program}\n`);
});

interface Site {
  readonly cluster: ProcessCluster;
  readonly operator: OperatorClient;
  readonly httpPorts: readonly number[];
}

/** Each fault ends the leadership. `release` lets the job's tasks finish, as early as possible. */
const faults: Readonly<Record<string, (site: Site, leader: Member, release: () => void) => Promise<void>>> = {
  async crash({ cluster }, leader, release) {
    await cluster.kill(leader);
    release();
  },
  async hang(_, leader, release) {
    leader.pause();
    release();
  },
  async stepdown({ operator }, _, release) {
    await operator.stepDown();
    release();
  },
};
const ALL_JOBS = Object.keys(faults).flatMap((fault) => [`words-${fault}`, `sum-${fault}`]);

async function plainCluster(t: ExecutionContext): Promise<Site> {
  const [agentPort, ...httpPorts] = await freePorts(4);
  // Spark resolves the host name in each offer.
  const agentFlags = ["--hostname=localhost", `--http-port=${agentPort}`, "--executor-registration-timeout=5mins"];
  const cluster = await ownCluster(t, { agents: 1, etcd: { members: 1 }, httpPorts, agentFlags });
  t.timeout(TEST_TIMEOUT_MS);
  return { cluster, operator: cluster.operator, httpPorts };
}

/** Waits until all masters are candidates, so that the next fault leaves a majority. */
function leaderOf({ cluster, operator }: Site): Promise<Member> {
  const find = async (): Promise<Member | false | undefined> => {
    const { leader, masters } = await operator.status({ timeoutMs: 5_000 });
    return masters === cluster.masters.length && cluster.masters.find(({ name }) => name === leader);
  };
  return eventually("all masters are candidates", find, STEP_TIMEOUT_MS);
}

async function leaderUrl(site: Site): Promise<string> {
  return `mesos://127.0.0.1:${site.httpPorts[site.cluster.masters.indexOf(await leaderOf(site))]}`;
}

function wordCounts(): Record<string, number> {
  const words = TEXTS.flatMap((file) => readFileSync(file, "utf8").match(/\S+/g)!);
  return Object.fromEntries([...Map.groupBy(words, (word) => word)].map(([word, all]) => [word, all.length]));
}

interface Submission {
  readonly master: string;
  readonly jobs: readonly string[];
  readonly settings?: object;
  readonly env?: Readonly<Record<string, string>>;
}

function submit(t: ExecutionContext, directory: string, { master, jobs, settings, env }: Submission): ClientProgram {
  const all = { ...SETTINGS, "spark.local.dir": directory, ...settings };
  const flags = Object.entries(all).flatMap(([name, value]) => ["--conf", `${name}=${value}`]);
  const command = [join(SPARK_HOME, "bin/spark-submit"), "--master", master, ...flags, JOB, directory, TEXTS.join(","), ...jobs];
  return new ClientProgram(t, command, { ...ENV, ...env });
}

/** Submits the jobs, injects the fault that each is named after while its tasks run, and checks the results. */
async function runJobs(t: ExecutionContext, site: Site, submission: Submission): Promise<ClientProgram> {
  const directory = mkdtempSync(join(site.cluster.directory, "spark-"));
  const program = submit(t, directory, submission);
  const sandboxes = new Set<string>();
  for (const job of submission.jobs) {
    const [kind, fault] = job.split("-") as [string, string];
    const read = (suffix: string): string => readFileSync(join(directory, `${job}.${suffix}`), "utf8");
    const starts = (): string[][] =>
      read("starts")
        .trim()
        .split("\n")
        .map((line) => line.split(" "));
    await eventually(`the tasks of ${job} start`, () => starts().length >= SLOTS, STEP_TIMEOUT_MS);
    const leader = await leaderOf(site);
    await faults[fault]!(site, leader, () => writeFileSync(join(directory, `${job}.go`), ""));
    const result = JSON.parse(await eventually(`the result of ${job}`, () => read("result"), STEP_TIMEOUT_MS)) as unknown;
    t.deepEqual(result, kind === "words" ? wordCounts() : SUM_OF_SQUARES, job);
    t.deepEqual(
      starts()
        .map(([partition]) => partition)
        .toSorted(),
      PARTITIONS,
      `each task of ${job} ran once`,
    );
    for (const [, sandbox] of starts()) sandboxes.add(sandbox!);
    if (fault === "hang") await eventually("a new leader", async () => (await site.operator.status({ timeoutMs: 5_000 })).leader !== leader.name);
    leader.resume();
    leader.start();
  }
  t.is(sandboxes.size, 1, "one executor ran all tasks");
  return program;
}

async function frameworkStates({ operator }: Site): Promise<(string | undefined)[]> {
  return (await operator.frameworks()).map(({ record }) => record?.standing?.$case);
}

async function runInClientMode(t: ExecutionContext, site: Site, submission: Omit<Submission, "master">): Promise<void> {
  // Spark knows only the leader, which is the first master to fail.
  const program = await runJobs(t, site, { master: await leaderUrl(site), ...submission });
  t.like(await program.exited, { code: 0 });
  t.deepEqual(await frameworkStates(site), ["removedAt"], "Spark kept one framework id, and tore the framework down");
}

test.serial.skipIf(Spark.missing)("Spark in client mode counts words and sums exactly through a crash, a hang and a step-down", async (t) => {
  await runInClientMode(t, await plainCluster(t), { jobs: ALL_JOBS });
});

test.serial.skipIf(Spark.missing)("Spark in fine-grained mode counts words and sums exactly through a crash, a hang and a step-down", async (t) => {
  await runInClientMode(t, await plainCluster(t), { jobs: ALL_JOBS, settings: FINE_GRAINED });
});

test.serial.skipIf(Spark.missing)("Spark in fine-grained mode runs on a secured cluster, through a crash", async (t) => {
  const site = await securedCluster(t, { masters: 2 });
  t.timeout(TEST_TIMEOUT_MS);
  await runInClientMode(t, site, { jobs: ["sum-crash"], settings: FINE_GRAINED, env: { MESARCH_IDENTITY: await site.frameworkIdentity("spark") } });
});

test.serial.skipIf(Spark.missing)("Spark's dispatcher runs a job in cluster mode, through a crash, a hang and a step-down", async (t) => {
  const site = await plainCluster(t);
  const [port, uiPort] = await freePorts(2);
  const masters = site.httpPorts.map((each) => `127.0.0.1:${each}`).join(",");
  const dispatcher = [join(SPARK_HOME, "bin/spark-class"), "org.apache.spark.deploy.mesos.MesosClusterDispatcher", "--master", `mesos://${masters}`];
  const addresses = ["--host", "127.0.0.1", "--port", String(port), "--webui-port", String(uiPort)];
  void new ClientProgram(t, [...dispatcher, ...addresses], { ...ENV, SPARK_DAEMON_CLASSPATH: DRIVER, SPARK_DAEMON_JAVA_OPTS: JVM_FLAGS });
  const isReady = async (): Promise<boolean> =>
    (await frameworkStates(site)).length === 1 && (await fetch(`http://127.0.0.1:${port}/v1/submissions/status/none`)).ok;
  await eventually("the dispatcher is ready", isReady, STEP_TIMEOUT_MS);

  const settings = {
    "spark.submit.deployMode": "cluster",
    "spark.master.rest.enabled": true,
    "spark.mesos.executor.home": join(root, "examples/spark-cluster-mode"),
    "spark.mesos.driverEnv.SPARK_HOME": SPARK_HOME,
    "spark.mesos.driverEnv.SPARK_LOCAL_IP": "127.0.0.1",
  };
  await runJobs(t, site, { master: `mesos://127.0.0.1:${port}`, jobs: ["sum-crash", "words-hang", "sum-stepdown"], settings });
  const driverState = async (): Promise<TaskState | undefined> => {
    const { tasks } = await site.operator.tasks({ finished: true });
    return tasks.find(({ record, finished }) => finished && record?.info?.taskId?.value?.startsWith("driver-"))?.shownState;
  };
  t.is(await eventually("the job's driver ends", driverState, STEP_TIMEOUT_MS), TaskState.TASK_FINISHED);
  t.is((await frameworkStates(site)).length, 2, "the dispatcher and the job each kept one framework id");
});

test.serial.skipIf(Spark.missing)("Spark in a batch role makes room for a service, and its result stays exact", async (t) => {
  const site = await plainCluster(t);
  const { cluster } = site;
  await startServices(cluster);
  t.like(await cluster.command("role", "priority", "spark", "batch"), { code: 0 });
  const directory = mkdtempSync(join(cluster.directory, "spark-"));
  const file = (suffix) => join(directory, `sum-batch.${suffix}`);
  const starts = () => readFileSync(file("starts"), "utf8").trim().split("\n").length;
  // Two executors fill the agent.
  const settings = { "spark.mesos.role": "spark", "spark.cores.max": 4, "spark.executor.cores": 2, "spark.task.maxFailures": 4 };
  const program = submit(t, directory, { master: await leaderUrl(site), jobs: ["sum-batch"], settings });
  await eventually("all partitions start", () => starts() === PARTITIONS.length, STEP_TIMEOUT_MS);

  writeFileSync(join(directory, "web.json"), JSON.stringify({ id: "web", cpus: 1, cmd: "exec sleep 100000" }));
  t.like(await cluster.command("service", "apply", join(directory, "web.json")), { code: 0 });
  writeFileSync(file("go"), "");
  t.like(await program.exited, { code: 0 });
  t.is(JSON.parse(readFileSync(file("result"), "utf8")), SUM_OF_SQUARES);
  t.true(starts() > PARTITIONS.length, "Spark repeated the work of the preempted executor");
});

test.serial.skipIf(Spark.missing)("the spark-submit command in docs/mesos/frameworks.md computes pi", async (t) => {
  const site = await plainCluster(t);
  const [documented] = /^\$SPARK_HOME\/bin\/spark-submit [^`]+/m.exec(readFileSync(join(root, "docs/mesos/frameworks.md"), "utf8"))!;
  const command = documented.replace("mesos://127.0.0.1:5050", await leaderUrl(site)).replace("$(scripts/mesarch classpath)", DRIVER);
  const program = new ClientProgram(t, ["sh", "-c", `exec ${command}`], ENV);
  t.like(await program.exited, { code: 0 });
  t.regex(await program.waitForLine("Pi is roughly"), /3\.1\d/);
});

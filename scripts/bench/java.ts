/** The time from SIGKILL of the leader until a framework is subscribed again: the Java driver against the SDK over HTTP. */
import { spawn, spawnSync } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { connectScheduler, type SchedulerSession } from "../../src/sdk/index.ts";
import type { Benchmark, BenchmarkContext } from "./kit/benchmark.ts";
import { BenchCluster } from "./kit/cluster.ts";
import { round, spread, summarize } from "./kit/samples.ts";

const ROUNDS = 30;
const GOAL_RATIO = 2;
const SUBSCRIBE_TIMEOUT_MS = 60_000;
const root = join(import.meta.dirname, "../..");
const CLASS_PATH = [
  "drivers/java/target/mesarch-mesos-driver.jar",
  ".tools/mesos-jars/mesos-1.11.0.jar",
  ".tools/mesos-jars/protobuf-java-3.5.0.jar",
];

type Client = "java" | "sdk";
/** Emits the name of a client, with the time, whenever that client has subscribed. */
type Subscriptions = EventEmitter<Record<Client, [atMs: number]>>;

export const java: Benchmark = async (context) => {
  context.progress("building the Java driver");
  if (spawnSync(join(root, "scripts/build/java-driver.sh"), { stdio: ["ignore", 2, 2] }).status !== 0) {
    return { report: {}, lines: [{ name: "java", value: "skipped: the Java driver cannot be built on this host" }], conditions: [] };
  }
  const samples = await measure(context);
  const [driver, sdk] = [summarize(samples.java), summarize(samples.sdk)];
  const ratio = driver.p50 / sdk.p50;
  return {
    report: { java_resubscribe_ms: driver, sdk_http_resubscribe_ms: sdk },
    lines: [
      {
        name: "java: SIGKILL until the driver is subscribed",
        value: `${spread(driver)}, ${round(ratio)} × the SDK`,
        samples: driver.rounds,
        goal: `p50 ≤ ${GOAL_RATIO} × the SDK`,
        met: ratio <= GOAL_RATIO,
      },
      { name: "  the SDK over HTTP, after the same crashes", value: spread(sdk) },
    ],
    conditions: [`java: ${driver.rounds} rounds, no agents; the JVM reports through a pipe, and the SDK runs in the measuring process`],
  };
};

async function measure(context: BenchmarkContext): Promise<Record<Client, number[]>> {
  await using cluster = await BenchCluster.start(context);
  const masters = cluster.masters.map(({ httpPort }) => `http://127.0.0.1:${httpPort}`).join(",");
  const subscriptions: Subscriptions = new EventEmitter();
  const next = async (client: Client): Promise<number> =>
    (await once(subscriptions, client, { signal: AbortSignal.timeout(SUBSCRIBE_TIMEOUT_MS) }))[0] as number;
  await using session = await connectScheduler({ masters, framework: { name: "sdk" } });
  void reportSdk(session, subscriptions);
  using _jvm = startJava(masters, subscriptions);
  await next("java");

  const samples: Record<Client, number[]> = { java: [], sdk: [] };
  const rounds = context.rounds ?? ROUNDS;
  while (samples.java.length < rounds) {
    const leader = await cluster.leader();
    const both = Promise.all([next("java"), next("sdk")]);
    const startedAt = performance.now();
    leader.child.kill("SIGKILL");
    const [javaMs, sdkMs] = (await both).map((at) => at - startedAt) as [number, number];
    samples.java.push(javaMs);
    samples.sdk.push(sdkMs);
    context.progress(`${samples.java.length} of ${rounds}  Java ${round(javaMs)} ms  SDK ${round(sdkMs)} ms`);
    await cluster.restart(leader);
    await cluster.whole(0);
  }
  return samples;
}

async function reportSdk(session: SchedulerSession, subscriptions: Subscriptions): Promise<void> {
  for await (const { type } of session.events) if (type === "subscribed") subscriptions.emit("sdk", performance.now());
}

/** Without agents the example gets no offers, and only stays subscribed. */
function startJava(masters: string, subscriptions: Subscriptions): Disposable {
  const options = { cwd: root, env: { ...process.env, MESARCH_MASTERS: masters } };
  const child = spawn("java", ["-cp", CLASS_PATH.join(":"), "examples/HelloFramework.java"], { ...options, stdio: ["ignore", "pipe", "ignore"] });
  createInterface(child.stdout).on("line", (line) => line.startsWith("subscribed") && subscriptions.emit("java", performance.now()));
  const kill = (): void => void child.kill("SIGKILL");
  process.on("exit", kill);
  return {
    [Symbol.dispose]() {
      kill();
      process.off("exit", kill);
    },
  };
}

/** The services framework: how fast it replaces a crashed instance, starts 10,000 instances, and is taken over by a standby. */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { commandTask, connectScheduler, type Offer, TaskState } from "../../src/sdk/index.ts";
import type { Benchmark, BenchmarkContext, Line } from "./kit/benchmark.ts";
import { AGENTS, BenchCluster } from "./kit/cluster.ts";
import { FrameworkInstance } from "./kit/framework-instance.ts";
import { UNTIL_WE_END } from "./kit/prober.ts";
import { peakResidentMb, processorSeconds } from "./kit/processes.ts";
import { round, spread, summarize, type Summary } from "./kit/samples.ts";
import { Simulated } from "./kit/simulated.ts";

export const SERVICES = Number(process.env["MESARCH_BENCH_SERVICES"] ?? 1_000);
const INSTANCES = 10;
const SIMULATED_AGENTS = Math.ceil(SERVICES / 5);
export const SERVICES_PER_REQUEST = 50;
export const REAL_AGENT = "agent-1";
const ROUNDS = 5;
/** Crashes and plain launches are quick, so each round has several. */
const LAUNCHES_PER_ROUND = 4;
const PAUSE_MS = 100;
const TIMEOUT_MS = 600_000;
const GOALS = { startSeconds: 60, memoryMb: 300, turnMs: 20, replacementFactor: 3, takeoverMs: 1_000 };

export const services: Benchmark = async (context) => {
  const { progress, rounds = ROUNDS } = context;
  await using cluster = await BenchCluster.start(context);
  await cluster.spawn("agents-process", [join(cluster.directory, AGENTS), cluster.addresses.join(","), "1"]);
  progress("plain launches");
  const launch = await plainLaunches(cluster, rounds * LAUNCHES_PER_ROUND);
  const framework = await ServicesFramework.start(cluster, context);
  progress("crashing instances");
  const replacement = await replacements(framework.active, join(cluster.directory, "pids"), rounds * LAUNCHES_PER_ROUND);
  progress("killing the active instance");
  const small = await framework.takeovers(rounds);

  const agents = await Simulated.start(cluster, SIMULATED_AGENTS, {});
  await agents.confirmed(progress);
  const start = await startServices(framework.active, progress);
  progress(`started in ${start.seconds} s; killing the active instance`);
  const large = await framework.takeovers(rounds);
  if (agents.counts.launches !== SERVICES * INSTANCES) throw new Error(`${agents.counts.launches} launches for ${SERVICES * INSTANCES} instances`);

  const factor = round(replacement.p50 / launch.p50);
  const memoryMb = Math.max(start.memoryMb, large.memoryMb);
  const atMost = (name: string, value: number, goal: number, unit: string, shown = `${value} ${unit}`): Line => ({
    name,
    value: shown,
    goal: `≤ ${goal} ${unit}`,
    met: value <= goal,
  });
  return {
    report: { services: { count: SERVICES, start, launch, replacement, takeover: small, takeoverAtSize: large } },
    lines: [
      atMost(`services: ${SERVICES} of ${INSTANCES} instances are ready`, start.seconds, GOALS.startSeconds, "s"),
      { name: "  the framework's processor time", value: `${start.cpuSeconds} s` },
      atMost("  its peak memory", memoryMb, GOALS.memoryMb, "MB"),
      atMost("  its longest turn of the event loop", start.longestTurnMs, GOALS.turnMs, "ms"),
      atMost("services: a crashed instance is replaced", factor, GOALS.replacementFactor, "launches", `${factor} launches: ${spread(replacement)}`),
      { name: "  a plain launch", value: spread(launch) },
      atMost("services: a standby takes over after SIGKILL", small.ms.max, GOALS.takeoverMs, "ms", spread(small.ms)),
      atMost(`  with ${SERVICES * INSTANCES} instances`, large.ms.max, GOALS.takeoverMs, "ms", spread(large.ms)),
      { name: "  its processor time; its longest turn", value: `${large.cpuMs.p50} ms; ${large.longestTurnMs} ms` },
    ],
    conditions: [
      `services: started on ${SIMULATED_AGENTS} simulated agents; an instance is ready 2 s after it runs; turns are in CPU time, with garbage collection`,
      "services: a replacement lasts from SIGKILL to TASK_RUNNING on a real agent, and a plain launch from ACCEPT of a held offer to TASK_RUNNING",
      "services: a takeover ends when the new instance has reconciled all tasks and stored a client's change",
    ],
  };
};

class ServicesFramework {
  active: FrameworkInstance;
  readonly #startInstance: () => Promise<FrameworkInstance>;

  private constructor(active: FrameworkInstance, startInstance: () => Promise<FrameworkInstance>) {
    this.active = active;
    this.#startInstance = startInstance;
  }

  static async start(cluster: BenchCluster, { masterArgs }: BenchmarkContext): Promise<ServicesFramework> {
    const startInstance = async (): Promise<FrameworkInstance> => {
      const instance = await FrameworkInstance.start(cluster, ["service", "serve", "--dns-port=0"], masterArgs);
      // A standby forwards this, so it has joined when the reply arrives.
      await instance.request("GET", "/v2/leader");
      return instance;
    };
    return new ServicesFramework(await startInstance(), startInstance);
  }

  async takeovers(rounds: number): Promise<{ ms: Summary; cpuMs: Summary; longestTurnMs: number; memoryMb: number }> {
    const samples: Record<"ms" | "cpuMs" | "turnMs" | "memoryMb", number>[] = [];
    while (samples.length < rounds) {
      const standby = await this.#startInstance();
      const { pid } = standby.child;
      await standby.longestTurn();
      const [killedAt, cpuBefore] = [performance.now(), processorSeconds(pid)];
      await this.active.child.end("SIGKILL");
      await standby.request("PUT", "/mesarch/v1/secrets/round", samples.length);
      const [ms, cpuMs] = [performance.now() - killedAt, (processorSeconds(pid) - cpuBefore) * 1_000];
      samples.push({ ms, cpuMs, turnMs: await standby.longestTurn(), memoryMb: peakResidentMb(pid) });
      this.active = standby;
    }
    const [ms, cpuMs, turnMs, memoryMb] = (["ms", "cpuMs", "turnMs", "memoryMb"] as const).map((key) => summarize(samples.map((each) => each[key])));
    return { ms: ms!, cpuMs: cpuMs!, longestTurnMs: turnMs!.max, memoryMb: Math.round(memoryMb!.max) };
  }
}

async function plainLaunches(cluster: BenchCluster, count: number): Promise<Summary> {
  const session = await connectScheduler({ masters: cluster.addresses, framework: { name: "plain" } });
  const events = session.events[Symbol.asyncIterator]();
  const offers: Offer[] = [];
  const samples: number[] = [];
  let launchedAt: number | undefined;
  while (samples.length < count) {
    const offer = launchedAt === undefined ? offers.shift() : undefined;
    if (offer !== undefined) {
      await delay(PAUSE_MS);
      launchedAt = performance.now();
      await session.launch(offer, [commandTask({ command: UNTIL_WE_END, cpus: 0.1, mem: 32 })], { refuseSeconds: 0 });
    }
    const { value: event, done } = await events.next();
    if (done === true) throw new Error("the session has ended");
    if (event.type === "offers") offers.push(...event.offers);
    if (event.type !== "update") continue;
    if (event.status.state === TaskState.TASK_RUNNING) {
      samples.push(performance.now() - launchedAt!);
      launchedAt = undefined;
    }
    await session.acknowledge(event.status);
  }
  await session.teardown();
  await cluster.tasksEnded();
  return summarize(samples);
}

/** Each index crashes once, so that no backoff applies. */
async function replacements(framework: FrameworkInstance, pids: string, count: number): Promise<Summary> {
  mkdirSync(pids);
  const cmd = `echo $$ > ${pids}/$MESARCH_INSTANCE_INDEX; ${UNTIL_WE_END}`;
  await framework.request("PUT", "/mesarch/v1/services", { id: "crashing", cmd, instances: count, cpus: 0.1, mem: 32 });
  await untilDeployed(framework, () => {});
  const stream = await fetch(`${framework.url}/v2/events?event_type=status_update_event`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  const chunks = stream.body!.pipeThrough(new TextDecoderStream()).getReader();
  const samples: number[] = [];
  for (let index = 0; index < count; index += 1) {
    const pid = Number(readFileSync(join(pids, String(index)), "utf8"));
    if (!(pid > 0)) throw new Error(`instance ${index} has not written its pid`);
    const killedAt = performance.now();
    process.kill(pid, "SIGKILL");
    for (let text = ""; !text.includes("TASK_RUNNING");) text += (await chunks.read()).value ?? fail("the event stream has ended");
    samples.push(performance.now() - killedAt);
    await delay(PAUSE_MS);
  }
  await chunks.cancel();
  return summarize(samples);
}

async function startServices(
  framework: FrameworkInstance,
  progress: (text: string) => void,
): Promise<{ seconds: number; cpuSeconds: number; memoryMb: number; longestTurnMs: number }> {
  const { pid } = framework.child;
  const common = { cmd: "serve", instances: INSTANCES, cpus: 0.1, mem: 32, constraints: [["hostname", "UNLIKE", REAL_AGENT]] };
  const definitions = Array.from({ length: SERVICES }, (_, i) => ({ id: `/team-${i % 20}/service-${i}`, env: { NUMBER: String(i) }, ...common }));
  await framework.longestTurn();
  const [beganAt, cpuBefore] = [performance.now(), processorSeconds(pid)];
  for (let i = 0; i < SERVICES; i += SERVICES_PER_REQUEST) {
    await framework.request("PUT", "/mesarch/v1/services", definitions.slice(i, i + SERVICES_PER_REQUEST));
  }
  await untilDeployed(framework, progress);
  return {
    seconds: round((performance.now() - beganAt) / 1_000),
    cpuSeconds: round(processorSeconds(pid) - cpuBefore),
    memoryMb: Math.round(peakResidentMb(pid)),
    longestTurnMs: round(await framework.longestTurn()),
  };
}

export async function untilDeployed(framework: FrameworkInstance, progress: (text: string) => void): Promise<void> {
  for (let open = Infinity, deadline = performance.now() + TIMEOUT_MS; open > 0; await delay(5 * PAUSE_MS)) {
    const { length } = JSON.parse(await framework.request("GET", "/v2/deployments")) as unknown[];
    if (length === 0) return;
    if (length !== open) progress(`${(open = length)} deployments are open`);
    if (performance.now() > deadline) fail(`${open} deployments are still open after ${TIMEOUT_MS / 1_000} s`);
  }
}

function fail(message: string): never {
  throw new Error(message);
}

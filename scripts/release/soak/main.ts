/** The leak test: passes tasks, rollouts and cron runs through real daemons, and fails if what they hold still grows. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { Haproxy } from "../../../src/ingress/haproxy/process.ts";
import { Member, ProcessCluster } from "../../../test/support/clusters/process-cluster.ts";
import { findGrowth, type Reading } from "./growth.ts";
import { EtcdMeter, readDirectory, readProcess } from "./readings.ts";
import { runJobs, runRollouts, runTasks } from "./workload.ts";

/**
 * The first two phases fill the histories, and are not judged. A restart would hide a leak, so no daemon is killed afterwards.
 * The steady phase has no failovers, because they would hide a leak in the state of a leader or an active instance.
 * A master's heap grows by about 2 MB when it first leads, so the rotation lets each one lead before failovers are judged.
 */
const PHASES = [
  { name: "crashes", rounds: 3 },
  { name: "filling", rounds: 9 },
  { name: "steady", rounds: 9 },
  { name: "rotation", rounds: 3 },
  { name: "failovers", rounds: 9 },
] as const;
type Phase = (typeof PHASES)[number]["name"];

const MIN_COMPLETED = 50_000;
/** The masters keep 50 removed frameworks, so the first two phases must remove more. */
const FRAMEWORKS_PER_ROUND = 5;
const TASKS_PER_FRAMEWORK = 140;
const FAULT_DELAY_MS = 2_000;
/** Longer than a standby waits for a silent instance. */
const FREEZE_MS = 8_000;
/** Lets the last updates be acknowledged. */
const SETTLE_MS = 3_000;
const { "plant-leak": isLeakPlanted } = parseArgs({ options: { "plant-leak": { type: "boolean", default: false } } }).values;
const preloads = ["./heap-probe.ts", ...(isLeakPlanted ? ["./planted-leak.ts"] : [])];
const env = { NODE_OPTIONS: preloads.map((file) => `--import=${import.meta.resolve(file)}`).join(" ") };

await using cluster = await ProcessCluster.start({ env, etcd: { members: 1 }, agentFlags: ["--gc-delay=1s"] });
const ingressDirectory = join(cluster.directory, "ingress");
// HAProxy outlives its daemon. This handler runs before the one that deletes the cluster's directory.
process.prependListener("exit", () => new Haproxy(ingressDirectory).signal("SIGTERM"));
process.once("SIGINT", () => process.exit(130));
const services = await Promise.all([1, 2].map((number) => startDaemon(`services-${number}`, ["service", "serve"], ["api", "dns"])));
const cron = await Promise.all([1, 2].map((number) => startDaemon(`cron-${number}`, ["cron", "serve"], ["api"])));
const ingress = await startDaemon("ingress", ["ingress", `--state-dir=${ingressDirectory}`], ["http", "https", "health", "metrics"]);
const etcd = new EtcdMeter(cluster.etcd.endpoints[0]!, cluster.masters.length);
const completed = { tasks: 0, runs: 0, rollouts: 0 };

try {
  process.exitCode = (isLeakPlanted ? await findsPlantedLeak() : await findsNoLeak()) ? 0 : 1;
} catch (error) {
  console.error(await cluster.story());
  throw error;
} finally {
  ingress.kill("SIGKILL");
  await new Haproxy(ingressDirectory).stop(0);
}

async function findsNoLeak(): Promise<boolean> {
  const leaks: string[] = [];
  for (const { name, rounds } of PHASES) leaks.push(...(await runPhase(name, rounds)));
  const total = completed.tasks + completed.runs + completed.rollouts;
  if (total < MIN_COMPLETED) throw new Error(`only ${total} tasks, runs and rollouts succeeded`);
  console.log(leaks.length === 0 ? `Nothing grows after ${total} tasks, runs and rollouts.` : `Still growing: ${leaks.join("; ")}`);
  return leaks.length === 0;
}

/** Tests the method. The first judged phase must report the heap of every master, and nothing else. */
async function findsPlantedLeak(): Promise<boolean> {
  const leaks = new Set<string>();
  for (const { name, rounds } of PHASES) {
    for (const leak of await runPhase(name, rounds)) leaks.add(leak);
    if (name === "steady") break;
  }
  const expected = new Set(cluster.masters.map(({ name }) => `${name}: heap KiB (steady)`));
  const isFound = leaks.symmetricDifference(expected).size === 0;
  console.log(isFound ? "The planted leak was found in every master." : `Expected: ${[...expected].join("; ")}. Reported: ${[...leaks].join("; ")}`);
  return isFound;
}

/** The first port is the daemon's address. */
async function startDaemon(name: string, command: readonly string[], portNames: readonly string[]): Promise<Member> {
  const ports = await freePorts(portNames.length);
  const portFlags = portNames.map((portName, index) => `--${portName}-port=${ports[index]}`);
  const args = [...command, `--masters=${cluster.addresses.join(",")}`, "--ip=127.0.0.1", ...portFlags];
  const daemon = new Member(name, `127.0.0.1:${ports[0]}`, args, env);
  cluster.processes.add(daemon);
  return daemon.start();
}

/** Returns the quantities that leak. */
async function runPhase(phase: Phase, rounds: number): Promise<string[]> {
  const isJudged = phase === "steady" || phase === "failovers";
  const readings: Reading[][] = [];
  for (let round = 1; round <= rounds; round += 1) {
    await Promise.all([runWork(), injectFaults(phase, round)]);
    if (isJudged || phase === "rotation") await etcd.waitForPruning();
    await delay(SETTLE_MS);
    readings.push(await readAll());
    const { tasks, runs, rollouts } = completed;
    const progress = `${Math.round(process.uptime())} s  ${phase}, round ${round} of ${rounds}`;
    // On an overloaded machine the leader can change unplanned, and the heap of a new leader grows.
    const leader = await cluster.leader();
    console.log(`${progress}: ${tasks} tasks, ${runs} cron runs, ${rollouts} rollouts; ${leader.name} leads`);
  }
  if (!isJudged) return [];
  const growth = findGrowth(readings);
  console.table(growth);
  return growth.filter(({ isLeak }) => isLeak).map(({ name }) => `${name} (${phase})`);
}

async function runWork(): Promise<void> {
  const frameworks = Array.from({ length: FRAMEWORKS_PER_ROUND }, () => runTasks(cluster.addresses, TASKS_PER_FRAMEWORK));
  const [runs, rollouts, ...tasks] = await Promise.all([runJobs(cron[0]!.address), runRollouts(services[0]!.address), ...frameworks]);
  completed.runs += runs;
  completed.rollouts += rollouts;
  for (const count of tasks) completed.tasks += count;
}

async function injectFaults(phase: Phase, round: number): Promise<void> {
  if (phase === "filling" || phase === "steady") return;
  await delay(FAULT_DELAY_MS);
  if (phase === "crashes") {
    const leader = await cluster.leader();
    await cluster.kill(leader);
    leader.start();
  } else {
    await cluster.operator.stepDown();
  }
  await cluster.whole();
  etcd.recordFailover();
  const frozen = [services[round % 2]!, cron[round % 2]!];
  for (const instance of frozen) instance.pause();
  await delay(FREEZE_MS);
  for (const instance of frozen) instance.resume();
}

async function readAll(): Promise<Reading[]> {
  const readings = await Promise.all([
    ...[...cluster.masters, ...cluster.agents, ...services, ...cron, ingress].map(readProcess),
    ...cluster.agents.map(({ name, workDirectory }) => readDirectory(name, workDirectory)),
    readDirectory(ingress.name, ingressDirectory),
    etcd.read(),
  ]);
  return readings.flat();
}

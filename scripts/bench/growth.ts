/** Measures the leader's costs at several cluster sizes, to show which of them grow with the cluster. */
import { setTimeout as delay } from "node:timers/promises";
import type { Benchmark, BenchmarkContext } from "./kit/benchmark.ts";
import { runtimeOf } from "./kit/master-queries.ts";
import { PartialFindings } from "./kit/partial-findings.ts";
import { processorSeconds, residentMb } from "./kit/processes.ts";
import { round } from "./kit/samples.ts";
import { PAGE_ROWS, pagesOf } from "./kit/scale-load.ts";
import { ScaleScene, sceneConditions } from "./kit/scale-scene.ts";

const SIZES = [100, 1_000, 10_000];
const LIVES_PER_SECOND = 200;
const WARM_UP_MS = 4_000;
const LIVES_MS = 6_000;
/** One interval of the pings. */
const REST_MS = 15_000;
const SETTLE_MS = 2_000;
const PAGES = 400;

export const growth: Benchmark = async (context) => {
  const findings = new PartialFindings("growth", context.progress);
  const conditions = [
    `growth: ${sceneConditions}`,
    `growth: the leader's processor time, all threads; ${LIVES_PER_SECOND} task lives a second; pages of ${PAGE_ROWS} tasks or agents, one at a time; ` +
      "both without the cost at rest; a confirmed agent is the successor's time from a SIGKILL until all are confirmed, divided by their number",
  ];
  const found = await findings.collect(conditions, async () => {
    for (const agents of context.agents ?? SIZES) await measure(context, agents, findings);
  });
  const costs = Object.entries(found.report["growth"] as Record<string, number>).filter(([key]) => !key.endsWith("_changes"));
  return { ...found, figures: Object.fromEntries(costs) };
};

async function measure(context: BenchmarkContext, agents: number, findings: PartialFindings): Promise<void> {
  await using scene = await ScaleScene.start(context, agents);
  const { cluster } = scene;
  const add = (name: string, key: string, value: number, unit: string): void =>
    findings.add({ name: `  ${name}`, value: `${value} ${unit}` }, { [`${agents}_${key}`]: value });
  await scene.register();
  await scene.fill();
  findings.add({ name: `growth: ${agents} agents`, value: `${scene.long.running} tasks` }, { [`${agents}_tasks`]: scene.long.running });
  const short = await scene.shortTasks();
  const leader = await cluster.leader();
  /** Returns the leader's processor time during `work`, and its duration, in seconds. */
  const timed = async (work: () => Promise<unknown>): Promise<{ used: number; elapsed: number }> => {
    const [before, startedAt] = [processorSeconds(leader.child.pid), performance.now()];
    await work();
    return { used: processorSeconds(leader.child.pid) - before, elapsed: (performance.now() - startedAt) / 1_000 };
  };

  short.run(LIVES_PER_SECOND);
  await delay(WARM_UP_MS);
  const finishedBefore = short.finished;
  const lives = await timed(() => delay(LIVES_MS));
  const finished = short.finished - finishedBefore;
  short.pause();

  const pages = pagesOf(cluster.operator);
  const readPages = async (): Promise<void> => {
    for (let page = 0; page < PAGES; page += 1) await pages.next();
  };
  await readPages();
  const reads = await timed(readPages);

  await delay(SETTLE_MS);
  const rest = await timed(() => delay(REST_MS));
  const restShare = rest.used / rest.elapsed;
  const microseconds = ({ used, elapsed }: typeof rest, count: number): number => Math.round(((used - restShare * elapsed) / count) * 1e6);
  add("at rest", "rest_percent", round(restShare * 100), "% of a core");
  add("a task life", "life_us", microseconds(lives, finished), "µs");
  add("a page", "page_us", microseconds(reads, PAGES), "µs");
  const largestMb = (pids: readonly number[]): number => Math.round(Math.max(...pids.map(residentMb)));
  add("memory of the leader", "leader_mb", largestMb([leader.child.pid]), "MB");
  add("memory of a standby", "standby_mb", largestMb(cluster.masters.filter((master) => master !== leader).map(({ child }) => child.pid)), "MB");
  add("memory of an etcd member", "etcd_mb", largestMb(scene.etcdPids), "MB");
  add("etcd's data", "etcd_data_mb", round((await cluster.operator.status()).storeUsedBytes / 2 ** 20), "MB");

  const { seconds, confirmedMs, successor } = await scene.failOver();
  add("a confirmed agent", "confirm_us", Math.round((seconds.successor / agents) * 1e6), "µs");
  add("SIGKILL until all are confirmed", "confirmed_ms", confirmedMs, "ms");
  add("unplanned changes of leader", "unplanned_leader_changes", scene.unplannedChanges, "");
  add("heap of the new leader without garbage", "live_heap_mb", (await runtimeOf(successor, { collect: true }))?.heapMb ?? NaN, "MB");
}

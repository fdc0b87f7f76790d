/** Many seeds on all cores: workers are handed one seed after the other, so that none waits for a slow one. */
import { type ChildProcess, fork } from "node:child_process";
import { type PlanKind, planOfSeed } from "./built-in/plan.ts";
import { type Judged, judge } from "./judge.ts";
import { type Plan, tasksOnly } from "./plan.ts";

export interface CampaignOptions {
  readonly seeds: Iterable<number>;
  readonly jobs: number;
  readonly durationMs: number;
  /** For all seeds; else each draws its own. */
  readonly plan?: Plan | undefined;
  readonly planKind?: PlanKind | undefined;
  readonly onJudged: (judged: Judged) => void;
  /** Once this is true all is over, seeds under way included. */
  readonly enough: () => boolean;
}

export type Order = { readonly seed: number } & Pick<CampaignOptions, "durationMs" | "plan" | "planKind">;

/** One in this many seeds runs twice, and must give the same history. The number is odd, to include seeds with services and cron. */
const TWICE_EVERY = 21;

/** A run makes much that dies young: with room for it, collecting takes a third of the time. */
const YOUNG_HEAP = "--max-semi-space-size=64";

/** What a worker does. */
export async function judgeSeed({ seed, durationMs, plan: given, planKind }: Order): Promise<Judged> {
  const whole = given === undefined ? planOfSeed(seed, planKind, durationMs) : { ...given, seed };
  const plan = planKind === "tasksOnly" ? tasksOnly(whole) : whole;
  const judged = await judge(plan);
  if (seed % TWICE_EVERY !== 0) return judged;
  const { digest } = await judge(plan);
  if (digest === judged.digest) return judged;
  const what = `the same seed gave two histories: ${judged.digest} and ${digest}`;
  return { ...judged, flaws: [...judged.flaws, { kind: "determinism", what, events: [] }] };
}

/** What a worker says: what became of a seed, or that it was a crash. */
export type Report = { readonly judged: Judged } | { readonly seed: number; readonly crash: string };

/** Resolves when every seed was judged, or enough were. Rejects if a worker crashes, naming the seed. */
export async function campaign({ seeds, jobs, durationMs, plan, planKind, onJudged, enough }: CampaignOptions): Promise<void> {
  const left = seeds[Symbol.iterator]();
  const workers = Array.from({ length: jobs }, () => fork(import.meta.dirname + "/main.ts", ["--worker"], { stdio: ["ignore", "inherit", "inherit", "ipc"], execArgv: [...process.execArgv, YOUNG_HEAP] }));
  const stop = (): void => workers.forEach((worker) => worker.kill());
  process.once("exit", stop);
  const { promise: isEnough, resolve } = Promise.withResolvers<void>();
  const onOne = (judged: Judged): void => {
    onJudged(judged);
    if (enough()) resolve();
  };
  try {
    await Promise.race([isEnough, Promise.all(workers.map((worker) => serve(worker, left, { durationMs, plan, planKind }, onOne, enough)))]);
  } finally {
    stop();
    process.off("exit", stop);
  }
}

function serve(worker: ChildProcess, left: Iterator<number>, common: Omit<Order, "seed">, onJudged: (judged: Judged) => void, enough: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    let seed: number | undefined;
    const next = (): void => {
      const taken = enough() ? undefined : left.next();
      if (taken === undefined || taken.done === true) return resolve();
      seed = taken.value;
      worker.send({ seed, ...common } satisfies Order);
    };
    worker.on("message", (report: Report) => {
      if ("crash" in report) return reject(new Error(`the simulation itself failed on seed ${report.seed}: ${report.crash}`));
      onJudged(report.judged);
      next();
    });
    worker.once("exit", (code, signal) => reject(new Error(`a worker ended (${signal ?? code}) on seed ${seed}`)));
    next();
  });
}

/** What a drill found, as it is kept and shown: the names here are those of `-o json`, and stay. */
import { formatShare, missesObjective, type RecoveryReport, type ServiceReport, type Timeline, type UrlObjectives, type UrlReport, worstFailedShare } from "./drill-application.ts";

export const drillKinds = ["handover", "crash", "hang", "agent-restart", "custom"] as const;
export type DrillKind = (typeof drillKinds)[number];

/** Milliseconds that every round must stay within unless `--objective` says otherwise. Far above what a sound cluster needs. */
export const objectives: { readonly [K in DrillKind]: number } = { handover: 500, crash: 1_000, hang: 2_000, "agent-restart": 10_000, custom: 10_000 };

export interface TaskCounts {
  /** Every running task of the cluster before the round, canaries included. */
  readonly running_before: number;
  /** Gone, unreachable or not known any more, although neither they nor their frameworks ended them. */
  readonly lost: number;
  /** Ended by a signal or as killed, although nobody ordered that. */
  readonly killed: number;
  /** Canaries that were started a second time. */
  readonly restarted: number;
  /** Two live launches of one task, or two processes of one canary at a time. */
  readonly duplicated: number;
  /** Tasks on the hosts that a custom fault took down. They do not count as harmed. */
  readonly ended_with_host?: number;
}

/** Milliseconds since the first sign of the fault, by the name of what was reached, in order. */
export type Phases = { readonly [phase: string]: number };

/** The outcome for a framework that was subscribed before the fault. */
export interface FrameworkReport {
  readonly id: string;
  readonly name: string;
  /** `absent`: it did not come back, which fails the drill. `removed` and `finished`: it ended in an orderly way. */
  readonly outcome: "subscribed" | "removed" | "finished" | "absent";
  /** From the request of the fault until it had subscribed again. Null if the drill saw no new subscription. */
  readonly after_ms: number | null;
}

export type UnplannedFailover = Pick<RoundReport, "from" | "to" | "cause">;

export interface RoundReport {
  readonly round: number;
  /** From the request of the fault until a new canary is reported as running. For a custom fault, the longest wait for a new task. */
  readonly failover_ms: number;
  /** The struck master or agent, and who leads then. For a custom fault, the leader before it and its successor. */
  readonly from: string;
  readonly to: string;
  /** As the leader's history has it: crash, silence, handover, ... */
  readonly cause: string;
  readonly phases_ms: Phases;
  readonly tasks: TaskCounts;
  /** Absent in the reports of releases up to 0.5.0, and in those of 0.6.0 for `agent-restart`. */
  readonly frameworks?: readonly FrameworkReport[];
  /** Absent in the reports of releases up to 0.6.0. */
  readonly unplanned_failovers?: readonly UnplannedFailover[];
  /** This and the next two are absent in the reports of releases up to 0.7.0. */
  readonly effect_seen?: boolean;
  /** Absent also if the services were not compared. */
  readonly services?: readonly ServiceReport[];
  /** Absent also without `--check`. */
  readonly check?: "passed" | "failed";
  /** What went wrong, one line each. */
  readonly findings: readonly string[];
}

/** held: everything works again, within the objectives. missed: it took longer, too many requests failed, or too much data was lost. failed: something was harmed, or did not recover. */
export const verdicts = ["held", "missed", "failed"] as const;
export type Verdict = (typeof verdicts)[number];

export interface DrillReport extends UrlObjectives {
  readonly kind: DrillKind;
  readonly id: string;
  /** The operator's name for a custom fault. */
  readonly name?: string;
  readonly started_at: string;
  /** The principal that ran it, or else the account. This and the next are absent in the reports of releases up to 0.9.0. */
  readonly run_by?: string;
  /** `account@host`, or "web UI". */
  readonly run_from?: string;
  readonly cluster: string;
  readonly version: string;
  readonly canaries: number;
  /** As asked for. */
  readonly rounds: number;
  /** Present if the drill stopped early. The figures of tasks, frameworks and services cover only these rounds. */
  readonly completed_rounds?: number;
  readonly objective_ms: number;
  /** The objective for each recovery's `lost_ms`. */
  readonly max_data_loss_ms?: number;
  readonly verdict: Verdict;
  /** The highest share of failed requests among the URLs, as judged. Absent without URLs, and up to 0.8.0. */
  readonly failed_share?: number;
  /** False if the fault had no visible effect in some round. Show that beside the verdict. Absent up to 0.7.0, and if no round ended. */
  readonly effect_seen?: boolean;
  readonly failover_ms: { readonly p50: number | null; readonly p99: number | null; readonly max: number | null };
  /** `running_before`: of the first round; the rest: of all rounds together. A figure that was not measured is absent. */
  readonly tasks: Partial<TaskCounts>;
  /** The worst round of each framework, the worst first. Absent as in a round. */
  readonly frameworks?: readonly FrameworkReport[];
  /** The worst round of each affected service, the worst first. Absent as in a round. */
  readonly services?: readonly ServiceReport[];
  /** The largest loss first. Absent if no volume was recovered. */
  readonly recoveries?: readonly RecoveryReport[];
  /** Why the services were not compared. */
  readonly services_skipped?: string;
  /** Absent if the drill sent no requests. */
  readonly urls?: readonly UrlReport[];
  /** The result of `--check`, which runs after each round. */
  readonly check?: "passed" | "failed";
  /** Absent in the reports of releases up to 0.7.0. */
  readonly timeline?: Timeline;
  /** The median of each phase. */
  readonly phases_ms: Phases;
  readonly findings: readonly string[];
  /** Of the rounds that came to their end. */
  readonly results: readonly RoundReport[];
  /** The lists were shortened, so that the cluster could store the report. */
  readonly abridged?: true;
}

export type DrillFacts = Pick<DrillReport, "kind" | "id" | "name" | "started_at" | "cluster" | "version" | "canaries" | "rounds" | "objective_ms"> &
  Pick<DrillReport, "max_outage_ms" | "max_failed_share" | "share_excludes_outages" | "services_skipped" | "urls" | "timeline"> &
  Pick<DrillReport, "run_by" | "run_from" | "max_data_loss_ms" | "recoveries"> & {
    /** The tasks that ran before the first fault, in case no round is completed. */
    readonly runningBefore?: number | undefined;
    /** Findings that belong to no round. */
    readonly caveats?: readonly string[];
  };

/** `failure`: why not every round came to its end. */
export function drillReport(facts: DrillFacts, results: readonly RoundReport[], failure?: string): DrillReport {
  const times = results.map(({ failover_ms }) => failover_ms);
  const harm = sum(results.map(({ tasks }) => tasks.lost + tasks.killed + tasks.restarted + tasks.duplicated));
  const isFrameworkAbsent = results.some(({ frameworks = [] }) => frameworks.some(({ outcome }) => outcome === "absent"));
  const { kind, id, urls, timeline, caveats = [], runningBefore, ...rest } = facts;
  const share = worstFailedShare(urls);
  const services = worstOfEach(results.flatMap((round) => round.services ?? []), serviceRank);
  const check = results.some((round) => round.check === "failed") ? "failed" : results[0]?.check;
  const isApplicationBroken = services.some(({ outcome }) => outcome === "degraded") || urls?.some(({ recovered }) => !recovered) || check === "failed";
  const late = times.some((ms) => ms > facts.objective_ms) || urls?.some((url) => missesObjective(url, facts));
  const lostTooMuch = facts.recoveries?.some(({ lost_ms }) => lost_ms > (facts.max_data_loss_ms ?? Infinity));
  const uncheckedTasks = runningBefore === undefined ? {} : { running_before: runningBefore };
  return {
    kind,
    id,
    ...rest,
    ...(results.length < facts.rounds && { completed_rounds: results.length }),
    verdict: harm > 0 || isFrameworkAbsent || isApplicationBroken || failure !== undefined ? "failed" : late || lostTooMuch ? "missed" : "held",
    ...(share !== undefined && { failed_share: share }),
    ...(results.some(({ effect_seen }) => effect_seen !== undefined) && { effect_seen: results.every(({ effect_seen }) => effect_seen) }),
    failover_ms: { p50: percentile(times, 0.5), p99: percentile(times, 0.99), max: percentile(times, 1) },
    tasks: results[0] === undefined ? uncheckedTasks : {
      running_before: results[0].tasks.running_before,
      lost: sum(results.map(({ tasks }) => tasks.lost)),
      killed: sum(results.map(({ tasks }) => tasks.killed)),
      restarted: sum(results.map(({ tasks }) => tasks.restarted)),
      duplicated: sum(results.map(({ tasks }) => tasks.duplicated)),
      ...(kind === "custom" && { ended_with_host: sum(results.map(({ tasks }) => tasks.ended_with_host ?? 0)) }),
    },
    ...(results.some(({ frameworks }) => frameworks !== undefined) && {
      frameworks: worstOfEach(results.flatMap(({ frameworks = [] }) => frameworks), frameworkRank),
    }),
    ...(results.some((round) => round.services !== undefined) && { services }),
    ...(urls && { urls }),
    ...(check && { check }),
    ...(timeline && { timeline }),
    phases_ms: medians(results.map(({ phases_ms }) => phases_ms)),
    findings: [
      ...results.flatMap(({ round, findings }) => findings.map((finding) => `round ${round}: ${finding}`)),
      ...caveats,
      ...(failure === undefined ? [] : [failure]),
    ],
    results,
  };
}

/** Returns undefined if no round was completed. Releases up to 0.9.0 stored zeros in that case. */
export function checkedTasks({ failover_ms, tasks }: DrillReport): TaskCounts | undefined {
  return failover_ms.max === null ? undefined : (tasks as TaskCounts);
}

/** Returns undefined for the reports of releases up to 0.9.0. */
export function describeRunner({ run_by, run_from = run_by }: DrillReport): string | undefined {
  return run_from === run_by ? run_by : `${run_by} (${run_from})`;
}

/** Returns what is shown beside a verdict, or undefined if the drill sent no requests. */
export function describeFailedShare({ failed_share, urls = [] }: DrillReport): string | undefined {
  const share = failed_share ?? worstFailedShare(urls);
  if (share === undefined) return undefined;
  const requests = urls.some(({ judged }) => judged !== undefined) ? "the judged requests" : "the requests";
  return `${formatShare(share)} of ${requests} failed${share > 0 && urls.length !== 1 ? " at the worst URL" : ""}`;
}

/** The nearest that was measured, so that a few rounds promise nothing that none of them showed. */
export function percentile(values: readonly number[], share: number): number | null {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? null;
}

function frameworkRank({ outcome, after_ms }: FrameworkReport): number {
  return outcome === "absent" ? Number.MAX_VALUE : outcome === "subscribed" ? (after_ms ?? 0) : Number.MAX_SAFE_INTEGER;
}

function serviceRank({ outcome, down_ms }: ServiceReport): number {
  return outcome === "degraded" ? Number.MAX_VALUE : down_ms;
}

/** Returns the entry with the highest rank for each id, the highest first. */
function worstOfEach<T extends { readonly id: string }>(entries: readonly T[], rank: (entry: T) => number): T[] {
  const all = entries.toSorted((a, b) => rank(b) - rank(a));
  return Array.from(Map.groupBy(all, ({ id }) => id).values(), ([worst]) => worst!);
}

function medians(rounds: readonly Phases[]): Phases {
  const names = [...new Set(rounds.flatMap((phases) => Object.keys(phases)))];
  return Object.fromEntries(
    names.map((name) => [name, percentile(rounds.flatMap((phases) => phases[name] ?? []), 0.5) ?? 0]),
  );
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

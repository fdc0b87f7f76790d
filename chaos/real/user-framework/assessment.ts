/** Judges the framework of `--framework` from outside: by the registry's history, and by the reading at the end of the run. */
import { Evidence } from "../../checkers/evidence.ts";
import type { Launch } from "../../checkers/registry-log.ts";
import { isEnd } from "../../checkers/states-table.ts";
import { Tally, type Verdict } from "../../checkers/verdict.ts";
import type { HistoryEvent } from "../../history/event.ts";
import { counted, measured } from "../../../src/cli/output/render.ts";
import { activityOf, KILL_USER_FRAMEWORK } from "./activity.ts";
import { churnOf, type Reaction } from "./churn.ts";
import { assessLiveness } from "./liveness.ts";
import { userFrameworkIds } from "./own-history.ts";
import type { UserFrameworkRecord } from "./user-framework.ts";

export interface Assessment {
  /** Its invariant is `FRAMEWORK_VERDICT`. It is untested if no task of the framework ran through a fault. */
  readonly verdict: Verdict;
  /** Whole sentences. */
  readonly lines: readonly string[];
  /** Phrases. */
  readonly notJudged: readonly string[];
  readonly failovers: readonly Reaction[];
  readonly restarts: readonly Reaction[];
}

/** A launch that has been running. */
interface Run {
  readonly launch: Launch;
  readonly from: number;
  /** Infinity if it had not ended. */
  readonly to: number;
}

export const FRAMEWORK_VERDICT = "framework";
const UNJUDGED_WITHOUT_CHECK = "what its tasks compute, and whether they repeat work (--check can test that)";

export function assessFramework(events: readonly HistoryEvent[], record: UserFrameworkRecord): Assessment {
  const evidence = new Evidence(events.filter(({ t }) => t <= record.readAt));
  const ids = userFrameworkIds(evidence);
  const tally = new Tally(FRAMEWORK_VERDICT);
  const notJudged: string[] = [];
  const lines = [...assessTasks(evidence, ids, record, tally, notJudged), ...assessSubscriptions(evidence, ids, record, tally, notJudged)];
  const { exit, check } = record;
  const churn = churnOf(activityOf(evidence, ids, exit?.at ?? record.readAt));
  const { failover: failovers = [], restart: restarts = [] } = Object.groupBy(churn.reactions, ({ kind }) => kind);
  lines.push(...churn.lines, ...assessLiveness(evidence, ids, record, tally, notJudged));
  if (record.allowsChurn !== true) {
    for (const violation of churn.violations) tally.violated(`${violation}; if that is intended, add --allow-churn`);
    notJudged.push(...churn.notJudged);
  }
  if (restarts.length === 0) notJudged.push(`a crash of the framework itself (--nemesis ${KILL_USER_FRAMEWORK})`);
  if (check === undefined) notJudged.push(UNJUDGED_WITHOUT_CHECK);
  else if (check.status === 0) lines.push("Your check passed.");
  else tally.violated(`the command of --check failed (${check.status}); its output is in ${check.log}`);
  if (exit !== undefined) {
    const ended = `its command ended (${exit.status}) after ${Math.round((exit.at - evidence.events[0]!.t) / 1_000)} s`;
    if (exit.status !== 0) tally.violated(`${ended}; its output is in ${record.log}`);
    if (evidence.faults.all.some(({ from }) => from > exit.at)) notJudged.unshift(`the faults after ${ended}`);
  }
  return { verdict: tally.verdict(), lines, notJudged, failovers, restarts };
}

function assessTasks(evidence: Evidence, ids: readonly string[], record: UserFrameworkRecord, tally: Tally, notJudged: string[]): string[] {
  const runs = [...evidence.registry.launches.values()].flatMap((launch) => (ids.includes(launch.framework) ? runOf(launch) : []));
  const throughFault = runs.filter(({ from, to }) => evidence.faults.all.some((fault) => fault.from >= from && fault.from < to)).length;
  tally.tested(throughFault);
  if (throughFault === 0) tally.missing("none of its tasks ran through a fault: let them run for longer");
  const counts = { alive: 0, ended: 0, killed: 0, withHost: 0, harmed: 0, unknown: 0 };
  for (const run of runs) counts[outcomeOf(evidence, run, record, tally)] += 1;
  for (const same of Map.groupBy(runs, ({ launch }) => `${launch.framework} ${launch.task}`).values()) {
    const again = same.find((run, at) => at > 0 && run.from < same[at - 1]!.to);
    if (again !== undefined) tally.violated(`its task ${again.launch.task} ran twice at the same time`);
  }
  if (counts.unknown > 0) notJudged.unshift(`the end of ${counted(counts.unknown, "task")} that the masters no longer list`);
  const parts = [
    [counts.alive, "still ran at the end"],
    [counts.ended, "ended by themselves or with the framework"],
    [counts.killed, "were killed on request"],
    [counts.withHost, "ended with a fault of their host"],
  ] as const;
  const outcomes = parts.flatMap(([count, what]) => (count === 0 ? [] : [`${count} ${what}`]));
  return [`${counted(runs.length, "task")} ran, ${throughFault} through a fault: ${[...outcomes, `${counts.harmed} were lost`].join(", ")}.`];
}

function runOf(launch: Launch): Run[] {
  const start = launch.versions.find(({ latest }) => latest === "TASK_RUNNING");
  const end = launch.versions.find(({ row, latest }) => row === undefined || isEnd(row.state) || isEnd(latest!));
  return start === undefined ? [] : [{ launch, from: start.commit.t, to: end?.commit.t ?? Infinity }];
}

function outcomeOf(
  evidence: Evidence,
  { launch, from, to }: Run,
  { fates, exit }: UserFrameworkRecord,
  tally: Tally,
): "alive" | "ended" | "killed" | "withHost" | "harmed" | "unknown" {
  const fate = fates[launch.launch];
  const wasRemoved = evidence.registry.frameworks.get(launch.framework)!.some(({ standing, commit }) => standing === "removed" && commit.t <= to);
  const host = evidence.hostOf(launch.agent);
  if (wasRemoved && exit?.status === 0) return "ended";
  if (!wasRemoved && fate === "alive") return "alive";
  if (!wasRemoved && fate === "ended") return launch.versions.some(({ row }) => row?.killed === true) ? "killed" : "ended";
  if (!wasRemoved && fate === undefined) return "unknown";
  if (!wasRemoved && evidence.faults.excuses(host, launch.task, launch.executor ?? launch.launch, from, to)) return "withHost";
  const how = wasRemoved ? "ended, because the framework was removed (is its failover_timeout long enough?)" : `was ${fate} without a request`;
  tally.violated(`its task ${launch.task} on ${host} ${how}`, launch.versions.at(-1)?.commit);
  return "harmed";
}

/** Each leader rewrites the row of a framework that subscribes. The time counts from the leader's first write. */
function assessSubscriptions(evidence: Evidence, ids: readonly string[], record: UserFrameworkRecord, tally: Tally, notJudged: string[]): string[] {
  const { frameworks, commits } = evidence.registry;
  const leaderships = [...Map.groupBy(commits, ({ epoch }) => epoch).values()].map(([first]) => first!);
  const delays: number[] = [];
  let changes = 0;
  for (const id of ids) {
    const versions = frameworks.get(id)!;
    const until = Math.min(versions.find(({ standing }) => standing === "removed")?.commit.t ?? Infinity, record.exit?.at ?? Infinity);
    for (const { epoch, t } of leaderships.filter((first) => first.t > versions[0]!.commit.t && first.t < until)) {
      changes += 1;
      const again = versions.find(({ standing, commit }) => standing === "subscribed" && commit.epoch === epoch);
      if (again !== undefined) delays.push(again.commit.t - t);
    }
    if (until !== Infinity || record.connected.includes(id)) continue;
    const hint = ids.length > 1 ? "it subscribed as a new framework instead, so it must keep its framework id" : `its output is in ${record.log}`;
    tally.violated(`the framework ${id} did not subscribe again; ${hint}`, versions.at(-1)!.commit);
  }
  if (changes === 0) notJudged.unshift("whether it subscribes to a new leader, because the leader did not change");
  if (changes === 0) return [];
  const slowest = delays.length === 0 ? "" : `, within ${measured(Math.max(...delays))}`;
  return [`It subscribed again after ${delays.length} of ${counted(changes, "change")} of leader${slowest}.`];
}

/** The end of a run: one history of it, the verdicts, the report. */
import { rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { check, isRed, type Verdict } from "../checkers/index.ts";
import type { HistoryEvent } from "../history/event.ts";
import { readWitnesses, withTheirLaunches } from "./actors/witness-reader.ts";
import { type Judgement, judgementOf, type Paces, type Settings } from "./expectations.ts";
import { gather, HISTORY, openRun, RUN, upTo, writeHistory } from "./history-files.ts";
import { uptimeOffsetMs } from "./monotonic.ts";
import type { FaultKind } from "./nemesis/fault.ts";
import type { ObservedCluster } from "./observed-cluster.ts";
import { commandOf, type RunOrder, type Workload } from "./orders.ts";
import { recoveriesOf } from "./recoveries.ts";
import { byNumber } from "./report/page.ts";
import { writeReport } from "./report/report.ts";
import { summary } from "./report/summary.ts";
import type { Stage } from "./stage.ts";
import { assessFramework, FRAMEWORK_VERDICT } from "./user-framework/assessment.ts";
import { withoutUserFramework } from "./user-framework/own-history.ts";
import type { UserFrameworkRecord } from "./user-framework/user-framework.ts";

/** What is kept beside a history, so that it can be judged again. */
export interface RunRecord extends Judgement {
  readonly command: string;
  readonly seed: number;
  readonly startedAt: string;
  readonly network: string;
  /** Faults that the machine cannot do, and why. */
  readonly abilities: Stage["abilities"];
  /** The invariants that this history cannot decide. */
  readonly skipped?: readonly string[];
  readonly userFramework?: UserFrameworkRecord | undefined;
}

export interface Ending {
  readonly order: RunOrder;
  readonly stage: Stage;
  readonly observed: ObservedCluster;
  readonly endAt: number;
  readonly kinds: readonly FaultKind[];
  readonly settings: Settings;
  readonly paces: Paces;
  readonly workload: Workload | "frameworks";
  readonly demanded: Iterable<string>;
  /** Beside those of the faults: of recoveries that the run measures itself, in milliseconds. */
  readonly bounds?: Readonly<Record<string, number>>;
  readonly userFramework: UserFrameworkRecord | undefined;
}

/** These compare the registry with the calls and witnesses of all frameworks. Services and cron record no calls; I43 to I45 judge their tasks. */
const NEED_ALL_CALLS = ["I6", "I11", "I13", "I17", "I19"];

const startedAt = new Date().toISOString();

export function conclude({ order, stage, observed, endAt, kinds, settings, paces, workload, demanded, bounds, userFramework }: Ending): number {
  const offsetMs = uptimeOffsetMs();
  const written = gather(observed.histories);
  const witnesses = withTheirLaunches(readWitnesses(observed.cluster.witnesses, offsetMs, endAt), written.flat());
  const told = upTo([...written, witnesses, observed.controls.stalls(offsetMs)], endAt);
  const events = upTo([told, recoveriesOf(told, new Map(kinds.map(({ name, answersAfter }) => [name, answersAfter])))], endAt);
  writeHistory(join(stage.report, HISTORY), events);
  rmSync(observed.histories, { recursive: true }); // all of it is in the one now
  const boundsMs = { ...Object.fromEntries(kinds.flatMap(({ name, boundMs }) => (boundMs === undefined ? [] : [[name, boundMs]]))), ...bounds };
  const skipped = workload === "frameworks" ? NEED_ALL_CALLS : [];
  const judgement = { ...judgementOf(events, { settings, paces, boundsMs, demanded: [...demanded], workload }), skipped };
  const expected = userFramework === undefined ? judgement.expected : [...judgement.expected, FRAMEWORK_VERDICT];
  const record: RunRecord = { command: commandOf(order), seed: order.seed, startedAt, network: observed.cluster.network.kind, abilities: stage.abilities, ...judgement, expected, userFramework };
  writeFileSync(join(stage.report, RUN), `${JSON.stringify(record, undefined, 2)}\n`);
  return judge(events, record, stage.report, order.listsInvariants);
}

/** A history that was kept, by today's checkers. */
export function judgeAgain(path: string, listsInvariants: boolean): number {
  const { directory, events, run } = openRun<RunRecord>(path);
  return judge(events, run, directory, listsInvariants);
}

function judge(events: readonly HistoryEvent[], record: RunRecord, directory: string, listsInvariants: boolean): number {
  const expected = new Set(record.expected);
  const framework = record.userFramework && assessFramework(events, record.userFramework);
  const checked = verdictsOf(events, record);
  const verdicts = framework === undefined ? checked : [...checked, framework.verdict];
  const red = verdicts.filter((verdict) => isRed(verdict, expected));
  const facts = writeReport({ directory, events, verdicts, red: red.map(({ invariant }) => invariant), record, framework });
  if (listsInvariants) for (const verdict of verdicts.toSorted(byNumber)) console.log(lineOf(verdict, expected));
  console.log(`\n${summary({ facts, verdicts, red, framework, report: resolve(directory, "report.html"), command: record.command })}`);
  return red.length === 0 ? 0 : 1;
}

function verdictsOf(events: readonly HistoryEvent[], { options, skipped, userFramework }: RunRecord): Verdict[] {
  const verdicts = check(events, options).filter(({ invariant }) => skipped?.includes(invariant) !== true);
  if (userFramework === undefined) return verdicts;
  const own = check(withoutUserFramework(events), options);
  return verdicts.map((verdict) => (NEED_ALL_CALLS.includes(verdict.invariant) ? own.find(({ invariant }) => invariant === verdict.invariant)! : verdict));
}

function lineOf(verdict: Verdict, expected: ReadonlySet<string>): string {
  const { invariant, outcome, tested, violations } = verdict;
  const word = outcome === "untested" && !expected.has(invariant) ? "not tested here" : outcome;
  return `${isRed(verdict, expected) ? "RED" : "   "} ${invariant.padEnd(10)} ${word.padEnd(15)} tested ${String(tested).padStart(6)}${violations > 0 ? `, violated ${violations} times` : ""}`;
}

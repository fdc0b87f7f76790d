/** The few lines with which a run ends. */
import { counted } from "../../../src/cli/output/render.ts";
import type { Verdict } from "../../checkers/index.ts";
import type { Assessment } from "../user-framework/assessment.ts";
import { AMID_OTHERS } from "../nemesis/nemesis.ts";
import type { Facts, LifeLine, ShownFault } from "./facts.ts";
import { meanings } from "./meanings.ts";

export interface SummaryInput {
  readonly facts: Facts;
  readonly verdicts: readonly Verdict[];
  /** The verdicts that fail the run. */
  readonly red: readonly Verdict[];
  readonly framework: Assessment | undefined;
  readonly report: string;
  readonly command: string;
}

type Row = readonly [label: string, text: string];

/** The other faults freeze or starve their targets, or break links, disks and clocks. */
const ENDS_PROCESSES = /^(kill|stop|crash-loop|restart|roll|lose-(?!packets))/;
const NOUNS: Readonly<Record<string, string>> = { etcd: "etcd member", task: "monitor" };
/** By the invariants that would show it. */
const HARMS: readonly (readonly [what: string, invariants: readonly string[]])[] = [
  ["lost", ["I6"]],
  ["started twice", ["I8"]],
  ["killed or stalled without a reason", ["I9", "I10", "I35"]],
];
/** A task that has not been seen for this long has ended. */
const SILENT_MS = 3_000;
const SHOWN_FINDINGS = 5;

export function summary({ facts, verdicts, red, framework, report, command }: SummaryInput): string {
  const held = verdicts.filter(({ outcome }) => outcome === "held").length;
  const rows: Row[] = [
    ["Faults", describeFaults(facts.faults)],
    ["Killed", `${describeKilled(facts.faults)}. The leader changed ${counted(facts.failovers.length, "time")}.`],
    ["Tasks", describeTasks(facts)],
    ["", describeHarm(verdicts)],
    ...(framework?.lines ?? []).map((line, at): Row => [at === 0 ? "Framework" : "", line]),
    ...(framework === undefined ? [] : [["", `Not judged: ${framework.notJudged.join("; ")}.`] as const]),
    ...red.flatMap(failureRows),
    [
      "Verdict",
      red.length === 0
        ? `held: all ${held} checks that this run tested have passed`
        : `NOT held: ${red.map(({ invariant }) => invariant).join(", ")}`,
    ],
    ["Report", report],
    ["Again", command],
  ];
  return rows.map(([label, text]) => `${label.padEnd(10)} ${text}`).join("\n");
}

function describeFaults(faults: readonly ShownFault[]): string {
  const byName = Map.groupBy(faults, ({ name }) => name.replace(AMID_OTHERS, ""));
  return Array.from(byName, ([name, { length }]) => (length === 1 ? name : `${name} (${length} times)`)).join(", ") || "none";
}

function describeKilled(faults: readonly ShownFault[]): string {
  const kinds = faults.flatMap(({ name, targets }) => (ENDS_PROCESSES.test(name) ? targetKinds(targets) : []));
  const byKind = Map.groupBy(kinds, (kind) => NOUNS[kind] ?? kind);
  return Array.from(byKind, ([noun, { length }]) => counted(length, noun)).join(", ") || "nothing";
}

/** The kill of a monitor names its task and, a second time, its launch. */
function targetKinds(targets: readonly string[]): string[] {
  const kinds = targets.map((target) => target.split("/")[0]!).filter((kind) => kind !== "link");
  return kinds.includes("task") ? ["task"] : kinds;
}

function describeTasks({ lives, faults, lengthMs }: Facts): string {
  const throughFault = lives.filter(({ from, to }) => faults.some((fault) => fault.from >= from && fault.from < to));
  const endedWithHost = ({ host, status, to }: LifeLine): boolean =>
    status === undefined &&
    to < lengthMs - SILENT_MS &&
    faults.some((fault) => fault.targets.includes(`host/${host}`) && fault.from - SILENT_MS <= to && to <= fault.to);
  const withHost = lives.filter(endedWithHost).length;
  return `${lives.length} ran, ${throughFault.length} through a fault.${withHost === 0 ? "" : ` ${withHost} ended with a fault of their host, as they must.`}`;
}

function describeHarm(verdicts: readonly Verdict[]): string {
  const parts = HARMS.map(([what, invariants]) => {
    const tested = verdicts.filter(({ invariant, outcome }) => invariants.includes(invariant) && outcome !== "untested");
    const violations = tested.reduce((sum, verdict) => sum + verdict.violations, 0);
    return `${what}: ${tested.length === 0 ? "not judged" : violations === 0 ? "none" : counted(violations, "finding")}`;
  });
  return `${parts.join("; ").replace(/^./, (first) => first.toUpperCase())}.`;
}

function failureRows({ invariant, outcome, findings, violations }: Verdict): Row[] {
  const meaning = meanings[invariant] === undefined ? "" : ` (${meanings[invariant]})`;
  const shown = findings.slice(0, SHOWN_FINDINGS).map(({ what }): Row => ["", `  ${what}`]);
  const more = violations - shown.length;
  return [
    [outcome === "violated" ? "Violated" : "Untested", `${invariant}${meaning}`],
    ...shown,
    ...(more > 0 ? [["", `  and ${more} more`] as const] : []),
  ];
}

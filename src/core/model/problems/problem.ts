/**
 * The list of problems, which `status`, `doctor`, the web UI, notifications and the metrics all show. A problem is listed if a client
 * cannot be served, or if one more fault would cause that or lose data.
 *
 *     the leader's status   --- cluster.ts ------------+
 *     a service's view      --- services/problems.ts --+--> Condition --- problemOf, with conditions.ts ---> Problem
 *     a job's health        --- workloads.ts ----------+
 */
import { shellQuoteIfNeeded } from "../../../util/base/shell-quote.ts";
import type { HealthState } from "../workload-health.ts";
import { type ConditionCode, type ExitRule, PROBLEM_KINDS, type ProblemKind, type Traits, traitsOf } from "./conditions.ts";

export { PROBLEM_KINDS, type ProblemKind };

/** The web UI has the status as JSON, in which the unknown fields of a message have another type. */
export type Known<T> = T extends readonly (infer Item)[]
  ? Known<Item>[]
  : T extends object
    ? { [K in keyof T as Exclude<K, "_unknownFields">]: Known<T[K]> }
    : T;

/** One occurrence of something that is wrong, as the code that knows the fact reports it. */
export interface Condition {
  readonly code: ConditionCode;
  /** The name of what is affected, such as a host or a service. */
  readonly subject: string;
  /** Such as "Service /web is down". */
  readonly title: string;
  /** One line without a final period. */
  readonly cause: string;
  /** The next step, in whole sentences. */
  readonly remedy: string;
  /** Alternative commands for that step, without placeholders. */
  readonly commands?: readonly string[];
  /** The host on which to run those of the commands that begin with `mesarch host`. The others work wherever the cluster can be reached. */
  readonly runOn?: string | undefined;
  readonly workload?: Workload | undefined;
  /** For the volumes of a service: their instance. */
  readonly index?: number | undefined;
  /** Set if the problem is the health of its workload. */
  readonly state?: HealthState | undefined;
  /** The task whose output may show the cause. */
  readonly failedTaskId?: string | undefined;
  /** If this changes, it is a new problem of the same kind and subject. */
  readonly occurrence?: string | undefined;
  /**
   * It follows from a command of the owner, such as a move or a rollout, any unauthenticated peer can cause it, or it only slows the
   * cluster. It is listed, but raises neither a notification nor an alert.
   */
  readonly isExpected?: true | undefined;
}

/** A condition in the form of the documented JSON. A framework of release 0.9.0 sends no `code`, so read its traits with `traitsOf`. */
export interface Problem extends Condition, Pick<Traits, "kind" | "severity" | "isImpaired"> {
  readonly commands: readonly string[];
}

export interface Workload {
  readonly type: "service" | "job";
  readonly name: string;
}

export function problemOf(condition: Condition): Problem {
  const { kind, severity, isImpaired, isExpected } = traitsOf(condition);
  return { kind, severity, commands: [], ...condition, ...(isImpaired && { isImpaired }), ...(isExpected && { isExpected }) };
}

/** Whether it makes this command exit with 5. */
export function fails(problem: Pick<Problem, "code" | "kind">, rule: ExitRule): boolean {
  return traitsOf(problem).fails.includes(rule);
}

export function isAboutVolumes(problem: Problem): boolean {
  return traitsOf(problem).check === "volumes";
}

/** Failures come first. */
export function byImportance(a: Problem, b: Problem): number {
  return importanceRank(a) - importanceRank(b);
}

function importanceRank({ kind, severity, isExpected }: Problem): number {
  const group = isExpected === true ? 2 : severity === "failure" ? 0 : 1;
  return group * 100 + PROBLEM_KINDS.indexOf(kind);
}

/** One line. The cause of a problem of the cluster already names its subject. */
export function describeProblem({ kind, title, cause, workload }: Problem): string {
  return workload === undefined && kind !== "framework" ? cause : `${title}: ${cause}`;
}

/** Returns a command line for a POSIX shell. Agents choose their own names, so arguments are quoted where necessary. */
export function command(words: string, ...args: readonly (string | number)[]): string {
  return ["mesarch", words, ...args.map((each) => shellQuoteIfNeeded(String(each)))].join(" ");
}

/** The remedy with its commands, as one line. */
export function nextStep({ remedy, commands = [], runOn }: Pick<Condition, "remedy" | "commands" | "runOn">): string {
  const steps = commands.map((each) => `\`${each}\`${runOn !== undefined && isLocal(each) ? ` on ${runOn}` : ""}`);
  return steps.length === 0 ? remedy : `${remedy} Run ${steps.join(" or ")}`;
}

/** One line for each command. Its host is a comment, so the line can be pasted into a shell. */
export function commandLines({ commands = [], runOn }: Pick<Condition, "commands" | "runOn">): string[] {
  return commands.map((each) => (runOn !== undefined && isLocal(each) ? `${each}  # on ${runOn}` : each));
}

/** Whether the command acts on the host on which it is typed. */
export function isLocal(line: string): boolean {
  return line.startsWith("mesarch host ");
}

/** Returns the attributes of the metric `mesarch.problems` for each problem that should raise an alert, without duplicates. */
export function problemSeries(problems: readonly Problem[]): Record<"kind" | "subject" | "severity", string>[] {
  const series = problems
    .filter((problem) => problem.isExpected !== true && traitsOf(problem).skipsMetric !== true)
    .map(({ kind, subject, severity }) => ({ kind, subject, severity }));
  return [...new Map(series.map((each) => [Object.values(each).join("\n"), each])).values()];
}

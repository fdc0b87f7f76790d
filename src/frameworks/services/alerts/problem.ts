/** The findings of one check of the cluster. */
import { printable } from "../../../util/base/printable.ts";
import type { NotificationItem } from "../notifications/notification.ts";

/** The sources of a check fail independently. */
export type Source = "hosts" | "masters" | "services" | "jobs";

export interface Problem extends NotificationItem {
  /** Identifies the problem from one check to the next, such as `service//web`. */
  readonly key: string;
  readonly source: Source;
  /** Such as "Service /web is down". */
  readonly title: string;
  /** It is reported when it has lasted this long. */
  readonly graceMs: number;
  /** The principal that owns the service or job. */
  readonly owner?: string | undefined;
  /** The hosts whose loss would explain it. */
  readonly hosts?: readonly string[] | undefined;
  /** If this changes, the problem is reported again. */
  readonly occurrence?: string | undefined;
  /** The subject looks healthy between two failures. */
  readonly isCrashLoop?: true | undefined;
  /** Its instances run and fail. They do not just wait for a host. */
  readonly failsByItself?: true | undefined;
}

/** `suspect`: its agent is disconnected, so it may soon be lost. `planned`: it is drained, or down for maintenance. */
export type HostState = "lost" | "suspect" | "planned";

/** A problem that a check neither lists nor marks as unknown is absent. */
export class Findings {
  /** By key. */
  readonly problems = new Map<string, Problem>();
  /** The sources that were read completely. */
  readonly sources = new Set<Source>();
  /** The keys that their source could not decide. */
  readonly unknown = new Set<string>();
  /** The keys whose subject no longer exists. */
  readonly removed = new Set<string>();
  /** By name. Hosts in normal operation have no entry. */
  readonly hosts = new Map<string, HostState>();

  add(problem: Omit<Problem, "key">): void {
    const key = keyOf(problem.kind, problem.subject);
    this.problems.set(key, { ...problem, key });
  }

  isAbsent({ key, source }: Pick<Problem, "key" | "source">): boolean {
    return this.sources.has(source) && !this.problems.has(key) && !this.unknown.has(key);
  }
}

export function keyOf(kind: Problem["kind"], subject: string): string {
  return `${kind}/${subject}`;
}

/** Returns one printable line that takes at most `maxBytes` in JSON. */
export function clip(text: string, maxBytes: number): string {
  let line = printable(text.slice(0, maxBytes + 1).replaceAll("\n", " "));
  if (jsonBytes(line) <= maxBytes) return line;
  while (jsonBytes(line) > maxBytes - 3) line = line.slice(0, -8);
  return `${line.toWellFormed()}...`;
}

export function jsonBytes(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value));
}

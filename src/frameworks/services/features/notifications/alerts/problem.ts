/** The findings of one check of the cluster: the list of problems, with what is needed to follow each one over time. */
import { traitsOf } from "../../../../../core/model/problems/conditions.ts";
import type { HostState } from "../../../../../core/model/problems/hosts.ts";
import { type Problem as Listed, nextStep, type ProblemKind } from "../../../../../core/model/problems/problem.ts";
import { printable } from "../../../../../util/base/printable.ts";
import type { NotificationItem } from "../channels/notification.ts";

export type { HostState };

/** Releases up to 0.4.0 do not know the last three, so they never take such a stored incident for resolved. */
export type Source = "hosts" | "masters" | "services" | "jobs" | "instances" | "routes" | "volumes";

export interface Problem extends NotificationItem {
  /** Identifies the problem from one check to the next, such as `service//web`. */
  readonly key: string;
  /** The sources of a check fail independently. */
  readonly source: Source;
  /** Such as "Service /web is down". */
  readonly title: string;
  /** Follows `message`, and is never shortened. */
  readonly nextStep?: string | undefined;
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

export type Tracking = Partial<Pick<Problem, "key" | "source" | "graceMs" | "owner" | "hosts" | "isCrashLoop" | "failsByItself">>;

/** The problems in the leader's status have the source `masters`, whatever their kind. */
const SOURCES: Readonly<Partial<Record<ProblemKind, Source>>> = {
  host: "hosts",
  restore: "routes",
  unrecovered: "volumes",
  route: "routes",
  ingress: "routes",
  degraded: "instances",
  job: "jobs",
  volume: "volumes",
  image: "volumes",
  diverged: "volumes",
  recovery: "volumes",
  capacity: "volumes",
  telemetry: "masters",
};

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
  /** The names of those hosts, by address. */
  readonly addresses = new Map<string, string>();

  /** The first problem with a key stands for all of them. */
  addListed(listed: Listed, tracking: Tracking = {}): void {
    const { code, kind, subject, title, cause: message, occurrence, index, isExpected } = listed;
    const key = tracking.key ?? keyOf(kind, subject, kind === "volume" || kind === "recovery" ? index : undefined);
    if (this.problems.has(key)) return;
    if (isExpected === true) return void this.unknown.add(key);
    const [source, graceMs] = [SOURCES[kind] ?? "services", traitsOf(listed).notifyAfterMs];
    if (graceMs === undefined) return;
    this.problems.set(key, { key, code, kind, source, subject, title, message, nextStep: nextStep(listed), graceMs, occurrence, ...tracking });
  }

  /** Returns the host that has this name or address, unless it is in normal operation. */
  hostsAt(address: string): string[] {
    const name = this.addresses.get(address) ?? address;
    return this.hosts.has(name) ? [name] : [];
  }

  isAbsent({ key, source }: Pick<Problem, "key" | "source">): boolean {
    return this.sources.has(source) && !this.problems.has(key) && !this.unknown.has(key);
  }
}

export function keyOf(kind: Problem["kind"], subject: string, index?: number): string {
  return `${kind}/${subject}${index === undefined ? "" : `#${index}`}`;
}

/** A host that only takes no new tasks has its own key, so that it hides neither its later loss nor the problems of its services. */
export function impairmentKeyOf(host: string): string {
  return `impairment/${host}`;
}

export function promotionKeyOf(serviceId: string): string {
  return `promotion/${serviceId}`;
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

/** An incident is a problem that has outlasted its grace period. It is stored until its end has been announced. */
import { clip, type Problem } from "./problem.ts";

export interface Incident extends Omit<Problem, "graceMs" | "owner" | "hosts"> {
  /** The share of the stored incidents that it counts against; see shares.ts. */
  readonly share: string;
  /** The key of the lost host that explains it. It then appears only in the notifications of that host. */
  readonly cause?: string | undefined;
  /** It ends when its problem has been absent for this long. */
  readonly quietMs: number;
  readonly isAnnounced: boolean;
  /** In milliseconds since 1970. */
  readonly announcedAt?: number | undefined;
  readonly end?: "recovered" | "removed" | undefined;
}

/** By key. */
export type Incidents = ReadonlyMap<string, Incident>;

const MAX_MESSAGE_BYTES = 320;
const MAX_TITLE_BYTES = 120;

export function newIncident(problem: Problem, terms: Pick<Incident, "share" | "cause" | "quietMs">): Incident {
  const { graceMs: _graceMs, owner: _owner, hosts: _hosts, title, message, ...rest } = problem;
  return { ...rest, ...terms, title: clip(title, MAX_TITLE_BYTES), message: clip(message, MAX_MESSAGE_BYTES), isAnnounced: false };
}

/** These have their own share and rate limit, so that no number of failing services can delay or displace them. */
export function isInfrastructure({ kind }: Pick<Problem, "kind">): boolean {
  return kind === "host" || kind === "master";
}

/** An incident is a problem that has outlasted its grace period. It is stored until its end has been announced. */
import { clip, jsonBytes, type Problem } from "./problem.ts";

export interface Incident extends Omit<Problem, "graceMs" | "owner" | "hosts" | "nextStep"> {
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
const MAX_STEP_BYTES = 320;
const MAX_TITLE_BYTES = 120;

export function newIncident(problem: Problem, terms: Pick<Incident, "share" | "cause" | "quietMs">): Incident {
  const { graceMs: _graceMs, owner: _owner, hosts: _hosts, title, message, nextStep, ...rest } = problem;
  return { ...rest, ...terms, title: clip(title, MAX_TITLE_BYTES), message: messageOf(message, nextStep), isAnnounced: false };
}

/** Half a command must not be sent, so whole sentences are dropped first. */
function messageOf(cause: string, nextStep: string | undefined): string {
  const sentences = cause.slice(0, 2 * MAX_MESSAGE_BYTES).split(". ");
  while (sentences.length > 1 && jsonBytes(sentences.join(". ")) > MAX_MESSAGE_BYTES) sentences.pop();
  const text = clip(sentences.join(". "), MAX_MESSAGE_BYTES);
  if (nextStep === undefined) return text;
  return `${text.replace(/(?<!\.)\.$/, "")}. ${clip(jsonBytes(nextStep) > MAX_STEP_BYTES ? "Run `mesarch status`" : nextStep, MAX_STEP_BYTES)}`;
}

/** These have their own share and rate limit, so that no number of failing services can delay or displace them. */
export function isInfrastructure({ kind }: Pick<Problem, "kind">): boolean {
  return kind === "host" || kind === "master" || kind === "etcd" || kind === "disk" || kind === "cluster";
}

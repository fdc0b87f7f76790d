import type { SessionId } from "../step/input.ts";

/** The work on status updates that a leader has deferred (tasks/update-resends.ts, tasks/forgotten.ts). */
export class UpdateBacklog {
  /** By framework: the agents that have yet to be asked to resend their updates. */
  readonly toAsk = new Map<string, Iterator<string, undefined>[]>();
  /** By framework: the agents whose updates could not be committed, because the store was full. */
  readonly refused = new Map<string, Set<string>>();
  /** The launches that agents have forgotten while the store was full, each with the session that has reported it. */
  readonly forgotten = new Map<string, SessionId>();
}

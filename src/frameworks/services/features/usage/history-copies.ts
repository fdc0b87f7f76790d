/**
 * Copies the histories between the instances of the framework.
 *
 * A standby asks the active instance from which time it must copy, and then reads the lines since that time. At a standby's first request
 * in a term, the active instance first fills its own gaps from that standby: it may have been down, or be new.
 */
import { randomUUID } from "node:crypto";
import type { ApiClient } from "../../../../sdk/index.ts";
import { type History, SAMPLE_MS } from "./history.ts";
import { mergeHistories } from "./history-lines.ts";

export const HISTORY_PATH = "/mesarch/v1/usage-history";

export type Peers = Pick<ApiClient, "call" | "read">;

export interface CopyPosition {
  /** Changes when the active instance's histories change in the past. */
  readonly revision: string;
  /** The time on the active instance. */
  readonly at: number;
}

export interface CopyResponse extends CopyPosition {
  /** The URL of the active instance. */
  readonly url: string;
}

/** More than the number of standbys that the masters admit. */
const MAX_STANDBYS = 64;

/** The active instance's side, for one term. */
export class CopySource {
  readonly #histories: Map<string, History>;
  readonly #peers: Peers;
  /** The URLs of the standbys whose histories have been merged. */
  readonly #merged = new Set<string>();
  #revision: string = randomUUID();

  constructor(histories: Map<string, History>, peers: Peers) {
    this.#histories = histories;
    this.#peers = peers;
  }

  /** Returns the revision, once this instance has what the standby has. */
  async admit(url: string, now: number, signal: AbortSignal): Promise<string> {
    if (this.#merged.has(url) || this.#merged.size >= MAX_STANDBYS) return this.#revision;
    this.#merged.add(url);
    const lines = this.#peers.read(url, { path: `${HISTORY_PATH}?since=0`, signal });
    // A standby that cannot be reached must still get its copy.
    await mergeHistories(this.#histories, lines, { now, isNewer: false }).catch(() => {});
    return (this.#revision = randomUUID());
  }
}

/** One round of a standby. `url` is its own, and `last` is the result of its last round. */
export async function copyFromActive(
  histories: Map<string, History>,
  peers: Peers,
  url: string,
  last: CopyPosition | undefined,
  signal: AbortSignal,
): Promise<CopyPosition> {
  const { body } = await peers.call({ method: "POST", path: `${HISTORY_PATH}?standby=${encodeURIComponent(url)}`, signal });
  const active = body as CopyResponse;
  // A rollout is marked at the first sample after it.
  const since = last?.revision === active.revision ? Math.floor(last.at) - 2 * SAMPLE_MS : 0;
  const lines = peers.read(active.url, { path: `${HISTORY_PATH}?since=${since}`, signal });
  const { ids } = await mergeHistories(histories, lines, { now: active.at + SAMPLE_MS, isNewer: true });
  signal.throwIfAborted();
  for (const id of histories.keys()) if (!ids.has(id)) histories.delete(id);
  return active;
}

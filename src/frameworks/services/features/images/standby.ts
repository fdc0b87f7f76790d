/** A standby's long poll of the active instance: it sends its report, and gets its plan. */
import { anySignal, delay } from "../../../../util/async/abort.ts";
import type { Plan, Report } from "./catalog.ts";
import type { Replica } from "./replica.ts";

export const SYNC_PATH = "/mesarch/v1/image-store/sync";
/** The active instance holds a poll for this long if nothing changes. */
export const POLL_MS = 15_000;

export interface SyncRequest extends Report {
  /** That of the last response. */
  readonly revision?: string | undefined;
}

export interface SyncResponse extends Plan {
  readonly revision: string;
  /** The framework's hosts, each with the milliseconds since its last contact. */
  readonly hosts: readonly (readonly [host: string, ageMs: number])[];
}

export type SendSync = (request: SyncRequest, signal: AbortSignal) => Promise<SyncResponse>;

/** A new active instance must get the reports of all others within its first seconds. */
const RETRY_MS = 1_000;

/** Runs until the signal fires. It never removes anything by itself, so it needs no knowledge of the definitions. */
export async function followActive(replica: Replica, url: string, send: SendSync, signal: AbortSignal): Promise<void> {
  let revision: string | undefined;
  while (!signal.aborted) {
    const changed = new AbortController();
    const stopListening = replica.onChange(() => changed.abort());
    using poll = anySignal([signal, changed.signal]);
    try {
      const response = await send({ ...replica.report(url), revision }, poll.signal).finally(stopListening);
      if (signal.aborted) return;
      for (const [host, ageMs] of response.hosts) replica.noteHost(host, replica.now() - ageMs);
      await replica.follow(response);
      revision = response.revision;
    } catch {
      // The active instance is down, or of a release without uploads. The response that was lost may have had removals.
      revision = undefined;
      if (!changed.signal.aborted) await delay(RETRY_MS, signal, replica.clock).catch(() => {});
    }
  }
}

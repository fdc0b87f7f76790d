/** Bringing what a command names in its `uris` into the sandbox of its run, before that is started. */
import type { CommandInfo_URI } from "../wire/gen/mesos/v1/mesos.ts";
import type { RunSpec } from "./containers.ts";

export interface FetchOrder extends Pick<RunSpec, "runId" | "sandbox" | "user" | "grant"> {
  readonly uris: readonly CommandInfo_URI[];
  /** Fetches the URIs if the host has no account for `user`. */
  readonly fallbackUser?: string;
}

/** What fetchers have done since their process began. */
export interface FetchCounts {
  /** Of a run: all of its URIs. */
  succeeded: number;
  failed: number;
}

export interface Fetcher {
  /**
   * Resolves when everything is in the sandbox, which is emptied before; at once if an earlier process of the agent got that
   * far. Rejects with a `MesarchError` that says which URI is to blame, or with the signal's reason: then it is empty again.
   */
  fetch(order: FetchOrder, signal: AbortSignal): Promise<void>;
}

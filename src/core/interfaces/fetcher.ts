/** Fetches the `uris` of a command into the sandbox before its run starts. */
import type { CommandInfo_URI } from "../../wire/gen/mesos/v1/mesos.ts";
import type { RunSpec } from "./containers.ts";

export interface FetchRequest extends Pick<RunSpec, "runId" | "sandbox" | "user" | "grant" | "tenant"> {
  readonly uris: readonly CommandInfo_URI[];
  /** Fetches the URIs if the host has no account for `user`. */
  readonly fallbackUser?: string;
}

/** Fetch counters since the process started. */
export interface FetchCounts {
  /** Counts runs, not individual URIs. */
  succeeded: number;
  failed: number;
}

export interface Fetcher {
  /**
   * Empties the sandbox and fetches all URIs into it. Resolves immediately if an earlier agent process completed the fetch.
   * Rejects with a `MesarchError` that names the failed URI, or with the signal's reason. The sandbox is then emptied again.
   */
  fetch(request: FetchRequest, signal: AbortSignal): Promise<void>;
}

/** The on-disk record of a container launched through the agent's API. A restarted agent recovers the container from it. */
import type { Consumer } from "../../util/base/shares.ts";
import type { RunSpec, RunState } from "../../core/interfaces/containers.ts";
import type { SandboxPlace } from "../../core/interfaces/sandboxes.ts";

export interface ContainerRecord extends Pick<RunSpec, "sandbox" | "environment" | "user" | "grant"> {
  /** See `containerName`. */
  readonly name: string;
  /** The run whose control groups the container uses: its own, or that of its outermost ancestor. */
  readonly root: string;
  /** Where the container's sandbox appears inside its parent's sandbox. */
  readonly place?: SandboxPlace;
  readonly hasTerminal: boolean;
  /** A session ends when the connection that launched it closes. */
  readonly isSession: boolean;
  /** See `ContainerLaunchRequest`. */
  readonly consumer?: Consumer;
}

/** The record for a run that has no valid one. It is marked as a session, so that recovery kills the run. */
export function placeholderRecord(runId: string): ContainerRecord {
  return { name: runId, root: runId, sandbox: "", environment: {}, hasTerminal: false, isSession: true };
}

/** Returns undefined if the text is not a valid record. */
export function parseContainerRecord(text: string | undefined): ContainerRecord | undefined {
  try {
    const record = JSON.parse(text ?? "") as ContainerRecord;
    return typeof record.name === "string" && typeof record.root === "string" ? record : undefined;
  } catch {
    return undefined;
  }
}

/** Encodes the final state as a wait(2) status. Returns undefined if the exit status is unknown. */
export function waitStatus(state: RunState, hasTerminal: boolean): number | undefined {
  if (state.kind !== "exited") return undefined;
  const { status, returned } = state;
  // With a terminal, the wrapper process exits with 128 + signal, as a shell does, so the status is reported as an exit code.
  const isSignal = status > 128 && returned !== true && !hasTerminal;
  return isSignal ? status - 128 : status << 8;
}

/** What is kept on disk of a container that was launched through the agent's API, so that the next agent knows it. */
import type { Consumer } from "../../base/shares.ts";
import type { RunSpec, RunState } from "../../ports/containers.ts";
import type { SandboxPlace } from "../../ports/sandboxes.ts";

export interface KeptContainer extends Pick<RunSpec, "sandbox" | "environment" | "user" | "grant"> {
  /** See `containerName`. */
  readonly name: string;
  /** Run whose control groups it is in: its own, or that of the outermost container it lies in. */
  readonly root: string;
  /** In the container that it lies in. */
  readonly place?: SandboxPlace;
  readonly hasTerminal: boolean;
  /** It ends with the connection that launched it. */
  readonly isSession: boolean;
  /** See `ContainerOrder`. */
  readonly consumer?: Consumer;
}

/** A run of which nothing is known: nobody can name it, and it is ended as a session without its connection. */
export function unknown(runId: string): KeptContainer {
  return { name: runId, root: runId, sandbox: "", environment: {}, hasTerminal: false, isSession: true };
}

/** Undefined for what is none. */
export function readKept(text: string | undefined): KeptContainer | undefined {
  try {
    const kept = JSON.parse(text ?? "") as KeptContainer;
    return typeof kept.name === "string" && typeof kept.root === "string" ? kept : undefined;
  } catch {
    return undefined;
  }
}

/** An end as wait(2) tells it; undefined where nobody knows how it came. */
export function waitStatus(state: RunState, hasTerminal: boolean): number | undefined {
  if (state.kind !== "exited") return undefined;
  const { status, returned } = state;
  // Whoever holds a terminal returns what a shell would.
  const isSignal = status > 128 && returned !== true && !hasTerminal;
  return isSignal ? status - 128 : status << 8;
}

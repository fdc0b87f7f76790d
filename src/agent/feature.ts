/** How volumes, copies, disk health and the other features join the agent's loop. parts.ts lists them, in the order in which they are called. */
import type { Input } from "../core/agent/input.ts";
import type { AgentSettings } from "../core/agent/settings.ts";
import type { AgentState } from "../core/agent/state.ts";
import type { StepResult } from "../core/agent/step.ts";
import type { Storage } from "../core/interfaces/checkpoint.ts";
import type { RunState } from "../core/interfaces/containers.ts";
import type { AgentPorts } from "./agent-ports.ts";

/** The loop's calls into a feature, which implements only those that it needs. */
export interface Feature {
  /** Runs before the machine learns what became of the runs. The mailbox is not read yet, so `step` passes an input directly. */
  recover?(runs: ReadonlyMap<string, RunState>, step: (input: Input) => void): Promise<void>;
  /** The machine's state is complete, and the loop is about to begin. */
  recovered?(): void;
  /** Runs beside the loop until the signal fires. */
  run?(signal: AbortSignal): Promise<void>;
  /** Returns the input, or a copy with more facts. */
  beforeStep?(input: Input): Input;
  /** The step is not durable yet, and none of its outputs has been carried out. */
  afterStep?(step: StepResult): void;
  /** The journal can no longer be written, or can be written again. */
  storageChanged?(storage: Storage, error: unknown): void;
  /** Runs after the loop has ended, and before the journal closes. */
  stop?(): Promise<void>;
}

/** The loop shares this with its features and its other parts. */
export interface AgentContext {
  readonly settings: AgentSettings;
  readonly ports: AgentPorts;
  readonly state: Readonly<AgentState>;
  /** Fires when the agent stops. */
  readonly signal: AbortSignal;
  /** Queues an input that must not be lost. */
  readonly deliver: (input: Input) => void;
  /** Queues an input from another process. Returns false if the mailbox is full. */
  readonly submit: (input: Input) => boolean;
}

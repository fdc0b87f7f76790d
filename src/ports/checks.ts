/** Carrying out one check of a task that runs (7.7). */
import type { InnerCommand } from "./containers.ts";

/** The network namespace from which a check connects. */
export interface ProbedNetwork {
  /** The run that joined the networks: the task's own, or that of its group. */
  readonly runId: string;
  /** The task's IP addresses, which are tried if nothing listens on its loopback address. */
  readonly addresses: readonly string[];
}

/** A probe without a `network` connects from the host's. */
export type Probe =
  | { readonly kind: "command"; readonly command: InnerCommand }
  | { readonly kind: "http"; readonly url: string; readonly network?: ProbedNetwork }
  | { readonly kind: "tcp"; readonly host: string; readonly port: number; readonly network?: ProbedNetwork };

export type Finding =
  | { readonly kind: "exited"; readonly status: number }
  /** The last answer, once redirects were followed. */
  | { readonly kind: "answered"; readonly code: number }
  | { readonly kind: "connected" }
  | { readonly kind: "refused"; readonly reason: string }
  /** It came to no end, in time or at all. */
  | { readonly kind: "failed"; readonly reason: string }
  /** It could not be carried out, by no fault of the task: nothing is known. */
  | { readonly kind: "undone"; readonly reason: string };

export interface Checks {
  /** `timeoutMs` is counted from the moment it begins; Infinity: none. Never rejects: what goes wrong is a finding. */
  run(probe: Probe, timeoutMs: number, signal: AbortSignal): Promise<Finding>;
}

/** Runs one check of a running task (7.7). */
import type { NetworkIdentity } from "../model/network/network-policy.ts";
import type { InnerCommand } from "./containers.ts";

/** The network namespace from which a check connects. */
export interface ProbedNetwork {
  /** The run that joined the networks: the task's own, or that of its group. */
  readonly runId: string;
  /** The task's IP addresses, which are tried if nothing listens on its loopback address. */
  readonly addresses: readonly string[];
}

/** A restricted task on the host's network. Its checks have its owner's identity (25.7). */
export interface ProbedTenant {
  readonly identity: NetworkIdentity;
  /** The port of the check, if it is allocated to the task. */
  readonly ownPort?: number;
}

/** A probe without a `network` connects from the host's network namespace. */
export type Probe =
  | { readonly kind: "command"; readonly command: InnerCommand }
  | { readonly kind: "http"; readonly url: string; readonly network?: ProbedNetwork; readonly tenant?: ProbedTenant }
  | { readonly kind: "tcp"; readonly host: string; readonly port: number; readonly network?: ProbedNetwork; readonly tenant?: ProbedTenant };

export type ProbeResult =
  | { readonly kind: "exited"; readonly status: number }
  /** The status code of the final HTTP response, after redirects. */
  | { readonly kind: "answered"; readonly code: number }
  | { readonly kind: "connected" }
  | { readonly kind: "refused"; readonly reason: string }
  /** The probe timed out or could not complete. */
  | { readonly kind: "failed"; readonly reason: string }
  /** The probe could not run, through no fault of the task, so the result is unknown. */
  | { readonly kind: "undone"; readonly reason: string };

export interface ListeningSocket {
  /** In its canonical form. An IPv4-mapped address is given as IPv4. */
  readonly address: string;
  readonly port: number;
}

export interface Checks {
  /** Lists the listening TCP sockets in the network that a run has joined, or in the host's. Returns none if they cannot be read. */
  listeningSockets?(networkRunId: string | undefined, signal: AbortSignal): Promise<readonly ListeningSocket[]>;
  /** `timeoutMs` counts from the start of the probe and may be Infinity. Never rejects: failures are returned as results. */
  run(probe: Probe, timeoutMs: number, signal: AbortSignal): Promise<ProbeResult>;
}

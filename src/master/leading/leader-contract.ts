/** What a leader's loop is given, and how it can end. */
import type { StallTracker } from "../../core/election/stall-tracker.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Input } from "../../core/master/step/input.ts";
import type { MachineOptions } from "../../core/master/machine.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { Compatibility } from "../../core/master/step/settings.ts";
import type { Fence, RegistryPort } from "../../core/interfaces/registry.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { Follower } from "../standby/follower.ts";
import type { UpdateTraces } from "../reporting/task-traces.ts";
import type { BatchLimitSettings } from "./batch-limit.ts";
import type { PacingSettings } from "./pacer.ts";

export type LeadershipEnd =
  | { readonly kind: "deposed" }
  | { readonly kind: "handedOver" }
  /** The registry did not answer for a whole lease. */
  | { readonly kind: "expired" }
  | { readonly kind: "intruder"; readonly detail: string }
  /** The store was set back (9.6): nobody is to lead until an operator has said that it was meant. */
  | { readonly kind: "setBack" }
  /** A step threw, or the store called a batch malformed: a bug, contained by ending the leadership (3.9). */
  | { readonly kind: "failed"; readonly error: unknown };

/** Sends the machine's messages to agents and clients. */
export interface Sender {
  /** The writes before the message are durable at `revision`. */
  send(output: Output, revision: number): void;
  /** The leadership starts over without its volatile state: cut schedulers, greet agents anew (3.5). */
  restart(submit: (input: Input) => void): void;
}

export interface LeaderLoopOptions {
  readonly machine: Omit<MachineOptions, "tables" | "compatibility">;
  /** Read before every step, so it must be cheap, and return the same object until something changes. */
  readonly compatibility?: () => Compatibility;
  readonly fence: Fence;
  readonly follower: Pick<Follower, "tables" | "headModRevision" | "resume">;
  readonly registry: Pick<RegistryPort, "commit" | "barrier" | "roundTripMs">;
  readonly sender: Sender;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  /** Undefined where nothing is traced. */
  readonly updates?: UpdateTraces | undefined;
  /** Undefined where no gaps are recorded. */
  readonly stalls?: StallTracker | undefined;
  /** No answer for this long: stalled (3.6). A distant store gets more time (3.23). */
  readonly stallAfterMs: number;
  /** No answer for this long: over (2.8). The lease's TTL. */
  readonly expireAfterMs: number;
  /** A candidate with nothing in flight sends a barrier this often (2.6). */
  readonly canaryMs: number;
  /** How often a full store is tried again (3.5). */
  readonly fullRetryMs: number;
  readonly batchLimit: BatchLimitSettings;
  readonly pacing: PacingSettings;
  /** Hears when a transaction was sent that was then answered: what keeps the lease alive (2.7). */
  readonly onProof: (sentAt: number) => void;
}

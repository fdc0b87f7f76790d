/** Identifies the machines of a maintenance schedule, and bounds maintenance and draining. */
import type { MachineID } from "../../wire/gen/mesos/v1/mesos.ts";

export const maintenanceLimits = Object.freeze({
  /** The schedule is one row, which is validated, indexed and encoded in one step (13.8). */
  machines: 1_000,
  hostnameBytes: 255,
  /** Responses to inverse offers that an agent's row keeps. */
  responsesPerAgent: 256,
  /** The longest deadline and grace period of a drain: a year. */
  drainMs: 365 * 24 * 3_600_000,
});

/** As in Mesos, host names are compared without regard to case. */
export function machineKey({ hostname = "", ip = "" }: MachineID): string {
  return `${ip} ${hostname.toLowerCase()}`;
}

/** Returns the id in the form of Mesos, which omits empty fields. */
export function machineId({ hostname, ip }: MachineID): MachineID {
  return { ...(hostname && { hostname }), ...(ip && { ip }) };
}

/** On a task without an executor, with any value: a drain kills it only after everything else on the agent has ended (17.9). */
export const STOPS_LAST_LABEL = "mesarch.stops_last";

export type WindowPhase = "scheduled" | "in progress" | "ended";

/** A window without a duration never ends. */
export function windowPhase(startMs: number, durationMs: number | undefined, nowMs: number): WindowPhase {
  if (nowMs < startMs) return "scheduled";
  return nowMs < startMs + (durationMs ?? Infinity) ? "in progress" : "ended";
}

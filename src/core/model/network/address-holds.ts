/** An ended instance of a service holds its host ports and its container's addresses until its end is acknowledged (section 28). */
import { type Labelled, labelOf } from "../labels.ts";

/** On the terminal status of an instance that holds something: an `AddressHold` as JSON. */
export const HOLD_LABEL = "mesarch.address_hold";

/** On the status of a launch that was dropped for a held port. */
export const PORT_HELD_LABEL = "mesarch.port_held";

/** A task label: the host ports that the service's definition names, separated by commas. */
export const FIXED_PORTS_LABEL = "mesarch.fixed_ports";

/** A task label, which the terminal status repeats, so that a hold needs no record of the instance: `LaunchFacts` as JSON. */
export const LAUNCH_FACTS_LABEL = "mesarch.launch_facts";

export interface LaunchFacts {
  /** By the clock of the services framework. */
  readonly stagedAt: number;
  /** Whether the service had had routes by then. */
  readonly isRouted: boolean;
}

export interface AddressHold {
  /** The principal that owns the service. */
  readonly owner: string;
  readonly ports: readonly number[];
}

/** No service has more ports. */
export const MAX_HELD_PORTS = 256;

/** It names no service, because the reader may be another tenant. */
export function heldMessage(what: string): string {
  return (
    `${what} belonged to another service, whose traffic may still arrive there. It is free once the services framework, every ingress ` +
    "and the hosts of that service's clients have learned of the change. If this lasts, an admin should run mesarch doctor"
  );
}

/** Another framework could hold a whole host by never acknowledging. With security, only one principal may have this name (6.12). */
export function mayHoldAddresses(framework: { readonly name?: string | undefined } | undefined): boolean {
  return framework?.name === "services";
}

/** Returns undefined if the status has no valid label. */
export function holdIn(status: Labelled): AddressHold | undefined {
  try {
    const { owner, ports } = JSON.parse(labelOf(status, HOLD_LABEL) ?? "{}") as { owner?: unknown; ports?: unknown };
    const isValid = typeof owner === "string" && Array.isArray(ports) && ports.length <= MAX_HELD_PORTS && ports.every(Number.isInteger);
    return isValid ? { owner, ports: ports as number[] } : undefined;
  } catch {
    return undefined;
  }
}

/** Returns undefined if the status has no valid label, as for an instance that release 0.4.0 launched. */
export function launchFactsIn(status: Labelled): LaunchFacts | undefined {
  try {
    const { stagedAt, isRouted } = JSON.parse(labelOf(status, LAUNCH_FACTS_LABEL) ?? "{}") as { stagedAt?: unknown; isRouted?: unknown };
    return typeof stagedAt === "number" ? { stagedAt, isRouted: isRouted !== false } : undefined;
  } catch {
    return undefined;
  }
}

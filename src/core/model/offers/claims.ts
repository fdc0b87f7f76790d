/** What a claim asks for, and the limits that the master and the SDK share (20.2). */
import { assign, freePorts, remainderAfter } from "../resources/fits.ts";
import { coalesce } from "../resources/ranges.ts";
import { Resources, UNRESERVED } from "../resources/resources.ts";

export const claimLimits = {
  tasksPerFramework: 128,
  /** Frameworks without a principal share one such allowance. */
  tasksPerPrincipal: 1_024,
  idLength: 255,
  ports: 256,
  avoidedHosts: 64,
  /** Characters and fields of all claims in one call, which is read in one step. */
  size: 100_000,
  lifetimeMs: 30_000,
  /** The longest grace period of a preempted task. */
  graceMs: 30_000,
} as const;

/** The resources of one task. */
export interface Need {
  /** These name their role, reservation or volume. */
  readonly exact: Resources;
  readonly general: Resources;
  /** The number of arbitrary ports. */
  readonly ports: number;
}

/** Chooses the resources for `count` tasks by the rule of the SDK's `OfferPool`. Returns undefined if they do not fit. */
export function takeFor(available: Resources, { exact, general, ports }: Need, count: number = 1): Resources | undefined {
  let rest: Resources | undefined = available;
  for (let i = 0; i < count && rest !== undefined; i++) {
    rest = remainderAfter(rest, exact);
    rest &&= withoutPlain(rest, general);
    if (ports > 0) rest &&= withoutPorts(rest, ports);
  }
  return rest && available.subtract(rest);
}

function withoutPlain(available: Resources, plain: Resources): Resources | undefined {
  const taken = assign(available, plain);
  return typeof taken === "string" ? undefined : available.subtract(taken);
}

function withoutPorts(available: Resources, count: number): Resources | undefined {
  const ports = freePorts(available, 0, count);
  if (ports.length < count) return undefined;
  const value = coalesce(ports.flatMap((port) => [port, port]));
  return withoutPlain(available, Resources.of([{ name: "ports", kind: "ranges", role: UNRESERVED, value }]));
}

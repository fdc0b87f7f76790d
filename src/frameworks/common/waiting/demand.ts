/** Compares the needs of a task with the resources of one agent. */
import { assign, generalPurpose } from "../../../core/model/resources/fits.ts";
import { pairsOf } from "../../../core/model/resources/ranges.ts";
import { isRevocable } from "../../../core/model/resources/resource-traits.ts";
import { Resources } from "../../../core/model/resources/resources.ts";
import { THOUSANDTHS } from "../../../core/model/resources/scalars.ts";
import { type AgentTraits, type Offer, type Resource, Value_Type } from "../../../sdk/index.ts";
import { type Constraint, describeConstraint, fieldOf } from "../constraints.ts";
import type { Cause } from "./explanation.ts";
import { resourcesOf } from "./snapshot.ts";

export interface Demand {
  readonly role: string;
  /** Default: the priority of the role. */
  readonly priority?: string | undefined;
  /** Nothing is preempted for a task without a claim. */
  readonly makesClaim?: boolean;
  /** Without reservations. */
  readonly scalars: readonly Resource[];
  /** Host ports; 0 is any. */
  readonly ports: readonly number[];
  /** Only this agent is considered. */
  readonly agentId?: string | undefined;
  /** Takes only resources that are reserved for this role, or with `*` only unreserved ones. */
  readonly onlyFrom?: string | undefined;
  /** The framework's own rules. */
  readonly rules?: ((offer: Offer) => Obstacle | undefined) | undefined;
  /** Called when a trial has placed one such task. */
  readonly onPlaced?: ((offer: Offer) => void) | undefined;
  /** Whether a task of the same service holds this port. */
  readonly portHolder?: ((agentId: string, port: number) => "port_held_by_old_instance" | "port_held_by_sibling" | undefined) | undefined;
}

/** Agents with the same `code` and `subject` share a cause. Amounts are in thousandths. */
export interface Obstacle {
  readonly code: Cause["code"];
  /** The name of a resource, a port, a constraint, or the text of another rule. */
  readonly subject?: string;
  readonly needed?: number;
  readonly available?: number;
  /** This agent's own value, such as its range of ports. */
  readonly example?: string | undefined;
  /** For a constraint that depends on where the other instances run. */
  readonly isAboutSiblings?: boolean;
  readonly quota?: { readonly role: string; readonly limit: number };
}

interface Capacity {
  readonly id: string;
  readonly total: Resources;
  readonly free: Resources;
}

const MAX_RANGES_SHOWN = 3;

export function constraintObstacle(constraint: Constraint, agent: AgentTraits): Obstacle {
  const value = fieldOf(agent, constraint.field);
  const isAboutSiblings = value !== undefined && ["UNIQUE", "MAX_PER", "GROUP_BY"].includes(constraint.operator);
  return { code: "constraint", subject: describeConstraint(constraint), example: value ?? `no ${constraint.field}`, isAboutSiblings };
}

/** The scalars and the fixed ports. */
export function wantedBy({ scalars, ports }: Pick<Demand, "scalars" | "ports">): Resources {
  return Resources.sum([...scalars.map((each) => resourcesOf([each])), portResources(ports)]);
}

/** Returns the resources that the task would take, or the most lasting reason why it cannot. */
export function fit(demand: Demand, wanted: Resources, agent: Capacity): Resources | Obstacle {
  const revocable = wanted.filter(isRevocable);
  const taken = fitOrdinary(demand, wanted.subtract(revocable)!, agent);
  if (!(taken instanceof Resources)) return taken;
  const spare = agent.free.filter(isRevocable);
  const name = revocable.entries.find((entry) => spare.scalar(entry.name) < revocable.scalar(entry.name))?.name;
  return name === undefined
    ? taken.add(revocable)
    : { code: "revocable", subject: name, needed: revocable.scalar(name), available: spare.scalar(name) };
}

function fitOrdinary(demand: Demand, wanted: Resources, agent: Capacity): Resources | Obstacle {
  const { role, onlyFrom } = demand;
  const usable = (all: Resources): Resources => all.usableBy(role).filter((entry) => entry.role === (onlyFrom ?? entry.role));
  const free = usable(agent.free);
  const inFree = shortageIn(generalPurpose(free), demand, wanted);
  if (inFree === undefined) return assign(free, wanted) as Resources;

  const whole = generalPurpose(agent.total.asReported());
  const inWhole = shortageIn(whole, demand, wanted);
  if (inWhole?.port !== undefined) return { ...inWhole, code: "port_not_offered", example: portRangesOf(whole) };
  if (inWhole !== undefined) return { ...inWhole, code: "too_small" };
  if (inFree.port !== undefined) return { ...inFree, code: demand.portHolder?.(agent.id, inFree.port) ?? "port_in_use" };
  const inUsable = shortageIn(generalPurpose(usable(agent.total)), demand, wanted);
  return inUsable === undefined || inUsable.port !== undefined ? { ...inFree, code: "in_use" } : { ...inUsable, code: "reserved" };
}

function shortageIn(pool: Resources, { ports }: Demand, wanted: Resources): (Omit<Obstacle, "code"> & { readonly port?: number }) | undefined {
  const missing = assign(pool, wanted);
  if (missing === "ports") {
    const port = ports.find((each) => !pool.contains(portResources([each])))!;
    return { subject: String(port), port };
  }
  if (typeof missing === "string") return { subject: missing, needed: wanted.quantity(missing), available: pool.quantity(missing) };
  const needed = ports.length * THOUSANDTHS;
  const available = pool.quantity("ports");
  return available < needed ? { subject: "ports", needed, available } : undefined;
}

function portResources(ports: readonly number[]): Resources {
  const range = [...new Set(ports)].filter((port) => port > 0).map((port) => ({ begin: BigInt(port), end: BigInt(port) }));
  return range.length === 0 ? Resources.none : resourcesOf([{ name: "ports", type: Value_Type.RANGES, ranges: { range }, reservations: [] }]);
}

function portRangesOf({ entries }: Resources): string {
  const ports = entries.find(({ name }) => name === "ports");
  const pairs = ports?.kind === "ranges" ? pairsOf(ports.value) : [];
  const count = Math.min(pairs.length / 2, MAX_RANGES_SHOWN);
  return Array.from({ length: count }, (_, index) => `${pairs[2 * index]}-${pairs[2 * index + 1]}`).join(", ") || "no ports";
}

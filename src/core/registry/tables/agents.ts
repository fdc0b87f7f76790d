import type { Greeting } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { hostOf } from "../../model/network/host-port.ts";
import { RoleConsumption } from "../../model/offers/role-consumption.ts";
import { totalOf } from "../agent-total.ts";
import { count, countScalarsApart } from "../count.ts";
import { AccessList } from "./access-list.ts";
import { reindex } from "./reindex.ts";
import { OrderedRows } from "./rows.ts";
import { networkOf, SubnetIndex } from "./subnets.ts";
import { HostNames } from "./host-names.ts";

/** `none`: there is no row of it. */
export type AgentStanding = NonNullable<AgentRecord["standing"]>["$case"] | "none";

/** Release 0.1.0 neither reports nor stores a version. */
export function versionOf({ version = "0.1.0" }: { readonly version?: string | undefined }): string {
  return version;
}

export class AgentTable extends OrderedRows<AgentRecord> {
  /** Number of agents by where they stand. */
  readonly standings = new Map<AgentStanding, number>();
  /** Number of members of the cluster by the generation in which they were last taken in (13.2). */
  readonly generations = new Map<number, number>();
  /** Number of members of the cluster by version. */
  readonly versions = new Map<string, number>();
  /** Thousandths of scalars that the members of the cluster have, by name. */
  readonly capacity = new Map<string, number>();
  /** Number of agents by the phase of their drain; never 0. */
  readonly drains = new Map<DrainPhase, number>();
  /** The ids of those agents. */
  readonly withDrain = new Set<string>();
  /** This table counts the reservations of the members of the cluster in it, and `Tables` counts their tasks. */
  readonly consumption = new RoleConsumption();
  readonly subnets = new SubnetIndex();
  readonly accessList = new AccessList();
  /** The ids of the agents whose row has a hold (20.5). */
  readonly held = new Set<string>();
  /** The ids of the agents that have duplicates, and are not gone (8.22). */
  readonly duplicated = new Set<string>();
  /** The ids of the registered agents that are deactivated, and have no drain. */
  readonly deactivated = new Set<string>();
  /** The ids of the unreachable agents. */
  readonly unreachable = new Set<string>();
  readonly hostnames = new HostNames();
  /** The ids of the agents by their principal. No set is empty. */
  readonly byPrincipal = new Map<string, Set<string>>();
  /** The ids of the registered agents by the host in their address. */
  readonly byHost = new Map<string, Set<string>>();
  /** Registration nonce to agent id (8.7). */
  readonly #nonces = new Map<string, string>();
  /** The nonce of the recorded incarnation to agent id. */
  readonly #incarnations = new Map<string, string>();

  override apply(id: string, record: AgentRecord | undefined): AgentRecord | undefined {
    const before = super.apply(id, record);
    if (before !== undefined) count(this.standings, standingOf(before), -1);
    if (record !== undefined) count(this.standings, standingOf(record), 1);
    if (before?.standing?.$case === "in") count(this.generations, before.generation, -1);
    if (record?.standing?.$case === "in") count(this.generations, record.generation, 1);
    if (before?.standing?.$case === "in") count(this.versions, versionOf(before), -1);
    if (record?.standing?.$case === "in") count(this.versions, versionOf(record), 1);
    this.hostnames.rename(id, registeredName(before), registeredName(record));
    if (record?.standing?.$case === "unreachableAt") this.unreachable.add(id);
    else this.unreachable.delete(id);
    if (record?.standing?.$case === "in" && record.deactivated && record.drain === undefined) this.deactivated.add(id);
    else this.deactivated.delete(id);
    this.#countTotal(before, record);
    if (record?.hold === undefined) this.held.delete(id);
    else this.held.add(id);
    if (record?.duplicates === undefined || standingOf(record) === "goneAt") this.duplicated.delete(id);
    else this.duplicated.add(id);
    if (drainPhaseOf(record) === undefined) this.withDrain.delete(id);
    else this.withDrain.add(id);
    this.subnets.apply(id, networkOf(before), networkOf(record));
    this.accessList.apply(before, record);
    const [was, is] = [drainPhaseOf(before), drainPhaseOf(record)];
    if (was !== undefined) count(this.drains, was, -1);
    if (is !== undefined) count(this.drains, is, 1);
    reindex(this.byPrincipal, id, before?.principal, record?.principal);
    reindex(this.byHost, id, registeredHost(before), registeredHost(record));
    renameNonce(this.#nonces, id, before?.registrationNonce, record?.registrationNonce);
    renameNonce(this.#incarnations, id, before?.incarnation?.nonce, record?.incarnation?.nonce);
    return before;
  }

  byNonce(nonce: string): string | undefined {
    return this.#nonces.get(nonce);
  }

  /** The id that a greeting claims, or "". A stream that is older than its agent's registration is known by its incarnation (8.6). */
  idOf({ agentId, incarnation }: Greeting): string {
    return agentId || (this.#incarnations.get(incarnation?.nonce ?? "") ?? "");
  }

  #countTotal(before: AgentRecord | undefined, after: AgentRecord | undefined): void {
    const isSame =
      before?.info === after?.info &&
      before?.reservations === after?.reservations &&
      before?.revocable === after?.revocable &&
      standingOf(before) === standingOf(after);
    if (isSame) return;
    for (const [record, difference] of [
      [before, -1],
      [after, 1],
    ] as const) {
      const total = record?.standing?.$case === "in" ? totalOf(record) : undefined;
      if (total?.ok !== true) continue;
      countScalarsApart(this.capacity, total.value.resources, difference);
      this.consumption.countReserved(total.value.resources, difference);
    }
  }
}

/** A nonce belongs to the first agent that had it. Another agent that shows it later does not become that one. */
function renameNonce(index: Map<string, string>, id: string, old: string = "", next: string = ""): void {
  if (old === next) return;
  if (index.get(old) === id) index.delete(old);
  if (next !== "" && !index.has(next)) index.set(next, id);
}

function registeredName(agent: AgentRecord | undefined): string | undefined {
  return agent?.standing?.$case === "in" ? (agent.info?.hostname ?? "") : undefined;
}

function registeredHost(agent: AgentRecord | undefined): string | undefined {
  return agent?.standing?.$case === "in" ? hostOf(agent.address) : undefined;
}

/** `waiting`: the deadline has not come yet. */
export type DrainPhase = "waiting" | "killing" | "drained";

export function drainPhaseOf(agent: AgentRecord | undefined): DrainPhase | undefined {
  if (agent?.drain === undefined || agent.standing?.$case === "goneAt") return undefined;
  if (agent.drain.drained) return "drained";
  return agent.drain.killAt === undefined ? "killing" : "waiting";
}

export function standingOf(agent: AgentRecord | undefined): AgentStanding {
  return agent?.standing?.$case ?? "none";
}

/**
 * Keeps the allocator in step with the cluster. It knows exactly the confirmed agents (5.4), each with what the
 * registry says is used on it, and the frameworks with a stream; so promotion charges nothing, and whatever happened
 * while an agent was away is right again when it confirms.
 */
import { resourcesOf } from "../../registry/tables/tasks.ts";
import { assert } from "../../../util/base/assert.ts";
import { UNRESERVED } from "../../model/resources/resource-entries.ts";
import { coalesce, differenceOf, rangesMeet } from "../../model/resources/ranges.ts";
import { Resources } from "../../model/resources/resources.ts";
import { failedRootsOf } from "../../model/volumes/disk-report.ts";
import type { FrameworkRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { isOfferable } from "../../registry/agent-maintenance.ts";
import { totalOf } from "../../registry/agent-total.ts";
import { request } from "./allocation-request.ts";
import { rolesOf } from "../../model/framework-info.ts";
import { factsOf } from "../../model/offers/offer-constraints.ts";
import { readOfferFilters } from "../../model/offers/offer-filters.ts";
import * as offers from "./offers.ts";
import { type MasterState, type Subscription, confirmedStream } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import * as holds from "./holds.ts";

export { request };

/** Clients that one step of a pass looks at; one that is longer goes on in the next (13.8). */
const CLIENTS_AT_ONCE = 12_500;

/** Holder, for the allocator, of what runs on an agent without a row (9.3). No framework id is empty. */
const STRANGER = "";

/** At promotion: weights and quotas only; agents and frameworks come as they confirm and subscribe. */
export function begin(state: MasterState): void {
  for (const [role, weight] of state.tables.weights) state.allocator.setWeight(role, weight);
  applyQuotas(state);
}

export function quotaChanged(state: MasterState, now: number): void {
  applyQuotas(state);
  request(state, now);
}

/** A role's consumption can fall without the allocator's knowledge, for example when a disconnected agent becomes unreachable. */
export function consumptionChanged(state: MasterState, now: number): void {
  if (state.allocator.isWithholding) request(state, now);
}

function applyQuotas({ allocator, tables }: MasterState): void {
  allocator.setQuotas(tables.quota.byRole, tables.consumption);
}

/** The deadline `allocate`. No offers while mute or read-only (3.5, 3.6): whoever ends that requests again. */
export function due(state: MasterState, tx: Tx): void {
  if (state.stalled || state.readOnly !== "") return;
  const { allocator, deadlines, tallies } = state;
  tallies.allocations += 1;
  offers.make(state, tx, allocator.allocate(tx.now, CLIENTS_AT_ONCE));
  const next = allocator.pending ? tx.now : allocator.nextDeadline();
  if (next !== undefined) deadlines.setEarlier("allocate", next);
}

/** A framework has a stream, or changed what it says of itself. */
export function frameworkHere(state: MasterState, subscription: Subscription, { info, suppressedRoles }: FrameworkRecord, now: number): void {
  const { frameworkId, capabilities, constraints } = subscription;
  const minimums = readOfferFilters({ offerFilters: info?.offerFilters ?? {} });
  state.allocator.updateFramework(frameworkId, {
    roles: rolesOf(info),
    suppressedRoles,
    capabilities: {
      gpu: capabilities.has("GPU_RESOURCES"),
      regionAware: capabilities.has("REGION_AWARE"),
      shared: capabilities.has("SHARED_RESOURCES"),
      refinement: capabilities.has("RESERVATION_REFINEMENT"),
      revocable: capabilities.has("REVOCABLE_RESOURCES"),
    },
    constraints: constraints.byRole,
    ...(minimums.ok && { minimums: minimums.value }),
  });
  request(state, now);
}

/** A framework's stream ended: it gets nothing more, and keeps what its tasks use. */
export function frameworkAway(state: MasterState, frameworkId: string, now: number): void {
  state.allocator.removeFramework(frameworkId);
  request(state, now);
}

/** An agent confirmed: what the registry now says of it replaces whatever was known. */
export function agentConfirmed(state: MasterState, tx: Tx, agentId: string): void {
  offers.rescindAgent(state, tx, agentId);
  charge(state, agentId);
  request(state, tx.now);
}

/** After its confirmation, an agent's leftover tasks only become fewer. So no offer has to be rescinded. */
export function leftoversChanged(state: MasterState, agentId: string, now: number): void {
  const withheld = state.leftovers.get(agentId)?.ports;
  if (withheld?.isEmpty === false) state.allocator.release(STRANGER, UNRESERVED, agentId, withheld);
  withholdLeftoverPorts(state, agentId);
  request(state, now);
}

/** Counts everything anew, without offers: steps were undone (3.5), so what was charged may never have happened. */
export function recount(state: MasterState, tx: Tx): void {
  offers.rescindAll(state, tx);
  applyQuotas(state);
  for (const agentId of state.agents.confirmed.keys()) charge(state, agentId);
  request(state, tx.now);
}

/** An agent's stream broke, or it is away for good: nothing of it can be offered. Rescind its offers first. */
export function agentAway(state: MasterState, agentId: string): void {
  state.allocator.removeAgent(agentId);
  state.leftovers.delete(agentId);
}

/** An agent is to get offers, or none. A silent or faulty host gets none in either case (5.8, 5.9). */
export function agentActive(state: MasterState, agentId: string, active: boolean, now: number): void {
  if (confirmedStream(state, agentId) === undefined) return;
  state.allocator.setAgentActive(agentId, active && !state.hosts.isWithheldFromOffers(agentId));
  request(state, now);
}

/** A disk for volumes has failed, or works again (5.9). */
export function disksChanged(state: MasterState, tx: Tx, agentId: string): void {
  if (confirmedStream(state, agentId) === undefined) return;
  state.allocator.setFailedDisks(agentId, failedRootsOf(state.hosts.diskReports.get(agentId)));
  offers.rescindAgent(state, tx, agentId);
  request(state, tx.now);
}

/** The agent's word freed a task's resources (4.3). Call once for each task, when its row ends or goes. */
export function taskFreed(state: MasterState, tx: Tx, task: TaskRecord): void {
  state.allocator.release(task.frameworkId, task.role, task.agentId, resourcesOf(task));
  const { byFramework, freed } = state.claims;
  if (byFramework.size > 0) freed.set(task.agentId, task);
  request(state, tx.now);
}

/** What ran on a confirmed agent without a row has ended. */
export function strangerFreed(state: MasterState, tx: Tx, agentId: string, resources: Resources): void {
  state.allocator.release(STRANGER, UNRESERVED, agentId, resources);
  request(state, tx.now);
}

function charge(state: MasterState, agentId: string): void {
  const { allocator, tables, unaccounted } = state;
  const record = tables.agents.get(agentId);
  assert(record !== undefined, () => `agent ${agentId} confirmed without a row`);
  allocator.removeAgent(agentId);
  const total = totalOf(record);
  // Refused at registration.
  assert(total.ok, () => `agent ${agentId} was stored with resources that do not add up`);
  const active = isOfferable(tables, record) && !state.hosts.isWithheldFromOffers(agentId);
  allocator.addAgent(agentId, { total: total.value.resources, active, facts: factsOf(record.info) });
  allocator.setFailedDisks(agentId, failedRootsOf(state.hosts.diskReports.get(agentId)));
  for (const { frameworkId, role, used, clashing } of tables.agentIndex(agentId).holdings) {
    for (const resources of [used, ...clashing]) allocator.charge(frameworkId, role, agentId, resources);
  }
  for (const resources of unaccounted.on(agentId)) {
    allocator.charge(STRANGER, UNRESERVED, agentId, resources);
  }
  withholdLeftoverPorts(state, agentId);
  holds.apply(state, agentId);
}

/** The tasks that an earlier agent has left on the host still have their ports (8.20). */
function withholdLeftoverPorts(state: MasterState, agentId: string): void {
  const groups = confirmedStream(state, agentId)?.leftovers ?? [];
  if (groups.length === 0) return void state.leftovers.delete(agentId);
  const taken = coalesce(groups.flatMap((group) => group.ports));
  const entries = state.allocator.available(agentId).entries.flatMap((entry) => {
    if (entry.kind !== "ranges" || entry.name !== "ports" || !rangesMeet(entry.value, taken)) return [];
    return { ...entry, value: differenceOf(entry.value, differenceOf(entry.value, taken)) };
  });
  const ports = Resources.of(entries);
  if (!ports.isEmpty) state.allocator.charge(STRANGER, UNRESERVED, agentId, ports);
  state.leftovers.set(agentId, { groups, ports });
}

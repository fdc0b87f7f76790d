/** Carries out a plan: stores a firm hold, and kills its victims (20.4, 20.5). */
import { printable } from "../../../util/base/printable.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { claimLimits } from "../../model/offers/claims.ts";
import { ownerOfTask } from "../../model/access/task-owner.ts";
import { isExecutor } from "../../registry/tables.ts";
import { frameworkTarget, type ViewTarget } from "../../views/view-filter.ts";
import * as holds from "../offers/holds.ts";
import * as offers from "../offers/offers.ts";
import * as events from "../outbound/operator-events.ts";
import type { Claim, Hold } from "../state/claims.ts";
import { clusterClock, type MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import * as delivery from "../tasks/delivery.ts";
import { launchIdsOf, type Occupant } from "./occupants.ts";
import { noteServed } from "./ranking.ts";
import type { Plan } from "./victims.ts";
import { MAX_AGENT_ROW_BYTES } from "../operations/commit.ts";

/** A firm hold outlasts the grace periods, and a change of leader, by this long. */
export const HOLD_MARGIN_MS = 20_000;
/** A victim that outlasts its hold by this long may never end, so the claim chooses another. */
const STUCK_VICTIM_MS = 120_000;

/** The claimant could not launch while the registry takes no tasks. */
export function canPreempt({ stalled, readOnly, nearlyFull }: MasterState): boolean {
  return !stalled && readOnly === "" && nearlyFull === "";
}

/** Returns false, and does nothing, if the hold is too large to be stored. */
export function preempt(state: MasterState, tx: Tx, claim: Claim, { agentId, ids }: Pick<Hold, "agentId" | "ids">, plan: Plan): boolean {
  const { frameworkId, role, priority } = claim;
  const { resources, victims, leaving } = plan;
  const awaited = [...victims, ...leaving];
  const expiresAt = tx.now + Math.max(0, ...awaited.map((each) => graceOf(state, each.records))) + HOLD_MARGIN_MS;
  const row = state.tables.agents.get(agentId)!;
  const stored = { frameworkId, claimIds: [...ids], role, priority, resources: resources.toMesos(), until: clusterClock(state, expiresAt) };
  const change = { table: "agents", id: agentId, record: { ...row, hold: stored } } as const;
  if (tx.sizeOf(change) > MAX_AGENT_ROW_BYTES) return false;
  // Any prefix of a step may commit (3.8). The hold comes first, so that no victim is without one.
  tx.put(change);
  const hold: Hold = { frameworkId, role, priority, agentId, ids, resources, isFirm: true, awaited: launchIdsOf(awaited), expiresAt };
  holds.place(state, { ...hold, extendsUntil: expiresAt + STUCK_VICTIM_MS }, tx.now);
  // The plan counts on the offered resources, unless the free ones and those of the victims are enough.
  const certain = awaited.reduce((sum, each) => sum.add(each.resources), state.allocator.available(agentId));
  if (!certain.contains(resources)) offers.rescindAgent(state, tx, agentId);
  for (const victim of victims) kill(state, tx, claim, hold, victim);
  noteServed(state, claim, tx.now);
  return true;
}

function graceOf(state: MasterState, records: readonly TaskRecord[]): number {
  return Math.min(claimLimits.graceMs, Math.max(...records.map((record) => delivery.graceOf(state, record))));
}

function kill(state: MasterState, tx: Tx, claim: Claim, hold: Hold, { records }: Occupant): void {
  const framework = frameworkTarget(state.tables, claim.frameworkId);
  const claimant: ViewTarget = { framework, task: { ...framework, onBehalfOf: claim.message.owner || undefined } };
  for (const record of records) {
    // An executor must outlast the grace periods of its tasks.
    const graceMs = graceOf(state, isExecutor(record) ? records : [record]);
    if (record.kill !== undefined && record.kill.graceMs <= graceMs) continue;
    const name = mayKnowClaimant(state, record, claim) ? `'${printable(hold.ids[0]!)}', ` : "";
    // A kill that was ordered earlier keeps its reason, and only gets a shorter grace period.
    const mark = record.kill ?? { preemption: `Preempted for ${name}a task with the priority ${claim.priority}` };
    const marked = { ...record, kill: { ...mark, graceMs, at: clusterClock(state, tx.now), ownGrace: undefined } };
    tx.put({ table: "tasks", id: record.launchId, record: marked });
    delivery.kill(state, tx, marked);
    events.preemption(state, tx, marked, hold, claimant);
  }
}

/** Every caller that sees the victim sees its status. So that names the claim only if both have one owner, or if nothing is hidden. */
function mayKnowClaimant({ tables, subscriptions, policy }: MasterState, victim: TaskRecord, claim: Claim): boolean {
  if (policy.acls !== undefined) return false;
  const isOpenCluster = subscriptions.byFramework.get(claim.frameworkId)!.caller.kind === undefined;
  return isOpenCluster || claim.owner === (ownerOfTask(victim.info) ?? tables.frameworks.get(victim.frameworkId)?.principal);
}

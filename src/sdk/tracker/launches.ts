/** Answers an offer: launches the waiting tasks that fit, and declines the rest. */
import type { Offer } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Demand } from "./demand.ts";
import { endTask } from "./lifecycle.ts";
import { type BuiltLaunch, OfferPlan } from "./offer-plan.ts";
import { type Allocation, offeredRole } from "./offer-pool.ts";
import { siteOf } from "./spread/spreading.ts";
import type { TrackerState } from "./tracker-state.ts";
import { originOf } from "./unconfirmed-launches.ts";

/** The filter on declined offers while no task waits. Adding a task clears it. */
const IDLE_REFUSE_SECONDS = 3_600;

export function useOffer(state: TrackerState, offer: Offer): void {
  const offerId = offer.id?.value ?? "";
  state.offerFlow.noteOffer();
  const agents = state.spreading.isInUse ? state.spreading.agents : undefined;
  if (state.waiting.size === 0) {
    agents?.noteAnswer(offer, offeredRole(offer), true);
    return void state.outbox.calls.push({ type: "decline", offerId, refuseSeconds: IDLE_REFUSE_SECONDS });
  }
  agents?.noteOffer(offer, offeredRole(offer));
  const plan: OfferPlan = new OfferPlan(offer, state.nextPort, state.options.avoidedPorts(offer.agentId?.value ?? ""));
  try {
    fill(state, plan);
  } finally {
    // Even if a placement function throws, the tasks that were placed before it must be launched.
    answerOffer(state, offerId, plan);
    agents?.noteAnswer(offer, plan.pool.role, plan.isRestUnwanted);
  }
}

/**
 * Tasks that are pinned to the agent can run nowhere else, so only a claim of a higher priority goes before them. Otherwise a claim
 * would take the room that a pinned task's predecessor has just released.
 */
function fill(state: TrackerState, plan: OfferPlan): void {
  const { claims, waiting } = state;
  const agentId = plan.offer.agentId?.value ?? "";
  const ids = plan.offer.claims?.ids ?? [];
  const place = (pinnedTo: string): void => waiting.place(plan, pinnedTo, (demand, allocation) => launch(state, plan, demand, allocation));
  const answer = (id: string, wasOvertaken: boolean): void => claims.answer(id, (demand) => launchClaimed(state, plan, demand), wasOvertaken);
  const { before = [], after = [] } = Object.groupBy(ids, (id) => {
    const desired = claims.taskOf(id)?.desired;
    return desired?.agentId === undefined && waiting.hasPinned(agentId, desired?.priority) ? "after" : "before";
  });
  for (const id of before) answer(id, false);
  const planned = plan.planned.length;
  if (agentId !== "") place(agentId);
  const hasPlacedPinned = plan.planned.length > planned;
  for (const id of after) answer(id, hasPlacedPinned);
  place("");
}

/** The master made room for this task, so it does not wait for a better spread. Returns whether it fits. */
function launchClaimed(state: TrackerState, plan: OfferPlan, demand: Demand): boolean {
  const { desired, request, executor } = demand;
  if (desired.role !== undefined && desired.role !== (plan.pool.role ?? desired.role)) return false;
  if (desired.agentId !== undefined && desired.agentId !== plan.offer.agentId?.value) return false;
  const allocation = plan.pool.match(request, executor === undefined || plan.executorIds.has(executor.id) ? undefined : executor.request);
  if (typeof allocation === "string") return false;
  if (desired.placement !== undefined && desired.placement(plan.offer, plan.planned, () => {}) !== true) return false;
  state.waiting.delete(demand);
  launch(state, plan, demand, allocation);
  if (desired.spread !== undefined) state.spreading.noteTask(desired.spread);
  return true;
}

function answerOffer(state: TrackerState, offerId: string, plan: OfferPlan): void {
  state.nextPort = plan.pool.nextPort;
  const refuseSeconds = plan.refuseSeconds(state.options.refuseSeconds);
  if (plan.planned.length === 0) state.outbox.calls.push({ type: "decline", offerId, refuseSeconds });
  else state.outbox.calls.push({ type: "accept", offerId, operations: plan.operations, refuseSeconds });
}

function launch(state: TrackerState, plan: OfferPlan, demand: Demand, allocation: Allocation): void {
  const entry = state.table.byKey.get(demand.desired.key)!;
  const attempt = entry.task.attempt + 1;
  let built: BuiltLaunch;
  let taskId: string;
  try {
    built = plan.build(demand, allocation, attempt);
    taskId = state.table.newTaskId(entry, built.task.taskId?.value || entry.task.key, attempt);
  } catch (error) {
    plan.buildFailed(demand);
    entry.launchError = error;
    return endTask(state, entry, "never_started", undefined);
  }
  built.task.taskId = { value: taskId };
  built.task.name ??= entry.task.key;
  const { agentId, hostname = "" } = plan.offer;
  const site = { agentId: agentId?.value ?? "", hostname, ports: allocation.ports, origin: originOf(plan.offer) };
  entry.task = { ...entry.task, phase: "launched", attempt, taskId, ...site };
  if (demand.desired.spread !== undefined) entry.task = { ...entry.task, zone: siteOf(demand.desired.spread, plan.offer).zone };
  state.unconfirmed.add(taskId);
  state.table.byTaskId.set(taskId, entry);
  plan.add(demand, allocation, built, entry.task);
  state.outbox.report(entry, { type: "launched", task: entry.task });
}

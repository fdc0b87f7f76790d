/**
 * Searches for instances whose move would improve their service's spread; moves.ts carries a move out.
 *
 * A service is searched once after it has come to rest, and once after an agent has become a destination. So an idle cluster costs nothing.
 */
import type { Service, State } from "../state.ts";
import { Layout } from "./layout.ts";
import { beginMove, FIRST_BACKOFF_MS } from "./moves.ts";
import { isAtRest, tieOfService } from "./rebalance-rules.ts";
import type { Search } from "./rebalance-state.ts";

/** For the whole cluster. */
export const MAX_MOVES = 4;
/** All instances of a service must have been ready for this long. */
const QUIET_MS = 10_000;
/** Estimated microseconds: for one step, and for its parts. */
const STEP_BUDGET = 2_000;
const COSTS = { service: 5, instance: 2, agent: 1 } as const;
const STEP_PAUSE_MS = 20;

/** Call it when the agent's state, the silence of its host, or its maintenance has changed. */
export function reviewDestination(state: State, agentId: string): void {
  const { roster, placement, instances, now, settings } = state;
  const { destinations } = placement.rebalancing;
  const agent = roster.get(agentId);
  if (agent === undefined) return destinations.remove(agentId, now);
  const isPaused = agent.state !== "active" || placement.vacatedAgents.has(agentId);
  const availability = instances.silentHosts.get(agentId) !== undefined ? "lost" : isPaused ? "paused" : "available";
  destinations.update(agent, availability, now, settings.rebalanceDelayMs);
  wake(state);
}

/** Call it when the service's instances, definition or health have changed. */
export function scheduleSearch(state: State, service: Service): void {
  const { rebalancing } = state.placement;
  if (rebalancing.search?.service === service) rebalancing.search = undefined;
  const at = searchAt(state, service);
  if (at === undefined) rebalancing.due.clear(service.record.id);
  else rebalancing.due.setEarlier(service.record.id, Math.max(at, state.now));
  wake(state);
}

/** The deadline `rebalance`. */
export function rebalance(state: State): void {
  const { rebalancing } = state.placement;
  let budget = STEP_BUDGET;
  while (budget > 0 && rebalancing.destinations.admitNext(state.now, (agentId) => state.roster.get(agentId))) {
    rebalancing.sweep = state.services.values();
    budget -= COSTS.agent;
  }
  while (budget > 0 && rebalancing.sweep !== undefined) budget -= sweepNext(state, rebalancing.sweep);
  while (budget > 0 && rebalancing.moving.size < MAX_MOVES) {
    if (rebalancing.search === undefined) {
      const id = rebalancing.due.takeDue(state.now);
      if (id === undefined) break;
      const service = state.services.get(id);
      rebalancing.search = service && { service, steps: search(state, service) };
    }
    const step = rebalancing.search?.steps.next();
    if (step?.done !== false) rebalancing.search = undefined;
    budget -= step?.value ?? COSTS.service;
  }
  const next = nextWorkAt(state);
  if (next === Infinity) state.deadlines.clear("rebalance:");
  else state.deadlines.set("rebalance:", Math.max(next, state.now + STEP_PAUSE_MS));
}

function wake(state: State): void {
  const next = nextWorkAt(state);
  if (next !== Infinity) state.deadlines.setEarlier("rebalance:", Math.max(next, state.now + STEP_PAUSE_MS));
}

function nextWorkAt({ placement, now }: State): number {
  const { destinations, moving, due, sweep, search: current } = placement.rebalancing;
  const nextSearchAt = moving.size >= MAX_MOVES ? undefined : current === undefined ? due.next() : now;
  return sweep === undefined ? Math.min(destinations.nextAt ?? Infinity, nextSearchAt ?? Infinity) : now;
}

/** Returns the cost. */
function sweepNext(state: State, sweep: Iterator<Service>): number {
  const next = sweep.next();
  if (next.done === true) {
    state.placement.rebalancing.sweep = undefined;
    return 0;
  }
  const { moveBackoff, instances } = next.value;
  // The new destination may have what the others lacked.
  if (moveBackoff !== undefined) moveBackoff.until = Math.min(moveBackoff.until, moveBackoff.failedAt + FIRST_BACKOFF_MS);
  scheduleSearch(state, next.value);
  return COSTS.service + COSTS.instance * instances.size;
}

/** Returns undefined if no instance may move before the service changes, or an agent becomes a destination. */
function searchAt(state: State, service: Service): number | undefined {
  if (service.instances.size < 2 || service.move !== undefined || state.placement.rebalancing.destinations.byZone.size === 0) return undefined;
  if (tieOfService(service) !== undefined || !isAtRest(state, service)) return undefined;
  const readySince = service.instances.values().reduce((latest, { readinessSince }) => Math.max(latest, readinessSince), 0);
  return Math.max(readySince + QUIET_MS, service.moveBackoff?.until ?? 0);
}

/** Begins a move if it finds one. `scheduleSearch` drops it when the service changes in between. */
function* search(state: State, service: Service): Search {
  const { due } = state.placement.rebalancing;
  const { id } = service.record;
  const at = searchAt(state, service);
  if (at === undefined) return;
  if (at > state.now) return due.set(id, at);
  const layout = Layout.of(state, service);
  yield COSTS.instance * service.instances.size;
  if (layout === undefined) return;
  const failedHosts = service.moveBackoff?.failedHosts ?? new Set();
  let found = yield* layout.findMove(failedHosts);
  if (found === undefined && failedHosts.size > 0) {
    failedHosts.clear();
    found = yield* layout.findMove(failedHosts);
  }
  if (found === undefined) {
    // While an instance keeps failing, the spread may be even only for a moment.
    if (service.failureSeries.size === 0) service.moveBackoff = undefined;
  } else if (state.dirty.has(service) || state.subscribedAt === undefined || state.isStoreFull) due.set(id, state.now + QUIET_MS);
  else beginMove(state, found.source.instance, found.host, layout.placementFor(found.source, failedHosts));
}

/** Decides which instances may leave an agent for a task that can run only there, and chooses among them (21.13). */
import { comparePriorities } from "../../../../core/model/offers/priority.ts";
import { isStateful } from "../../definitions/app.ts";
import type { Instance } from "../instances/instance-state.ts";
import { lifecycleOf } from "../instances/lifecycle.ts";
import { exclusivityOf } from "../instances/replacements.ts";
import { type Amounts, amountsOf, isNothing, lackOf, overlaps, sumOf } from "../placement/amounts.ts";
import { countReady } from "../placement/drain-capacity.ts";
import { countSpreads } from "../placement/placement.ts";
import { doesOnePieceOfWork, hasImageVolume, isArriving, writesToHost } from "../placement/rebalance-rules.ts";
import { goesFirst, priorityOf } from "../placement/room-rule.ts";
import { acceptsAgent } from "../placement/rules.ts";
import { modeOf } from "../rules/rollout-rules.ts";
import { capacityOf } from "../rules/rollout.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import type { Claimant, Need } from "./room-state.ts";

/** These bound the work of one plan. */
const MAX_CANDIDATES = 100;
const MAX_COMPARED_AGENTS = 20;

/** Whether an instance of the service may start its successor on another agent, and stop when that is ready. */
export function mayMove(state: State, claimant: Claimant, service: Service): boolean {
  const { indexes } = service.record;
  const hasSurge = capacityOf(indexes.length, currentVersion(service).app.upgradeStrategy, false).maxTotal > indexes.length;
  return isSubjectTo(state, claimant, service) && hasSurge && exclusivityOf(service) === undefined;
}

/** How many of its ready instances may stop without a successor. Only an outage of the same owner justifies that. */
export function spareOf(state: State, claimant: Claimant, service: Service): number {
  const { owner, indexes } = service.record;
  const isOutage = claimant.cause === "loss" || claimant.cause === "restart";
  if (!isOutage || owner.principal !== claimant.service.record.owner.principal || !isSubjectTo(state, claimant, service)) return 0;
  const { minReady, maxTotal } = capacityOf(indexes.length, currentVersion(service).app.upgradeStrategy, false);
  // The rollout would start the successor while the instance is still stopping.
  if (exclusivityOf(service) !== undefined && maxTotal > indexes.length) return 0;
  return Math.max(0, countReady(service, ({ isAvailable }) => isAvailable) - Math.max(1, minReady));
}

/** An instance that its owner wants left alone gives way only if it has taken its place after the loss of the host. */
export function isTied({ lostAt = Infinity }: Pick<Claimant, "lostAt">, instance: Instance): boolean {
  const { service, record } = instance;
  const { app, runVersion } = currentVersion(service);
  if (!["serving", "starting"].includes(lifecycleOf(instance)) || isArriving(instance) || record.runVersion !== runVersion) return true;
  if (instance === service.primary || hasImageVolume(instance)) return true;
  return (app.rebalance === false || doesOnePieceOfWork(app)) && record.launch!.stagedAt < lostAt;
}

/**
 * Returns instances whose room covers the lack, or none if all of them together do not.
 *
 * For example, 1 CPU is lacking, and the candidates have 0.2, 0.5 and 0.6 in the order of preference. All three are taken before the lack
 * is covered. The other two cover it without the first, so that one stays.
 */
export function chooseLeaving(state: State, need: Need): Instance[] {
  const here = state.instances.byAgent.get(need.agentId).values();
  const useful = here.filter((instance) => overlaps(roomOf(instance), need.lack) && !need.failed.has(instance.service) && !isTied(need, instance));
  const byService = Map.groupBy(useful.take(MAX_CANDIDATES), ({ service }) => service);
  const candidates = [...byService].flatMap(([service, instances]) => {
    const canMove = mayMove(state, need, service) && hasOtherAgent(state, service, need.agentId);
    return canMove ? instances : instances.slice(0, spareOf(state, need, service));
  });
  const rest = (instances: readonly Instance[]): Amounts => lackOf(need.lack, sumOf(instances.map(roomOf)));
  let chosen: Instance[] = [];
  for (const instance of candidates.sort(byWillingness(state, need))) if (overlaps(roomOf(instance), rest(chosen))) chosen.push(instance);
  if (!isNothing(rest(chosen))) return [];
  for (const instance of chosen.toReversed()) {
    const others = chosen.filter((other) => other !== instance);
    if (isNothing(rest(others))) chosen = others;
  }
  return chosen;
}

function isSubjectTo(state: State, claimant: Claimant, service: Service): boolean {
  const { app, runVersion } = currentVersion(service);
  const { owner, proven } = service.record;
  const hasPlace = isStateful(app) || service.volumes.size > 0 || app.everyHost === true || app.volumesFrom !== undefined || writesToHost(service);
  const isKnownToWork = proven[0] === runVersion && modeOf(service) === "rolling" && !isRemoving(service);
  return !hasPlace && isKnownToWork && goesFirst(state, claimant, app, owner.principal);
}

function roomOf({ app, record }: Instance): Amounts {
  return amountsOf(app, record.launch!.hostPorts);
}

/** The lowest priority comes first, then the claimant's own services, and then the youngest instance, which has the least to lose. */
function byWillingness(state: State, { service }: Claimant): (a: Instance, b: Instance) => number {
  const isForeign = (instance: Instance): number => Number(instance.service.record.owner.principal !== service.record.owner.principal);
  return (a, b) =>
    comparePriorities(priorityOf(state, a.app), priorityOf(state, b.app)) ||
    isForeign(a) - isForeign(b) ||
    b.record.launch!.stagedAt - a.record.launch!.stagedAt;
}

/** Only an offer shows whether that agent has room. A larger cluster is assumed to have such an agent. */
function hasOtherAgent(state: State, service: Service, agentId: string): boolean {
  const { app, runVersion } = currentVersion(service);
  const agents = [...state.roster.agents().take(MAX_COMPARED_AGENTS + 1)];
  if (agents.length > MAX_COMPARED_AGENTS) return true;
  const spreads = countSpreads(service, runVersion, app, new Set([agentId]));
  const task = { app, principal: service.record.owner.principal, siblings: { spreads: () => spreads, wanted: () => service.record.indexes.length } };
  const others = agents.filter((agent) => agent.agentId !== agentId && agent.state === "active");
  return others.some((agent) => state.instances.silentHosts.get(agent.agentId) === undefined && acceptsAgent(state, task, agent));
}

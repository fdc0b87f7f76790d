/**
 * Adapts the rollout of a service to hosts that are cut off from the cluster network (29.4).
 *
 *     an index that has                              a new instance on such a host
 *     no instance, or only one on such a host        starts there, if no other host has suited it for 10 s
 *     a reachable instance                           does not start there. One that is there already does not replace it
 */
import { isStateful } from "../../definitions/app.ts";
import { isBehindCut, isInClusterNetwork, isOnCutOffHost, KnownLinks, reachableIndexes } from "../instances/cut-off.ts";
import type { Instance } from "../instances/instance-state.ts";
import { isStaying } from "../instances/lifecycle.ts";
import { siblingsOf } from "../placement/placement.ts";
import { acceptsAgent } from "../placement/rules.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { widenRequest } from "../tasks/launches.ts";
import { requiredHome } from "../tasks/required-homes.ts";

/** Keeps one step short. The next offer of such a host continues. */
const REQUESTS_PER_STEP = 100;

/** The instances of a version share their placement, so those that may use a last choice get their own. */
export function reviewLastChoices(state: State, service: Service): void {
  const { lastChoiceFor } = service;
  if (lastChoiceFor === undefined) return;
  service.lastChoiceFor = undefined;
  const free = service.instances
    .values()
    .filter(({ request, homeWait }) => request !== undefined && request.isWidened !== true && homeWait === undefined);
  const reachable = reachableIndexes(state, service);
  const allowed = free.filter(({ record }) => lastChoiceFor === "all" || !reachable.has(record.index));
  for (const instance of allowed.take(REQUESTS_PER_STEP).toArray()) widenRequest(state, instance);
}

/** Returns the ready instances that must not count when a reachable instance is stopped. */
export function unreachableSuccessors(state: State, service: Service): Set<Instance> {
  const all = [...service.instances.values()];
  const { behind = [], reachable = [] } = Object.groupBy(all, (instance) => (isBehindCut(state, instance) ? "behind" : "reachable"));
  if (behind.length === 0) return new Set();
  const served = new Set(reachable.flatMap(({ isReady, record }) => (isReady ? [record.index] : [])));
  return new Set(behind.filter(({ isReady, record }) => isReady && (record.isLastChoice === true || served.has(record.index))));
}

/** Returns the indexes whose next instance has yet to be placed, and could only go to a host that is cut off. */
export function indexesWithoutReachableHost(state: State, service: Service): Set<number> {
  if (!onlyCutOffHostsSuit(state, service)) return new Set();
  const { runVersion } = currentVersion(service);
  const indexes = new Set(service.record.indexes.filter((index) => requiredHome(state, service, index, runVersion) === undefined));
  for (const instance of service.instances.values()) {
    const { record } = instance;
    if (record.launch !== undefined && record.runVersion === runVersion && isStaying(instance)) indexes.delete(record.index);
  }
  return indexes;
}

/** This knows the constraints, but not the hosts' room. */
function onlyCutOffHostsSuit(state: State, service: Service): boolean {
  const { app, runVersion } = currentVersion(service);
  const hosts = state.of(KnownLinks).failed?.cutOff ?? [];
  if (hosts.length === 0 || !isInClusterNetwork(app) || isStateful(app) || app.volumesFrom !== undefined) return false;
  const task = { app, principal: service.record.owner.principal, siblings: siblingsOf(service, runVersion) };
  const suits = (agentId: string): boolean => {
    const agent = state.roster.get(agentId);
    return agent?.state === "active" && acceptsAgent(state, task, agent);
  };
  if (!hosts.some(({ agentId }) => suits(agentId))) return false;
  return !state.roster.agents().some(({ agentId }) => !isOnCutOffHost(state, agentId) && suits(agentId));
}

/** Chooses the waiting tasks that get one of a framework's limited claims, and describes them. */
import { claimLimits } from "../../../core/model/offers/claims.ts";
import { comparePriorities } from "../../../core/model/offers/priority.ts";
import type { Claim } from "../../scheduler/claims.ts";
import { isExact } from "../../tasks/matching.ts";
import { resourcesOf } from "../../tasks/tasks.ts";
import type { Demand } from "../demand.ts";
import { portResources } from "../offer-pool.ts";
import type { SimilarTasks } from "../owner-tasks.ts";
import type { Spread, TaskClaim } from "../types.ts";

/** Yields one item of each list in turn. */
export function* roundRobin<T>(lists: Iterable<Iterable<T>>): Generator<T> {
  const iterators = new Set(Array.from(lists, (list) => list[Symbol.iterator]()));
  while (iterators.size > 0) {
    for (const iterator of iterators) {
      const next = iterator.next();
      if (next.done === true) iterators.delete(iterator);
      else yield next.value;
    }
  }
}

/** Sorts by priority. Within one, old and new queues alternate, so that many old tasks that fit nowhere do not shut out a new one. */
export function byUrgency(queues: readonly SimilarTasks[]): SimilarTasks[] {
  const alternating = queues.map((_, i) => queues[i % 2 === 0 ? i / 2 : queues.length - (i + 1) / 2]!);
  const groups = Map.groupBy(alternating, (queue) => firstOf(queue).desired.priority ?? "normal");
  return [...groups].sort(([a], [b]) => comparePriorities(b, a)).flatMap(([, group]) => group);
}

export function firstOf({ tasks }: SimilarTasks): Demand {
  return tasks.values().next().value!;
}

/** The master cannot evaluate a placement function. Without a description of it, tasks could be preempted on an agent that it rejects. */
export function termsOf({ desired, request }: Demand): TaskClaim | undefined {
  if ((request.exact.isEmpty && request.general.isEmpty) || request.ports.length > claimLimits.ports) return undefined;
  if (desired.claim !== undefined) return desired.claim();
  return desired.placement === undefined ? {} : undefined;
}

/** The key stays the same after a failover or a restart, so the master recognizes a claim that it has already preempted for. */
export function claimIdOf({ desired: { key }, serial }: Demand): string {
  return key.length <= claimLimits.idLength ? key : `${key.slice(0, 200)}#${serial}`;
}

export function describe({ desired, request }: Demand, { conditions, onePerHost, maintenanceLeadMs, onBehalfOf }: TaskClaim): Claim {
  const { role, priority, agentId, spread } = desired;
  const fixedPorts = request.ports.filter((port) => port > 0);
  // An executor's resources are taken exactly as they are given.
  const ofExecutor = resourcesOf("executor", desired.executor ?? {}).resources.map((each) => (isExact(each) ? each : { ...each, role: "*" }));
  const resources = [...desired.resources, ...portResources(fixedPorts), ...ofExecutor];
  const placement = { agentId, conditions, onePerHost, maintenanceLeadMs, avoidedHosts: spread && usedHosts(spread) };
  return { ids: [], resources, ports: request.ports.length - fixedPorts.length, role, priority, onBehalfOf, ...placement };
}

function usedHosts(spread: Spread): string[] {
  const placed = Iterator.from(spread.placed()).filter(({ hostname, isLeaving }) => hostname !== "" && isLeaving !== true);
  return [...new Set(placed.take(claimLimits.avoidedHosts).map(({ hostname }) => hostname))];
}

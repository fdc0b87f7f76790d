/** Predicts what the loss of some agents means for a service. */
import type { DrainImpact } from "../../drain-views.ts";
import { drainTargetOf } from "../volumes/copies/drains.ts";
import type { Instance } from "../instances/instance-state.ts";
import { mayServe } from "../instances/orphan-traffic.ts";
import { hasCanary } from "../rules/canary.ts";
import { currentVersion, isRemoving, runsOnEveryHost, type State } from "../state.ts";
import { countReady, DrainCapacity } from "../placement/drain-capacity.ts";
import { hasOnlyImageData } from "../placement/rebalance-rules.ts";

const CAUSES: Readonly<Record<DrainImpact["cause"], string>> = {
  volumes: "it can never move, because its volumes are there",
  constraint: "it can never move, because a constraint names the host",
  copies: "it moves to the host of its copy, and is down while it does",
  replicas: "its other replicas are not ready, or are being drained",
  rollout: "its instances cannot move until its new version works; correct that version, or roll it back",
  replacements: "it needs room and time to start replacements elsewhere",
  restore: "a restore of etcd has lost the records of its instances, so they do not move; apply its definition, and wait until they are replaced",
};

export function servicesOn(state: State, agentId: string): string[] {
  return Array.from(state.instances.byAgent.get(agentId), ({ record }) => record.serviceId);
}

/** Returns undefined if the service keeps its minimum capacity. Takes time in proportion to its instances. */
export function drainImpact(state: State, id: string, agentIds: ReadonlySet<string>): DrainImpact | undefined {
  const service = state.services.get(id);
  if (service === undefined || isRemoving(service) || runsOnEveryHost(service)) return undefined;
  const live = [...service.instances.values()].filter(({ record }) => record.launch !== undefined && record.stopReason === undefined);
  const affected = live.map(({ record }) => record.launch!).filter(({ agentId }) => agentIds.has(agentId));
  if (affected.length === 0) return undefined;
  const holder = state.instances.byTaskId.get(live.find(({ record }) => record.holderTaskId !== undefined)?.record.holderTaskId ?? "");
  if (holder !== undefined && agentIds.has(holder.record.launch!.agentId)) {
    const impact = drainImpact(state, holder.record.serviceId, agentIds);
    return impact && withMessage({ ...impact, id, instances: service.record.indexes.length });
  }
  const stays = ({ record: { launch } }: Instance): boolean => !agentIds.has(launch!.agentId) && !state.placement.vacatedAgents.has(launch!.agentId);
  const capacity = new DrainCapacity(service);
  const counts = { id, instances: service.record.indexes.length, minimum: capacity.minReady, remaining: countReady(service, stays) };
  const leaving = live.filter(({ record }) => agentIds.has(record.launch!.agentId));
  if (leaving.every(({ record }) => drainTargetOf(state, service, record.index, agentIds) !== undefined)) {
    // The instances move one after the other.
    if (capacity.ready <= capacity.minReady && capacity.minReady > 0) return withMessage({ ...counts, cause: "replicas" });
    return counts.minimum > 0 ? undefined : withMessage({ ...counts, minimum: 1, cause: "copies" });
  }
  if (capacity.waitsForHome && !capacity.isStateful) {
    const reason = `its data is in a directory of that host. To start elsewhere without it, deactivate the agent, and run mesarch data release ${id} ${leaving[0]!.record.index}`;
    return withMessage({ ...counts, minimum: Math.max(1, counts.minimum), cause: "volumes" }, reason);
  }
  if (affected.some((location) => capacity.isImmovable(location))) {
    return withMessage({ ...counts, minimum: Math.max(1, counts.minimum), cause: capacity.isStateful ? "volumes" : "constraint" });
  }
  const unkept = leaving.find(hasOnlyImageData)?.record.image!.volumes;
  if (unkept !== undefined) {
    const reason = `a move would delete the data in its image's volume ${unkept.join(", ")}. If that is disposable, apply it with imageVolumes: false`;
    return withMessage({ ...counts, minimum: Math.max(1, counts.minimum), cause: "volumes" }, reason);
  }
  if (counts.remaining >= counts.minimum) return undefined;
  if (capacity.isStateful) return withMessage({ ...counts, cause: "replicas" });
  const [proven] = service.record.proven;
  const isUnproven = proven !== undefined && proven !== currentVersion(service).runVersion && !hasCanary(service);
  if (isUnproven && service.record.deployment?.phase === "rolling") return withMessage({ ...counts, cause: "rollout" });
  return withMessage({ ...counts, cause: "replacements" });
}

/** Lists the services that lose serving orphans, which never move. Their definition may be lost, so all of them count as needed. */
export function orphanImpacts(state: State, agentIds: ReadonlySet<string>): DrainImpact[] {
  return [...state.orphans.byService].flatMap(([id, orphans]) => {
    const serving = [...orphans].filter(mayServe);
    const agents = serving.map(({ record }) => record.launch?.agentId ?? state.tracker.get(record.taskId)?.status?.agentId?.value ?? "");
    const remaining = agents.filter((agentId) => !agentIds.has(agentId)).length;
    return remaining === serving.length ? [] : [withMessage({ id, cause: "restore", instances: serving.length, minimum: serving.length, remaining })];
  });
}

function withMessage(impact: Omit<DrainImpact, "message">, reason: string = CAUSES[impact.cause]): DrainImpact {
  const { id, instances, minimum, remaining } = impact;
  return { ...impact, message: `${id} would have ${remaining} of ${instances} ready, and needs ${minimum}: ${reason}` };
}

/** Read-only views of the state. Ids must be absolute; see `resolveId`. The caller filters the results by its user's permissions. */
import { hasMountAnnotations } from "../../../../core/model/containers/local-mounts.ts";
import { isUnhealthy } from "../../../../core/model/workload-health.ts";
import type { Owner, RejectedOffer } from "../../../../sdk/index.ts";
import type { Steps } from "../../../common/steps.ts";
import { briefReason } from "../../../common/waiting/brief-reason.ts";
import type { Outcome, Shortfall, Trial } from "../../../common/waiting/trial.ts";
import type { IndexCopiesView } from "../../copy-views.ts";
import type { App } from "../../definitions/app.ts";
import type { DrainImpact } from "../../drain-views.ts";
import { withHealth } from "../../health.ts";
import { tenantOf } from "../../launch/tenant.ts";
import type {
  DeploymentView,
  GroupView,
  HistoryEvent,
  InstanceCounts,
  InstanceView,
  OrphanView,
  RemovalView,
  RouteView,
  ServiceChange,
  ServiceView,
  VolumeView,
  Waiting,
} from "../../views.ts";
import type { VolumeUsageView } from "../../volume-views.ts";
import { copyWaits, indexViews } from "../volumes/index-views.ts";
import { describeHostWait, hostNotices } from "../every-host/notices.ts";
import { holderWait, sharingView } from "../volumes/guests/guest-views.ts";
import { endedViews, staysEnded } from "../instances/ended.ts";
import { appearsUnreachable } from "../instances/listing.ts";
import { unstableIndexes } from "../instances/stability.ts";
import { type Finding, tryChange, tryReplacements, tryStep, tryWaiting } from "./demands.ts";
import { drainImpact, orphanImpacts, servicesOn } from "./drain-impact.ts";
import { isArriving } from "../placement/rebalance-rules.ts";
import { availabilityRule } from "../placement/rules.ts";
import { spreadNotices } from "../placement/spread-notices.ts";
import { keys, type RemovalRecord } from "../records.ts";
import { blockerOf, dependenciesOf, deploymentView } from "../rollout/deployments.ts";
import { failureOf, needsStep, rolloutView, servingVersion, stepView } from "../rules/rollout-view.ts";
import { getsTraffic, primaryNotices } from "../instances/primary.ts";
import { backoffKey, currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";
import { unplacedPeers } from "../volumes/peers.ts";
import { removalView } from "../volumes/removals.ts";
import { volumesOf } from "../volumes/storage-changes.ts";
import { volumeNotices } from "../volumes/volume-notices.ts";
import { volumeUsageViews } from "../volumes/volume-usage.ts";
import { volumeProblem } from "../volumes/volume-waits.ts";
import { definitionVersionOf } from "../rules/definition-version.ts";
import { rollbackTarget } from "../rules/rollback-target.ts";
import { leftOutEditsOf, uploadNotices } from "./image-notices.ts";
import { instanceView, shownHealthOf } from "./instance-view.ts";
import { noticesOf } from "./notices.ts";
import { lookupNotices, orphanNotices, orphanViews } from "./orphan-views.ts";
import { silenceNotices } from "./silence-notices.ts";
import type { AgentSnapshot } from "../../../common/waiting/snapshot.ts";
import { type TagRequest, tagRequestOf } from "./image-requests.ts";
import { type PastInstances, pastInstancesOf } from "../history/past-instances.ts";
import { describeHomeWait, forecastPolicy, homeWaits, hostPathNotices, hostPathViews } from "./home-views.ts";

const KEPT_REACHABLE =
  "the old instance keeps running, because its successor has only a host that is cut off from the cluster network; see `mesarch network list`";

/** Bounds the search for unhealthy dependencies. */
const MAX_GROUP_MEMBERS = 500;

export class Queries {
  readonly #state: State;

  constructor(state: State) {
    this.#state = state;
  }

  /** In ascending order, including services that are being removed. */
  serviceIds(): string[] {
    return [...this.#state.services.keys()].sort();
  }

  /** Takes time in proportion to the service's instances. */
  service(id: string): ServiceView | undefined {
    const service = this.#state.services.get(id);
    if (service === undefined) return undefined;
    const { app, version, runVersion } = currentVersion(service);
    const { record, lastFailure } = service;
    const counts = countsOf(service);
    const ended = endedViews(this.#state, service).length;
    const desired = record.indexes.length - ended;
    const deploymentId = isDeploying(service) ? record.deployment!.id : undefined;
    const waiting = waitingOf(this.#state, service);
    const { features } = this.#state;
    const sharing = sharingView(this.#state, service);
    const volumeUsage = volumeUsageViews(this.#state, service);
    const hostPaths = hostPathViews(this.#state, service);
    const tenant = tenantOf(id, record.owner, (group) => this.groupOwner(group));
    return withHealth({
      id,
      owner: record.owner,
      ...(record.changedBy && { appliedBy: record.appliedBy, changedBy: record.changedBy }),
      ...(tenant !== record.owner.principal && { tenant }),
      app,
      version,
      runVersion,
      definitionVersion: definitionVersionOf(service),
      status: statusOf(this.#state, service, counts, desired),
      desired,
      ...(ended > 0 && { ended }),
      restarts: service.history.restarts,
      unstable: unstableIndexes(this.#state, service),
      deploymentId,
      counts,
      waiting,
      lastFailure,
      notices: [
        ...hostNotices(this.#state, service),
        ...silenceNotices(this.#state, service),
        ...primaryNotices(this.#state, service),
        ...lookupNotices(this.#state, service),
        ...orphanNotices(this.#state, id),
        ...noticesOf(service),
        ...volumeNotices(this.#state, service),
        ...uploadNotices(this.#state, service),
        ...features.flatMap((feature) => feature.notices?.(this.#state, service) ?? []),
        ...spreadNotices(this.#state, service),
        ...hostPathNotices(service, hostPaths),
      ],
      ...((service.volumes.size > 0 || record.seed !== undefined) && { copies: indexViews(this.#state, service, false) }),
      ...(volumeUsage.length > 0 && { volumeUsage }),
      ...(hostPaths.length > 0 && { hostPaths }),
      ...(sharing && { sharing }),
      ...(hasMountAnnotations(app.container?.docker?.parameters) && { leftOutEdits: leftOutEditsOf(service) }),
      ...featureViews(this.#state, service),
      ...(record.failingRequests && counts.ready > 0 && { failingRequests: record.failingRequests }),
      rollout: rolloutView(service),
      releaseStep: stepView(this.#state, service),
    });
  }

  /** Oldest first. */
  events(id: string): HistoryEvent[] {
    return [...(this.#state.services.get(id)?.history.events ?? [])];
  }

  /** Those that ended at `since` or later. */
  pastInstances(id: string, since: number): PastInstances {
    const service = this.#state.services.get(id);
    const { instances = [], incompleteUntil } = service === undefined ? {} : pastInstancesOf(service);
    return { instances: instances.filter(({ endedAt }) => endedAt >= since), incompleteUntil };
  }

  /** Takes constant time. Without a version, returns the current one. */
  definition(id: string, version?: string): { readonly owner: Owner; readonly version: string; readonly app: App } | undefined {
    const service = this.#state.services.get(id);
    const found = service?.versions.get(version ?? service.record.version);
    return found && { owner: service!.record.owner, version: found.version, app: found.app };
  }

  isRemoving(id: string): boolean {
    const service = this.#state.services.get(id);
    return service !== undefined && isRemoving(service);
  }

  /** Whether the task is an instance, the last failure or the release step of the service. */
  reportsTask(id: string, taskId: string): boolean {
    const { instances, ended, lastFailure, record } = this.#state.services.get(id)!;
    return instances.has(taskId) || [lastFailure, record.step, ...ended.values()].some((each) => each?.taskId === taskId);
  }

  servingVersion(id: string): string | undefined {
    const service = this.#state.services.get(id);
    return service && servingVersion(service);
  }

  createdAt(id: string): string | undefined {
    return this.#state.services.get(id)?.record.createdAt;
  }

  /** Newest first. */
  versions(id: string): string[] {
    return [...(this.#state.services.get(id)?.versions.keys() ?? [])].reverse();
  }

  /** The version that a rollback deploys if none is named. */
  rollbackTarget(id: string): string | undefined {
    const service = this.#state.services.get(id);
    return service && rollbackTarget(service)?.version;
  }

  /** Newest first, without the earlier versions that only scaled the service. */
  definitionVersions(id: string): string[] {
    const stored = [...(this.#state.services.get(id)?.versions.values() ?? [])].reverse();
    return stored.filter(({ isScaling }, position) => position === 0 || isScaling !== true).map(({ version }) => version);
  }

  /** The stored definition before a version. Unless `isAdjacent`, scalings between the two may have been deleted. */
  predecessor(id: string, version: string): { readonly app: App; readonly isAdjacent: boolean } | undefined {
    const newestFirst = this.versions(id);
    const position = newestFirst.indexOf(version) + 1;
    const found = this.#state.services.get(id)?.versions.get(newestFirst[position] ?? "");
    return found && { app: found.app, isAdjacent: position < this.#state.settings.keptVersions };
  }

  /** Ordered by index, and then oldest first. The new instance of a move appears only when it is launched. */
  instances(id: string): InstanceView[] {
    const all = [...(this.#state.services.get(id)?.instances.values() ?? [])];
    const shown = all.filter((instance) => instance.phase !== "waiting" || !isArriving(instance));
    return shown.map(instanceView).sort((a, b) => a.index - b.index);
  }

  /** Those that have exited with 0 and stay ended. */
  endedInstances(id: string): InstanceView[] {
    const service = this.#state.services.get(id);
    return service === undefined ? [] : endedViews(this.#state, service);
  }

  instance(taskId: string): InstanceView | undefined {
    const instance = this.#state.instances.byTaskId.get(taskId);
    return instance && instanceView(instance);
  }

  /** The instances that discovery lists. Undefined if there is no such service. */
  readyInstances(id: string): InstanceView[] | undefined {
    const service = this.#state.services.get(id);
    return service && [...service.instances.values()].filter(getsTraffic).map(instanceView);
  }

  /** The running instances with this service id that a restore of etcd has left without records. They may have different owners. */
  orphans(id: string): OrphanView[] {
    return orphanViews(this.#state, id);
  }

  /** `revision` changes whenever an id is added. */
  orphanedServices(): { readonly revision: number; readonly ids: Iterable<string> } {
    const { revision, byService } = this.#state.orphans;
    return { revision, ids: byService.keys() };
  }

  /** The root `/` always exists. */
  group(id: string): GroupView | undefined {
    const { tree, services, groups } = this.#state;
    if (!tree.has(id) || services.has(id)) return undefined;
    const children = [...tree.children(id)].sort();
    const { owner, dependencies = [] } = groups.get(id) ?? {};
    return {
      id,
      owner,
      dependencies,
      services: children.filter((each) => services.has(each)),
      groups: children.filter((each) => !services.has(each)),
    };
  }

  /** Takes constant time. Undefined unless the group was defined explicitly. */
  groupOwner(id: string): Owner | undefined {
    return this.#state.groups.get(id)?.owner;
  }

  /** Those in progress, oldest first. */
  deployments(): DeploymentView[] {
    return Array.from(this.#state.rollouts.deployments.values(), deploymentView).sort((a, b) => (a.version < b.version ? -1 : 1));
  }

  deployment(id: string): DeploymentView | undefined {
    const deployment = this.#state.rollouts.deployments.get(id);
    return deployment && deploymentView(deployment);
  }

  /** Including those of indexes that are scaled down. */
  volumes(id: string): VolumeView[] {
    const service = this.#state.services.get(id);
    return service === undefined ? [] : volumesOf(service);
  }

  volumeUsage(id: string): VolumeUsageView[] {
    const service = this.#state.services.get(id);
    return service === undefined ? [] : volumeUsageViews(this.#state, service);
  }

  /** For each index that has volumes, with its snapshots. */
  copies(id: string): IndexCopiesView[] {
    const service = this.#state.services.get(id);
    return service === undefined ? [] : indexViews(this.#state, service, true);
  }

  /** The removed services whose volumes are kept. Default: those of all ids. */
  removals(id?: string): RemovalRecord[] {
    const { removals, removalsById } = this.#state.volumes;
    return Array.from(id === undefined ? removals.values() : removalsById.get(id), ({ record }) => record);
  }

  removal(id: string, version: string): RemovalView | undefined {
    const removal = this.#state.volumes.removals.get(keys.removal(id, version));
    return removal && removalView(this.#state, removal);
  }

  get volumeRetentionMs(): number {
    return this.#state.settings.volumeRetentionMs;
  }

  /** Has an id for each instance on the agent. */
  servicesOn(agentId: string): string[] {
    return servicesOn(this.#state, agentId);
  }

  orphanImpacts(agentIds: ReadonlySet<string>): DrainImpact[] {
    return orphanImpacts(this.#state, agentIds);
  }

  drainImpact(id: string, agentIds: ReadonlySet<string>): DrainImpact | undefined {
    return drainImpact(this.#state, id, agentIds);
  }

  /** The last offers that did not fit the service's first waiting instances, one for each agent. */
  rejectedOffers(id: string): (RejectedOffer & { readonly isInMaintenance: boolean })[] {
    const state = this.#state;
    const waiting = [...(state.services.get(id)?.instances.values() ?? [])].filter(({ phase }) => phase === "waiting").slice(0, 10);
    const rejected = waiting.flatMap(({ record }) => state.tracker.rejectedOffers(record.taskId));
    const byAgent = new Map(rejected.map((each) => [each.offer.agentId?.value, each]));
    return Array.from(byAgent.values(), (each) => ({
      ...each,
      isInMaintenance: availabilityRule(state).obstacle(each.offer, () => {}) !== undefined,
    }));
  }

  tryWaiting(trial: Trial, id: string, indexes: readonly number[]): Steps<Finding | undefined> {
    return tryWaiting(this.#state, trial, id, indexes);
  }

  tryReplacements(trial: Trial, id: string, drained: ReadonlySet<string>, count: number): Steps<Outcome> {
    return tryReplacements(this.#state, trial, id, drained, count);
  }

  tryStep(trial: Trial, app: App, principal: string): Steps<Outcome> {
    return tryStep(this.#state, trial, app, principal);
  }

  tryChange(trial: Trial, change: ServiceChange, caller: string): Steps<Finding<Shortfall> | undefined> {
    return tryChange(this.#state, trial, change, caller);
  }

  /** The services that it or its groups depend on. A group stands for those of its services that were unhealthy at their last review. */
  dependencies(id: string): string[] {
    const { services, tree } = this.#state;
    const service = services.get(id);
    const ids = service === undefined ? [] : dependenciesOf(this.#state, service);
    const members = ids.values().flatMap((each) => tree.subtree(each));
    const unhealthy = members.take(MAX_GROUP_MEMBERS).filter((each) => isUnhealthy(services.get(each)?.history.health ?? "healthy"));
    return [...new Set([...unhealthy, ...ids.filter((each) => services.has(each))])];
  }

  routes(id: string): readonly RouteView[] {
    const service = this.#state.services.get(id);
    return (service && featureViews(this.#state, service).routes) ?? [];
  }

  tagRequest(app: App, principal: string, agents: readonly AgentSnapshot[]): TagRequest | undefined {
    return tagRequestOf(this.#state, app, principal, agents);
  }

  /** Describes what the loss of a host would do after the change, if the service has writable host paths. */
  forecastPolicy(change: ServiceChange): string | undefined {
    return forecastPolicy(this.#state, change);
  }

  secretNames(principal: string): string[] {
    return [...(this.#state.secrets.get(principal)?.keys() ?? [])].sort();
  }

  /** For metrics. */
  *counts(): Generator<readonly [kind: string, state: string, count: number]> {
    const { services, rollouts, instances } = this.#state;
    yield ["service", "defined", services.size];
    yield ["deployment", "active", rollouts.deployments.size];
    const byState = { waiting: 0, unconfirmed: 0, staging: 0, running: 0, unreachable: 0, ended: 0, ready: 0, silent: 0 };
    for (const { phase, isReady, silence } of instances.byTaskId.values()) byState[isReady ? "ready" : silence === undefined ? phase : "silent"] += 1;
    for (const [state, count] of Object.entries(byState)) if (state !== "ended") yield ["instance", state, count];
    for (const feature of this.#state.features) yield* feature.counts?.(this.#state) ?? [];
  }
}

function featureViews(state: State, service: Service): Partial<ServiceView> {
  return Object.assign({}, ...state.features.map((feature) => feature.view?.(state, service)));
}

function statusOf(state: State, service: Service, { ready }: InstanceCounts, wanted: number): ServiceView["status"] {
  if (isRemoving(service)) return "removing";
  if (isDeploying(service)) return failureOf(service) === undefined ? "deploying" : "degraded";
  if (ready < wanted && state.features.some((feature) => feature.isGrowing?.(state, service))) return "deploying";
  return currentVersion(service).app.instances === 0 ? "suspended" : ready < wanted ? "degraded" : "running";
}

function countsOf(service: Service): InstanceCounts {
  const { runVersion } = currentVersion(service);
  const counts = { staged: 0, running: 0, healthy: 0, unhealthy: 0, ready: 0, updated: 0, unreachable: 0, stopping: 0 };
  for (const instance of service.instances.values()) {
    const { isReady, record } = instance;
    if (record.stopReason === "lent") continue;
    const phase = appearsUnreachable(instance) ? "unreachable" : instance.phase;
    const health = phase === "running" ? shownHealthOf(instance) : undefined;
    if (phase === "staging") counts.staged += 1;
    if (phase === "running" || phase === "unreachable") counts[phase] += 1;
    if (health !== undefined) counts[health ? "healthy" : "unhealthy"] += 1;
    if (isReady) counts.ready += 1;
    if (isReady && record.runVersion === runVersion) counts.updated += 1;
    if (record.stopReason !== undefined && record.stopReason !== "reserving") counts.stopping += 1;
  }
  return counts;
}

function holderWaits(state: State, service: Service): Waiting[] {
  const command = service.instances.values().find(({ record }) => record.stopReason === "lent");
  const commandTaskId = command?.record.taskId;
  const message = command
    ? `waiting for the one-off command ${commandTaskId}, which has the volumes`
    : holderWait(state, currentVersion(service).app, service.record.owner.principal);
  if (message === undefined) return [];
  const ready = new Set(service.instances.values().flatMap(({ isReady, record }) => (isReady ? [record.index] : [])));
  const indexes = service.record.indexes.filter((index) => !ready.has(index) && !staysEnded(service, index));
  const remedy = "Wait for that command, or kill its task. If it needs the service, repeat it with --no-volumes.";
  return indexes.length > 0 || needsStep(service) ? [{ code: "holder", message, indexes, ...(command && { commandTaskId, remedy }) }] : [];
}

function waitingOf(state: State, service: Service): Waiting[] {
  const { indexes } = service.record;
  const blocker = failureOf(service)?.isStopped === true ? undefined : blockerOf(state, service);
  const waiting: Waiting[] = blocker === undefined ? [] : [{ code: "dependency", message: `waiting for the deployment of ${blocker}`, indexes }];
  if (blocker === undefined) waiting.push(...holderWaits(state, service));
  const unplaced = unplacedPeers(service, currentVersion(service).app);
  const present = new Set(service.instances.values().map(({ record }) => record.index));
  const held = blocker !== undefined || unplaced.size === 0 ? [] : indexes.filter((index) => !present.has(index) && !unplaced.has(index));
  if (held.length > 0) {
    waiting.push({ code: "dependency", message: `a template names instance ${Math.min(...unplaced)}, which has no address yet`, indexes: held });
  }
  const versions = [currentVersion(service).runVersion, ...service.record.proven.slice(0, 1)];
  const untilOf = (index: number): number => Math.max(...versions.map((each) => service.backoffs.get(backoffKey(index, each))?.until ?? 0));
  const delayed = service.backoffs.size === 0 ? [] : indexes.filter((index) => untilOf(index) > state.now);
  if (delayed.length > 0) {
    const message = `backing off after repeated failures: ${service.lastFailure?.message ?? "the launches were dropped"}`;
    waiting.push({ code: "backoff", message, indexes: delayed, until: Math.min(...delayed.map(untilOf)) });
  }
  if (service.keptReachable?.length) waiting.push({ code: "dependency", message: KEPT_REACHABLE, indexes: service.keptReachable });
  const forHomes = homeWaits(state, service);
  waiting.push(...forHomes);
  const byMessage = new Map<string, Waiting & { indexes: number[] }>();
  for (const instance of service.instances.values()) {
    if (isArriving(instance) || forHomes.some((wait) => wait.indexes[0] === instance.record.index)) continue;
    const { phase, record } = instance;
    const problem = volumeProblem(state, instance);
    if (problem !== undefined) waiting.push({ code: "volume", ...problem, indexes: [record.index] });
    const reason = phase === "waiting" && problem === undefined ? briefReason(state.tracker, record.taskId) : undefined;
    if (reason === undefined) continue;
    const host = service.volumes.get(record.index)?.host ?? state.instances.byTaskId.get(record.holderTaskId ?? "")?.record.launch?.host;
    const hint = reason.code === "no_offers" ? "; is that agent drained or deactivated?" : "";
    const withoutVolume = instance.pinnedTo === undefined ? reason.message : describeHostWait(state, instance.pinnedTo, reason, byMessage.size);
    const { homeWait } = instance;
    const onHome = homeWait === undefined || homeWait.isOverdue === true ? undefined : `${describeHomeWait(state, homeWait.home)}: ${reason.message}`;
    const message = host === undefined ? (onHome ?? withoutVolume) : `waiting for its volume on ${host}: ${reason.message}${hint}`;
    const entry = byMessage.get(message) ?? { code: "offers", message, indexes: [], rejected: reason.rejected };
    entry.indexes.push(record.index);
    byMessage.set(message, entry);
  }
  const ofFeatures = state.features.flatMap((feature) => feature.waits?.(state, service) ?? []);
  return [...waiting, ...copyWaits(state, service), ...ofFeatures, ...byMessage.values()];
}

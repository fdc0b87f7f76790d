/** Fixes the rules of a rollout when it begins, and applies them to instances. */
import { isStateful } from "../../definitions/app.ts";
import { awaitedPortsOf, lacksAwaitedPort } from "./awaited-ports.ts";
import { hasCanary } from "./canary.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { RolloutRules, VersionRecord } from "../records.ts";
import { currentVersion, isDeploying, type Service, type State } from "../state.ts";
import { isStopped } from "./rollout-view.ts";
import { capacityOf, type Mode } from "./rollout.ts";

/** The wait for a port is limited, because the new version may use none, and an older agent reports nothing. */
export const LISTEN_TIMEOUT_MS = 120_000;

export interface RolloutTarget extends Pick<VersionRecord, "app" | "runVersion"> {
  readonly indexes: readonly number[];
  readonly isRollback: boolean;
  /** The change concerns only the number of instances. */
  readonly isScaling: boolean;
}

/**
 * Call this before the service's record changes. A change that takes over an unfinished rollout inherits its rules.
 *
 * For example, version 1 runs in index 0, and version 2 is applied with three instances. Version 1 may then be started in index 0 only.
 * A correction to version 3 keeps that. Scaling asks for working instances, so it opens all indexes to version 1, unless they need
 * volumes. Scaling to 0 drops every index, so version 1 never starts again.
 */
export function rulesFor(state: State, service: Service, { app, runVersion, indexes, isRollback, isScaling }: RolloutTarget): RolloutRules {
  const [proven] = service.record.proven;
  const left = currentVersion(service).runVersion;
  const earlier = activeRules(service);
  if (runVersion === left) {
    if (indexes.length === 0 || earlier.minReadyMs === undefined) return { fallbackIndexes: [] };
  } else if (proven === undefined || indexes.length === 0) return { fallbackIndexes: [] };

  const old = startedInstances(service).filter(({ record }) => record.runVersion !== runVersion);
  const working = old.filter(({ isPassing, phase }) => isPassing || phase === "unconfirmed");
  const inherited = left === proven ? [] : (earlier.fallbackIndexes ?? []);
  const scaled = isScaling && inherited.length > 0 && !isStateful(app) && service.volumes.size === 0 ? indexes : inherited;
  const fallback = new Set(runVersion === left ? scaled : [...inherited, ...indexesRunning(service, proven)]);
  const defaultMs = working.length > 0 || (earlier.minReadyMs ?? 0) > 0 ? state.settings.minReadyMs : 0;
  const wasReachable = earlier.needsPublishedAddress === true || hasReachableVersion(working);
  const keepsServing = capacityOf(indexes.length, app.upgradeStrategy, false).minReady > 0;
  return {
    fallbackIndexes: isRollback && left === proven ? [] : indexes.filter((index) => fallback.has(index)),
    minReadyMs: app.minReadySeconds === undefined ? defaultMs : app.minReadySeconds * 1_000,
    needsPublishedAddress: wasReachable && keepsServing,
    awaitedPorts: keepsServing ? (awaitedPortsOf(app, working) ?? earlier.awaitedPorts) : undefined,
  };
}

/** A version with an internal port on loopback looks reachable on a host whose own address is loopback, so all its instances must agree. */
function hasReachableVersion(instances: readonly Instance[]): boolean {
  const onLoopback = new Set(instances.flatMap(({ record }) => (record.isLoopbackOnly === true ? [record.runVersion] : [])));
  return instances.some(({ record }) => record.isLoopbackOnly === false && !onLoopback.has(record.runVersion));
}

export function indexesRunning(service: Service, runVersion: string | undefined): number[] {
  return startedInstances(service).flatMap(({ record }) => (record.runVersion === runVersion ? [record.index] : []));
}

/** The indexes that may get an instance of the version that worked last, as long as the current one has not worked. */
export function fallbackIndexesOf(service: Service): Set<number> {
  const { app, runVersion } = currentVersion(service);
  const [proven] = service.record.proven;
  const indexes = proven === runVersion ? [] : hasCanary(service) ? service.record.indexes : (activeRules(service).fallbackIndexes ?? []);
  // A newer version may have changed the data of an index.
  return new Set(isStateful(app) ? indexes.filter((index) => (service.volumes.get(index)?.runVersion ?? proven) === proven) : indexes);
}

/** When the instance counts in the rollout, if it stays as it is. */
export function availableAt(instance: Instance): number | undefined {
  if (!instance.isReady || isHeldForLoopback(instance)) return undefined;
  return instance.readinessSince + Math.max(rulesOf(instance).minReadyMs ?? 0, isYetToListen(instance) ? LISTEN_TIMEOUT_MS : 0);
}

/** Without a check of its port, an instance can be ready before it listens, and then listen only on loopback. */
export function isYetToListen(instance: Instance): boolean {
  if (lacksAwaitedPort(instance, rulesOf(instance).awaitedPorts)) return true;
  const hasPort = instance.app.ports.some(({ protocol }) => protocol !== "udp");
  return hasPort && instance.record.isLoopbackOnly === undefined && rulesOf(instance).needsPublishedAddress === true;
}

export function isHeldForLoopback(instance: Instance): boolean {
  return instance.record.isLoopbackOnly === true && rulesOf(instance).needsPublishedAddress === true;
}

export function isHalted({ record }: Service): boolean {
  return record.deployment?.isHalted === true;
}

/** The new version must not start before its dependencies and its release step. */
export function modeOf(service: Service): Mode {
  if (service.record.deployment?.phase === "blocked") return "blocked";
  return isHalted(service) || isStopped(service) ? "paused" : "rolling";
}

function rulesOf(instance: Instance): RolloutRules {
  const { service, record } = instance;
  if (service.move?.to === instance) return service.move.rules;
  return record.runVersion === currentVersion(service).runVersion ? activeRules(service) : {};
}

function activeRules(service: Service): RolloutRules {
  return isDeploying(service) || isHalted(service) ? service.record.deployment! : {};
}

function startedInstances({ instances }: Service): Instance[] {
  return [...instances.values()].filter(({ record }) => record.startedAt !== undefined && record.stopReason === undefined);
}

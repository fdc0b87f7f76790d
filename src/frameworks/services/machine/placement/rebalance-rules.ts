/** Decides which services and instances may be moved for a better spread, and when. */
import { type App, isStateful } from "../../definitions/app.ts";
import type { Instance } from "../instances/instance-state.ts";
import { lifecycleOf } from "../instances/lifecycle.ts";
import { hasUnreplacedOrphans } from "../instances/orphan-traffic.ts";
import { exclusivityOf } from "../instances/replacements.ts";
import { isHalted } from "../rules/rollout-rules.ts";
import { currentVersion, isDeploying, type Service, type State } from "../state.ts";
import { hasHome } from "../rules/homes.ts";

/** The property of a definition that keeps all of its instances where they are. */
export type ServiceTie = "placement" | "volumes" | "field" | "primary" | "hostPath" | "ends" | "capacity" | "exclusive";
export type InstanceTie = "release" | "imageVolume";

export function tieOfService(service: Service): ServiceTie | undefined {
  const { app } = currentVersion(service);
  const { maxSurge, maximumOverCapacity } = app.upgradeStrategy;
  if (app.spread === false || app.everyHost === true || app.volumesFrom !== undefined) return "placement";
  if (isStateful(app) || service.volumes.size > 0) return "volumes";
  if (app.rebalance === false) return "field";
  if (app.primaryCheck !== undefined) return "primary";
  if (writesToHost(service)) return "hostPath";
  if (doesOnePieceOfWork(app)) return "ends";
  if ((maxSurge ?? maximumOverCapacity) === 0) return "capacity";
  return exclusivityOf(service) === undefined ? undefined : "exclusive";
}

export function tieOfInstance(instance: Instance): InstanceTie | undefined {
  if (instance.record.isMovable !== true) return "release";
  return hasImageVolume(instance) ? "imageVolume" : undefined;
}

export function hasImageVolume({ service, record }: Instance): boolean {
  return (record.image?.volumes.length ?? 0) > 0 && currentVersion(service).app.imageVolumes !== false;
}

/** Whether a move would delete the service's only data in a `VOLUME` of its image. A safe drain moves it only with `--stop-immovable`. */
export function hasOnlyImageData(instance: Instance): boolean {
  const { record, volumes } = instance.service;
  return record.indexes.length === 1 && volumes.size === 0 && hasImageVolume(instance);
}

/** A move would start that work again. */
export function doesOnePieceOfWork(app: App): boolean {
  return app.restartPolicy !== undefined && app.ports.length + app.healthChecks.length + (app.routes?.length ?? 0) === 0;
}

export function writesToHost(service: Service): boolean {
  if (hasHome(service)) return true;
  const { container } = currentVersion(service).app;
  return container?.volumes.some((volume) => "hostPath" in volume && volume.mode === "RW" && volume.hostPath.startsWith("/")) === true;
}

/** Whether the service is healthy, and each index has exactly one instance that serves. The instances of a move count as that one. */
export function isAtRest(state: State, service: Service): boolean {
  const { record, instances, move, history } = service;
  if (isDeploying(service) || isHalted(service) || history.health !== "healthy" || hasUnreplacedOrphans(state, record.id)) return false;
  if (instances.size !== record.indexes.length + (move === undefined ? 0 : 1)) return false;
  const { runVersion } = currentVersion(service);
  const serves = (instance: Instance): boolean => instance.record.runVersion === runVersion && lifecycleOf(instance) === "serving";
  return instances.values().every((instance) => instance === move?.from || instance === move?.to || serves(instance));
}

/** Whether the instance was started for a move that has not succeeded. Its problems are not those of its service. */
export function isArriving({ record }: Instance): boolean {
  return record.movesFrom !== undefined;
}

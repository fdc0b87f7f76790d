/** Derives the facts that the agent reports about the image of a service's instance. */
import { posix } from "node:path";
import type { ImageConfig } from "../../core/interfaces/images.ts";
import { checkTimingOf } from "../../core/model/containers/docker-health.ts";
import { guestInstructionOf } from "../../core/model/volumes/guest-label.ts";
import { FACT_LIMITS, type ImageFacts, jsonLabelOf, type LocalPath } from "../../core/model/images/image-facts.ts";
import { IMAGE_HEALTH_CHECK_LABEL } from "../../core/model/labels.ts";
import { enclosingMount, hasMountAnnotations, isNestedVolume } from "../../core/model/containers/local-mounts.ts";
import { parseDockerParameters } from "../../core/validation/docker/parameters.ts";
import { appliedDockerInfo } from "../../core/validation/ignored-fields.ts";
import { type TaskInfo, Volume_Mode as VolumeMode } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Containers } from "../../core/interfaces/containers.ts";
import { volumeSource } from "../../core/model/containers/container-requests.ts";
import { type HostMount, hostMountsIn, mayHoldData } from "../../core/model/containers/host-mounts.ts";

export type PathExaminer = Pick<Containers, "hostPathKinds">;

/** A container with more anonymous volumes is refused anyway. */
const MAX_DECLARED_VOLUMES = 256;

export function imageFactsOf(task: TaskInfo, config: ImageConfig): ImageFacts {
  return {
    volumes: unmountedVolumes(task, config),
    ports: config.ports?.slice(0, FACT_LIMITS.entries) ?? [],
    healthCheck: healthCheckOf(task, config),
    ...(hasMountAnnotations(task.container?.docker?.parameters) && { leftOutEdits: [] }),
  };
}

/** The mounts of the task whose sources may hold its data. */
export function dataMountsOf({ container }: TaskInfo): HostMount[] {
  if (container === undefined) return [];
  const volumes = container.volumes.map((volume) => ({
    source: volumeSource(volume),
    target: volume.containerPath ?? "",
    isReadOnly: volume.mode === VolumeMode.RO,
  }));
  return hostMountsIn(volumes, appliedDockerInfo(container)?.parameters).filter(mayHoldData);
}

/** Those at a `VOLUME` come first, because the list is cut off. Rejects like `hostPathKinds`. */
export async function localPathsOf(task: TaskInfo, config: ImageConfig, host: PathExaminer, signal: AbortSignal): Promise<LocalPath[] | undefined> {
  const mounts = dataMountsOf(task);
  const kinds =
    mounts.length === 0
      ? undefined
      : await host.hostPathKinds?.(
          mounts.map(({ source }) => source),
          signal,
        );
  if (kinds === undefined) return undefined;
  const declared = (config.volumes ?? []).slice(0, MAX_DECLARED_VOLUMES).map((path) => `${absolute(path)}/`);
  const isAtVolume = (target: string): boolean => declared.some((path) => path.startsWith(target) || target.startsWith(path));
  const atVolumes = new Set(mounts.filter(({ target }) => target.startsWith("/") && isAtVolume(`${absolute(target)}/`)).map(({ source }) => source));
  return [...kinds]
    .filter(([, kind]) => kind === "directory" || kind === "file")
    .map(([path, kind]) => ({ path: path.slice(0, FACT_LIMITS.pathLength), isVolume: kind === "directory" && atVolumes.has(path) }))
    .sort((a, b) => Number(b.isVolume) - Number(a.isVolume))
    .slice(0, FACT_LIMITS.directories);
}

function healthCheckOf(task: TaskInfo, { healthCheck }: ImageConfig): ImageFacts["healthCheck"] {
  const overrides = jsonLabelOf(task, IMAGE_HEALTH_CHECK_LABEL);
  if (overrides === undefined || healthCheck === undefined) return undefined;
  const { command } = healthCheck;
  return JSON.stringify(command).length > FACT_LIMITS.commandLength ? undefined : { command, ...checkTimingOf(overrides, healthCheck) };
}

/** A mount at or above the path of an anonymous volume holds its data, unless the volume is mounted over it. Of nested ones, the outermost counts. */
function unmountedVolumes(task: TaskInfo, config: ImageConfig): string[] {
  const container = task.container!;
  const parsed = parseDockerParameters(appliedDockerInfo(container)?.parameters ?? []);
  const { volumes = [], tmpfs = [], namedVolumes = [], anonymousVolumes = [], nestedVolumes = [] } = parsed.ok ? parsed.value.container : {};
  const targets = [
    ...container.volumes.map(({ containerPath = "" }) => containerPath),
    ...[...volumes, ...tmpfs, ...namedVolumes, ...(guestInstructionOf(task)?.mounts ?? [])].map(({ target }) => target),
  ];
  const covered = new Set(targets.filter((target) => target.startsWith("/")).map(absolute));
  const declared = [...(config.volumes ?? []), ...anonymousVolumes].slice(0, MAX_DECLARED_VOLUMES);
  const unmounted: string[] = [];
  for (const path of declared
    .filter(({ length }) => length <= FACT_LIMITS.pathLength)
    .map(absolute)
    .sort()) {
    const isCovered = enclosingMount(path, covered) !== undefined && !isNestedVolume(path, covered, nestedVolumes);
    if (path === "/" || !path.isWellFormed() || isCovered) continue;
    covered.add(path);
    unmounted.push(path);
  }
  return unmounted.slice(0, FACT_LIMITS.entries);
}

function absolute(path: string): string {
  return posix.resolve("/", path);
}

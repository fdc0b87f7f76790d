/** Derives the facts that the agent reports about the image of a service's instance. */
import { posix } from "node:path";
import type { ImageConfig } from "../../core/interfaces/images.ts";
import { checkTimingOf } from "../../core/model/docker-health.ts";
import { guestInstructionOf } from "../../core/model/guest-label.ts";
import { FACT_LIMITS, type ImageFacts, jsonLabelOf } from "../../core/model/image-facts.ts";
import { IMAGE_HEALTH_CHECK_LABEL } from "../../core/model/labels.ts";
import { parseDockerParameters } from "../../core/validation/docker/parameters.ts";
import { appliedDockerInfo } from "../../core/validation/ignored-fields.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** A container with more anonymous volumes is refused anyway. */
const MAX_DECLARED_VOLUMES = 256;

export function imageFactsOf(task: TaskInfo, config: ImageConfig): ImageFacts {
  return {
    volumes: unmountedVolumes(task, config),
    ports: config.ports?.slice(0, FACT_LIMITS.entries) ?? [],
    healthCheck: healthCheckOf(task, config),
  };
}

function healthCheckOf(task: TaskInfo, { healthCheck }: ImageConfig): ImageFacts["healthCheck"] {
  const overrides = jsonLabelOf(task, IMAGE_HEALTH_CHECK_LABEL);
  if (overrides === undefined || healthCheck === undefined) return undefined;
  const { command } = healthCheck;
  return JSON.stringify(command).length > FACT_LIMITS.commandLength ? undefined : { command, ...checkTimingOf(overrides, healthCheck) };
}

/** An anonymous volume never hides a mount, so a mount at its path or above it holds its data. Of nested ones, the outermost counts. */
function unmountedVolumes(task: TaskInfo, config: ImageConfig): string[] {
  const container = task.container!;
  const parsed = parseDockerParameters(appliedDockerInfo(container)?.parameters ?? []);
  const { volumes = [], tmpfs = [], namedVolumes = [], anonymousVolumes = [] } = parsed.ok ? parsed.value.container : {};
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
    if (path === "/" || !path.isWellFormed() || isCovered(path, covered)) continue;
    covered.add(path);
    unmounted.push(path);
  }
  return unmounted.slice(0, FACT_LIMITS.entries);
}

function isCovered(path: string, covered: ReadonlySet<string>): boolean {
  return path !== "/" && (covered.has(path) || isCovered(posix.dirname(path), covered));
}

function absolute(path: string): string {
  return posix.resolve("/", path);
}

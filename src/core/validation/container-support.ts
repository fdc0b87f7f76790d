/**
 * Finds what a ContainerInfo requests and an agent cannot provide, so that the task is rejected before anything is fetched for it.
 * The agent decides this, not the master: agents of several versions can be in one cluster.
 */
import type { ContainerInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { networkingError } from "./docker/networking.ts";
import { parseDockerParameters } from "./docker/parameters.ts";

export function containerSupportError(container: ContainerInfo): string | undefined {
  const settings = parseDockerParameters(container.docker?.parameters ?? []);
  return settings.ok ? networkingError(container) : settings.error;
}

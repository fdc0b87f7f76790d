/** The agent reports what an instance's image declares, and on which ports an instance without checks listens. */
import type { CheckTiming } from "../../../core/model/docker-health.ts";
import { type ImageFacts, imageFactsIn } from "../../../core/model/image-facts.ts";
import { IMAGE_HEALTH_CHECK_LABEL, labelOf, OPEN_PORTS_LABEL, REQUIRES_VOLUMES_LABEL } from "../../../core/model/labels.ts";
import type { TaskStatus } from "../../../sdk/index.ts";
import type { App, Labels } from "../definitions/app.ts";
import type { Launch } from "./launch.ts";

/** The facts without the command of the health check, which only the agent needs. */
export interface InstanceImage extends Omit<ImageFacts, "healthCheck"> {
  readonly healthCheck?: CheckTiming | undefined;
}

/** Stands for the command of the image's health check. */
export const IMAGE_COMMAND = { value: "HEALTHCHECK" } as const;

export function imageRequestOf({ app, requiresVolumes }: Launch): Labels {
  return {
    ...(usesImageCheck(app) && { [IMAGE_HEALTH_CHECK_LABEL]: JSON.stringify(app.imageHealthCheck) }),
    ...(requiresVolumes === true && { [REQUIRES_VOLUMES_LABEL]: "true" }),
  };
}

/** Any other check of the definition replaces that of the image. */
export function usesImageCheck({ imageHealthCheck, healthChecks, container }: App): boolean {
  const isCompatible = healthChecks.length <= 1 && healthChecks.every(({ protocol }) => protocol === "COMMAND");
  return typeof imageHealthCheck === "object" && container?.docker !== undefined && isCompatible;
}

/** Returns undefined if the status has no facts: the task has no image, or its agent is of release 0.3.0 or older. */
export function instanceImageOf(status: TaskStatus): InstanceImage | undefined {
  const facts = imageFactsIn(status);
  if (facts?.healthCheck === undefined) return facts;
  const { command: _command, ...timing } = facts.healthCheck;
  return { ...facts, healthCheck: timing };
}

/** The definition with the health check that the instance's agent really runs. */
export function withImageCheck(app: App, image: InstanceImage | undefined): App {
  if (image?.healthCheck === undefined) return app;
  return { ...app, healthChecks: [{ protocol: "COMMAND", command: app.healthChecks[0]?.command ?? IMAGE_COMMAND, ...image.healthCheck }] };
}

export function openPortsOf(status: TaskStatus): number[] | undefined {
  return labelOf(status, OPEN_PORTS_LABEL)?.split(",").map(Number);
}

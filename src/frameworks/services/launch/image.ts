/** The agent reports what an instance's image declares, and on which ports an instance without checks listens. */
import type { CheckTiming } from "../../../core/model/containers/docker-health.ts";
import { type ImageFacts, imageFactsIn } from "../../../core/model/images/image-facts.ts";
import { digestIn, IMAGE_PIN_LABEL, type ImagePin } from "../../../core/model/images/image-pins.ts";
import { IMAGE_HEALTH_CHECK_LABEL, labelOf, OPEN_PORTS_LABEL, REQUIRES_VOLUMES_LABEL } from "../../../core/model/labels.ts";
import type { TaskStatus } from "../../../sdk/index.ts";
import type { App, Image, Labels } from "../definitions/app.ts";
import type { Launch } from "./launch.ts";

/** The facts without the command of the health check, which only the agent needs. */
export interface InstanceImage extends Omit<ImageFacts, "healthCheck"> {
  readonly healthCheck?: CheckTiming | undefined;
  /** The agents that had run the image when the instance started, its own first. They are stored for a later term. */
  readonly hosts?: readonly string[] | undefined;
}

/** Stands for the command of the image's health check. */
export const IMAGE_COMMAND = { value: "HEALTHCHECK" } as const;

/** The image as a task names it. An image with a digest cannot change, so a host that has it does not ask the registry. */
export function pinnedImageOf({ container, imageDigest }: App): Image | undefined {
  const docker = container?.docker;
  if (docker === undefined) return undefined;
  const image = imageDigest === undefined ? docker.image : `${docker.image}@${imageDigest}`;
  return digestIn(image) === undefined ? docker : { ...docker, image, forcePullImage: false };
}

export function imageRequestOf({ app, requiresVolumes, imagePeers }: Launch): Labels {
  const digest = digestIn(pinnedImageOf(app)?.image ?? "");
  const pin: ImagePin = { isFromTag: app.imageDigest !== undefined, peers: digest === undefined ? [] : (imagePeers?.(digest) ?? []) };
  return {
    ...((pin.isFromTag || pin.peers.length > 0) && { [IMAGE_PIN_LABEL]: JSON.stringify(pin) }),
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

/** Builds the task of `mesarch service run` from a service's definition. */
import { DISCARD_OUTPUT_ANNOTATION } from "../../../core/model/containers/docker-annotations.ts";
import { labelOf, STARTED_BY_LABEL } from "../../../core/model/labels.ts";
import { HOLDER_GONE_LABEL } from "../../../core/model/volumes/shared-volumes.ts";
import { type TaskInfo, taskStateName, type TaskStatus } from "../../../sdk/index.ts";
import { type App, persistentVolumes, sharedVolumes } from "../definitions/app.ts";
import { isKeptMount } from "../definitions/image-volumes.ts";
import type { Launch } from "./launch.ts";
import { appWithCommand } from "./release-step.ts";
import { taskInfoOf, taskName } from "./task-info.ts";

/** It has either `cmd` or `args`. */
export interface OneOffCommand extends Pick<App, "cmd" | "args" | "tty"> {
  readonly timeLimitSeconds: number;
}

/** `person` is empty on a cluster without authentication. */
export function oneOffAppOf(service: App, command: OneOffCommand, person: string = ""): App {
  const labels = { ...service.labels, ...(person !== "" && { [STARTED_BY_LABEL]: person }) };
  return { ...withOutput(appWithCommand(service, command)), tty: command.tty, labels };
}

/** The caller reads the command's output from its log. */
function withOutput(app: App): App {
  const { container } = app;
  if (container?.docker === undefined) return app;
  const parameters = container.docker.parameters.filter(({ key, value }) => key !== "annotation" || value !== DISCARD_OUTPUT_ANNOTATION);
  return { ...app, container: { ...container, docker: { ...container.docker, parameters } } };
}

/** Whether `oneOffAppOf` leaves out data that the instances keep. */
export function keepsOwnData(service: App): boolean {
  return persistentVolumes(service).length > 0 || sharedVolumes(service).some((volume) => isKeptMount(service, volume));
}

/** Adds the remedy to the message of a command that has ended because its service's instance did. */
export function endMessageOf(status: TaskStatus): string {
  const message = status.message ?? taskStateName(status.state);
  const remedy = "It shared the volumes of an instance that has ended. If that instance keeps crashing, a repeated command takes its place.";
  return labelOf(status, HOLDER_GONE_LABEL) === undefined ? message : `${message}. ${remedy}`;
}

export function oneOffTaskOf(launch: Launch, timeLimitSeconds: number): TaskInfo {
  return {
    ...taskInfoOf(launch, `${launch.app.id} (one-off command)`),
    name: `${taskName(launch.app.id)} (one-off command)`,
    discovery: undefined,
    maxCompletionTime: { nanoseconds: BigInt(timeLimitSeconds) * 1_000_000_000n },
  };
}

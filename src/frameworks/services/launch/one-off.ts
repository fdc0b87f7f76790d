/** Builds the task of `mesarch service run` from a service's definition. */
import { labelOf } from "../../../core/model/labels.ts";
import { HOLDER_GONE_LABEL } from "../../../core/model/volumes/shared-volumes.ts";
import { MesarchError, type TaskInfo, taskStateName, type TaskStatus } from "../../../sdk/index.ts";
import { type App, persistentVolumes, sharedVolumes, type Volume } from "../definitions/app.ts";
import { isKeptMount } from "../definitions/image-volumes.ts";
import type { Launch } from "./launch.ts";
import { appWithCommand } from "./release-step.ts";
import { taskInfoOf, taskName } from "./task-info.ts";

/** It has either `cmd` or `args`. */
export interface OneOffCommand extends Pick<App, "cmd" | "args" | "tty"> {
  readonly timeLimitSeconds: number;
}

export function oneOffAppOf(service: App, command: OneOffCommand): App {
  return { ...appWithCommand(service, command), tty: command.tty };
}

/** Whether `oneOffAppOf` leaves out data that the instances keep. */
export function keepsOwnData(service: App): boolean {
  return persistentVolumes(service).length > 0 || sharedVolumes(service).some((volume) => isKeptMount(service, volume));
}

/** Like `oneOffAppOf`, but the command also mounts the data of the service's instance, as its guest. Throws `refused` if it cannot. */
export function oneOffAppWithVolumes(service: App, command: OneOffCommand): App {
  const app = oneOffAppOf(service, command);
  const names = new Set(persistentVolumes(service).map(({ containerPath }) => containerPath));
  const unmounted = new Set(names);
  const volumes = service.container!.volumes.flatMap((volume): Volume[] => {
    if ("persistent" in volume) return [];
    if (!("hostPath" in volume)) return [volume];
    const { hostPath, ...mount } = volume;
    const name = hostPath.split("/", 1)[0]!;
    if (!names.has(name)) return [volume];
    if (!mount.containerPath.startsWith("/")) return [];
    unmounted.delete(name);
    return [{ ...mount, sharedPath: hostPath }];
  });
  if (service.container!.docker === undefined || unmounted.size > 0) {
    throw volumesRefusal(
      service.id,
      "its instances use them through their sandboxes",
      `Run it in an instance with mesarch service exec ${service.id}.`,
    );
  }
  return { ...app, volumesFrom: service.volumesFrom ?? service.id, container: { ...app.container!, volumes } };
}

/** The image's health check would fail beside `sleep`, and `exec` does not use the image's entry point. */
export const SETUP_REMEDY: string =
  "If the service cannot start without this command, apply it with the entry point sleep infinity and without health checks. In a Compose " +
  "file, that is entrypoint: [sleep, infinity], command: [] and healthcheck: { disable: true }. Run the original entry point and its " +
  "arguments with mesarch service exec, and then apply the original definition.";

/** Adds the remedy to the message of a command that has ended because its service's instance did. */
export function endMessageOf(status: TaskStatus): string {
  const message = status.message ?? taskStateName(status.state);
  return labelOf(status, HOLDER_GONE_LABEL) === undefined ? message : `${message}. It has volumes only while the instance runs. ${SETUP_REMEDY}`;
}

export function volumesRefusal(id: string, reason: string, remedy: string): MesarchError {
  return new MesarchError("refused", `the command cannot get the volumes of ${id}, because ${reason}`, {
    remedy: `${remedy} If the command does not need the volumes, add --no-volumes.`,
  });
}

export function oneOffTaskOf(launch: Launch, timeLimitSeconds: number): TaskInfo {
  return {
    ...taskInfoOf(launch, `${launch.app.id} (one-off command)`),
    name: `${taskName(launch.app.id)} (one-off command)`,
    discovery: undefined,
    maxCompletionTime: { nanoseconds: BigInt(timeLimitSeconds) * 1_000_000_000n },
  };
}

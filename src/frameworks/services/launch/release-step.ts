/** Builds the task of a release step from its service's definition. */
import type { TaskInfo } from "../../../sdk/index.ts";
import { type App, isStep, persistentVolumes, roleOf, type Volume } from "../definitions/app.ts";
import type { Launch } from "./launch.ts";
import { taskInfoOf, taskName } from "./task-info.ts";

const DEFAULT_TIMEOUT_SECONDS = 3_600;

export function stepTimeoutMs({ releaseStep, progressDeadlineSeconds }: App): number {
  return Math.ceil((releaseStep?.timeoutSeconds ?? progressDeadlineSeconds ?? DEFAULT_TIMEOUT_SECONDS) * 1_000);
}

export function stepAppOf(app: App): App {
  return appWithCommand(app, isStep(app) ? app : app.releaseStep!);
}

/** The command runs beside the instances, so it gets neither their fixed ports nor their persistent volumes. */
export function appWithCommand(app: App, { cmd, args }: Pick<App, "cmd" | "args">): App {
  const names = new Set(persistentVolumes(app).map(({ containerPath }) => containerPath));
  const isPersistent = (volume: Volume): boolean => "persistent" in volume || ("hostPath" in volume && names.has(volume.hostPath.split("/")[0]!));
  return {
    ...app,
    cmd,
    args,
    role: roleOf(app),
    container: app.container && { ...app.container, volumes: app.container.volumes.filter((volume) => !isPersistent(volume)) },
    ports: app.ports.map((port) => (port.hostPort === undefined ? port : { ...port, hostPort: 0 })),
    everyHost: undefined,
    healthChecks: [],
    readinessChecks: [],
  };
}

/** The agent enforces the timeout, so it also holds while the host is cut off. */
export function stepTaskOf(launch: Launch): TaskInfo {
  return {
    ...taskInfoOf(launch, `${launch.app.id} (release step)`),
    name: `${taskName(launch.app.id)} (release step)`,
    discovery: undefined,
    maxCompletionTime: { nanoseconds: BigInt(stepTimeoutMs(launch.app)) * 1_000_000n },
  };
}

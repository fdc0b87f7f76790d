/** Builds the task of a release step from its service's definition. */
import type { TaskInfo } from "../../../sdk/index.ts";
import { type App, isStep, persistentVolumes, roleOf, type Volume } from "../definitions/app.ts";
import { isKeptMount } from "../definitions/image-volumes.ts";
import type { Launch } from "./launch.ts";
import { taskInfoOf, taskName } from "./task-info.ts";

const DEFAULT_TIMEOUT_SECONDS = 3_600;

export function stepTimeoutMs({ releaseStep, progressDeadlineSeconds }: App): number {
  return Math.ceil((releaseStep?.timeoutSeconds ?? progressDeadlineSeconds ?? DEFAULT_TIMEOUT_SECONDS) * 1_000);
}

export function stepAppOf(app: App): App {
  return isStep(app) ? besideInstances(app) : appWithCommand(app, app.releaseStep!);
}

export function appWithCommand(service: App, { cmd, args }: Pick<App, "cmd" | "args">): App {
  const app = { ...besideInstances(service), cmd, args };
  const { container } = app;
  if (cmd === undefined || container?.docker === undefined) return app;
  // This parameter would take the place of the shell.
  const parameters = container.docker.parameters.filter(({ key }) => key !== "entrypoint");
  return { ...app, container: { ...container, docker: { ...container.docker, parameters } } };
}

/** The command runs beside the instances, so it gets neither their fixed ports nor their persistent volumes. It does get shared ones. */
function besideInstances(app: App): App {
  const names = new Set(persistentVolumes(app).map(({ containerPath }) => containerPath));
  const isPersistent = (volume: Volume): boolean => "persistent" in volume || ("hostPath" in volume && names.has(volume.hostPath.split("/")[0]!));
  return {
    ...app,
    role: roleOf(app),
    container: app.container && {
      ...app.container,
      volumes: app.container.volumes.filter((volume) => !isPersistent(volume) && !("sharedPath" in volume && isKeptMount(app, volume))),
    },
    ports: app.ports.map((port) => (port.hostPort === undefined ? port : { ...port, hostPort: 0 })),
    everyHost: undefined,
    healthChecks: [],
    readinessChecks: [],
    primaryCheck: undefined,
    imageHealthCheck: undefined,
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

import { TaskState, taskStateName, type TaskStateName } from "../../../../sdk/index.ts";
import { containerPortOf } from "../../launch/launch.ts";
import type { InstancePort, InstanceView } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { appearsUnreachable, isListed } from "../instances/listing.ts";
import { isPrimary } from "../instances/primary.ts";
import { persistenceId } from "../volumes/volume-resources.ts";
import { checkResultsOf } from "../history/check-results.ts";
import { restartsOf } from "../history/history.ts";

export function instanceView(instance: Instance): InstanceView {
  const { record, phase, status, addresses, silence, hold } = instance;
  const { taskId, serviceId, index, version, runVersion, launch, startedAt, stopReason } = record;
  const volume = instance.service.volumes.get(index);
  const checks = checkResultsOf(instance);
  const location = launch ?? volume;
  const reported = status?.state ?? (startedAt === undefined ? TaskState.TASK_STAGING : TaskState.TASK_RUNNING);
  // Proxies use every running task that has no failing health check.
  const taskState = hold !== undefined && reported === TaskState.TASK_RUNNING ? TaskState.TASK_STARTING : reported;
  return {
    ...{ taskId, serviceId, index, version, runVersion, phase, addresses, startedAt, isReady: isListed(instance), stopReason },
    state: launch && stateName(appearsUnreachable(instance) ? TaskState.TASK_UNREACHABLE : taskState),
    message: status?.message ?? "",
    agentId: location?.agentId ?? "",
    host: location?.host ?? "",
    ...(silence && { hostState: silence.state }),
    ...(instance.failedDisk && { isDiskFailed: true }),
    hostAddress: location?.hostAddress,
    ports: portsOf(instance),
    restarts: restartsOf(instance.service, runVersion, index),
    stagedAt: launch?.stagedAt,
    ...(hold && { hold }),
    ...(isPrimary(instance) !== undefined && { isPrimary: isPrimary(instance) }),
    healthy: shownHealthOf(instance),
    ...(checks.length > 0 && { checks }),
    volumes: volume?.disks.map(({ containerPath }, position) => ({ containerPath, persistenceId: persistenceId(volume, position) })) ?? [],
  };
}

export function stateName(state: TaskState): TaskStateName {
  return taskStateName(state) as TaskStateName;
}

/** A held instance is not healthy, whatever its checks report. */
export function shownHealthOf(instance: Instance): boolean | undefined {
  const health = healthOf(instance);
  return health === true && instance.hold !== undefined ? false : health;
}

/** Combines the results of the service's health checks. */
export function healthOf({ app, isHealthy, isCheckPassed, checkFailingSince }: Instance): boolean | undefined {
  if (app.healthChecks.length < 2 || isHealthy === false || isCheckPassed === true) return isHealthy;
  return checkFailingSince === undefined ? undefined : false;
}

function portsOf({ app, record: { launch } }: Instance): InstancePort[] {
  if (launch === undefined) return [];
  const { hostPorts } = launch;
  return app.ports.map(({ name, protocol, servicePort }, index) => {
    return { name, protocol, servicePort, hostPort: hostPorts[index] ?? undefined, containerPort: containerPortOf({ app, hostPorts }, index) };
  });
}

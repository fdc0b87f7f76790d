/** Writes services, instances and deployments as Marathon does. Some clients reject any field that Marathon does not have. */
import type { App } from "../definitions/app.ts";
import { type Json, writeAppWithLegacyFields } from "../definitions/write-app.ts";
import type { Queries } from "../machine/queries.ts";
import type { Action, ChangeResult, DeploymentView, Failure, InstanceView } from "../views.ts";
import type { Visible } from "./access.ts";

const ACTIONS: Readonly<Record<Action, string>> = {
  start: "StartApplication",
  scale: "ScaleApplication",
  restart: "RestartApplication",
  stop: "StopApplication",
};

export function definitionJson(app: App): Json {
  return { ...writeAppWithLegacyFields(app), tty: app.tty || undefined, templates: undefined, startOrder: undefined, minReadySeconds: undefined };
}

/** Returns undefined for a service that is gone or being removed. */
export function appJson(queries: Queries, { id, redact }: Visible, embed: ReadonlySet<string>): Json | undefined {
  const service = queries.service(id);
  if (service === undefined || service.status === "removing") return undefined;
  const { app, version, runVersion, counts, deploymentId, lastFailure } = service;
  const { staged: tasksStaged, running: tasksRunning, healthy: tasksHealthy, unhealthy: tasksUnhealthy } = counts;
  return {
    ...definitionJson(redact(app)),
    version,
    versionInfo: { lastScalingAt: version, lastConfigChangeAt: runVersion },
    ...{ tasksStaged, tasksRunning, tasksHealthy, tasksUnhealthy },
    deployments: deploymentId === undefined ? [] : [{ id: deploymentId }],
    ...(embed.has("tasks") && { tasks: tasksJson(queries, id) }),
    ...((embed.has("lastTaskFailure") || embed.has("failures")) && lastFailure && { lastTaskFailure: failureJson(id, lastFailure) }),
  };
}

export function tasksJson(queries: Queries, id: string): Json[] {
  return launchedInstances(queries, id).map(taskJson);
}

export function launchedInstances(queries: Queries, id: string): InstanceView[] {
  return queries.instances(id).filter(({ phase }) => phase !== "waiting" && phase !== "ended");
}

/** Proxies send traffic to a running task unless a health check says otherwise, so an instance that has left discovery is shown as being killed. */
export function taskJson(instance: InstanceView): Json {
  const { taskId, serviceId, agentId, host, version, healthy, volumes } = instance;
  const isLeaving = instance.stopReason !== undefined && instance.phase === "running";
  return {
    id: taskId,
    appId: serviceId,
    slaveId: agentId,
    host,
    state: isLeaving ? "TASK_KILLING" : instance.state,
    ipAddresses: ipAddressesJson(instance),
    ports: hostPorts(instance),
    servicePorts: instance.ports.map(({ servicePort }) => servicePort),
    stagedAt: time(instance.stagedAt),
    startedAt: time(instance.startedAt),
    version,
    healthCheckResults:
      healthy === undefined ? [] : [{ alive: healthy && instance.isReady, consecutiveFailures: healthy ? 0 : 1, instanceId: taskId }],
    localVolumes: volumes.map(({ containerPath, persistenceId }) => ({ runSpecId: serviceId, containerPath, persistenceId })),
  };
}

export function hostPorts({ ports }: InstanceView): number[] {
  return ports.flatMap(({ hostPort }) => hostPort ?? []);
}

export function ipAddressesJson({ addresses }: InstanceView): Json[] {
  return addresses.map((ipAddress) => ({ ipAddress, protocol: ipAddress.includes(":") ? "IPv6" : "IPv4" }));
}

/** All services of a deployment are shown as one step, because each proceeds as soon as its own dependencies are ready. */
export function deploymentJson({ id, version, services }: DeploymentView): Json {
  const actionOf = ({ id: app, action }: DeploymentView["services"][number]): Json => ({ action: ACTIONS[action], app });
  return {
    id,
    version,
    affectedApps: services.map((service) => service.id),
    affectedPods: [],
    steps: [{ actions: services.map(actionOf) }],
    currentActions: services.filter(({ isDone }) => !isDone).map((service) => ({ ...actionOf(service), readinessCheckResults: [] })),
    currentStep: 1,
    totalSteps: 1,
  };
}

/** The result of a dry run has steps instead of a deployment. */
export function resultJson({ deploymentId, version, changes }: ChangeResult): Json {
  if (deploymentId !== undefined) return { version, deploymentId };
  return {
    steps: [
      { actions: changes.flatMap(({ id, action }) => (action === "none" || action === "update" ? [] : [{ action: ACTIONS[action], app: id }])) },
    ],
  };
}

export function time(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : new Date(ms).toISOString();
}

function failureJson(appId: string, { taskId, state, message, agentId, host, version, at }: Failure): Json {
  return { appId, taskId, state, message, slaveId: agentId, host, version, timestamp: time(at) };
}

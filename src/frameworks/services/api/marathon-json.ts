/** Writes services, instances and deployments as Marathon does. Some clients reject any field that Marathon does not have. */
import type { App } from "../definitions/app.ts";
import { maskWithout } from "../definitions/fields.ts";
import { type Json, writeAppWithLegacyFields } from "../definitions/write-app.ts";
import type { Queries } from "../machine/views/queries.ts";
import type { Action, ChangeResult, DeploymentView, Failure, InstanceView } from "../views.ts";
import type { Visible } from "./access.ts";

const ACTIONS: Readonly<Record<Action, string>> = {
  start: "StartApplication",
  scale: "ScaleApplication",
  restart: "RestartApplication",
  stop: "StopApplication",
};

const NO_EXTENSIONS = maskWithout("inMarathon");

export function definitionJson(app: App): Json {
  return { ...writeAppWithLegacyFields(app), tty: app.tty || undefined, ...NO_EXTENSIONS };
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
    ...(embed.has("readiness") && { readinessCheckResults: readinessJson(queries, id, deploymentId !== undefined) }),
    ...((embed.has("lastTaskFailure") || embed.has("failures")) && lastFailure && { lastTaskFailure: failureJson(id, lastFailure) }),
  };
}

export function tasksJson(queries: Queries, id: string): Json[] {
  return launchedInstances(queries, id).map((instance) => taskJson(queries, instance));
}

/**
 * During a deployment every task has a result, because Traefik guesses from a task's age if it has none. Marathon has no results
 * at other times, so only the tasks that are not ready are listed then.
 */
function readinessJson(queries: Queries, id: string, isDeploying: boolean): Json[] {
  const name = queries.definition(id)?.app.readinessChecks[0]?.name;
  if (name === undefined) return [];
  return launchedInstances(queries, id).flatMap(({ taskId, isReady }) => (isDeploying || !isReady ? [{ name, taskId, ready: isReady }] : []));
}

export function launchedInstances(queries: Queries, id: string): InstanceView[] {
  return queries.instances(id).filter(({ phase }) => phase !== "waiting" && phase !== "ended");
}

/** Proxies send traffic to a running task unless a health check says otherwise, so an instance that has left discovery is shown as being killed. */
export function taskJson(queries: Queries, instance: InstanceView): Json {
  const { taskId, serviceId, agentId, host, version, volumes } = instance;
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
    healthCheckResults: healthJson(queries, instance),
    localVolumes: volumes.map(({ containerPath, persistenceId }) => ({ runSpecId: serviceId, containerPath, persistenceId })),
  };
}

/**
 * Every running task of an app with health checks has a result. Without one, some proxies use a task before its first check, and
 * others drop the old tasks when an update adds a check.
 */
function healthJson(queries: Queries, { serviceId, taskId, phase, healthy, isReady }: InstanceView): Json[] {
  const isExpected = phase === "running" && (queries.definition(serviceId)?.app.healthChecks.length ?? 0) > 0;
  return healthy !== undefined || isExpected ? [{ alive: isReady, consecutiveFailures: healthy === false ? 1 : 0, instanceId: taskId }] : [];
}

export function hostPorts({ ports }: InstanceView): number[] {
  return ports.flatMap(({ hostPort }) => hostPort ?? []);
}

export function ipAddressesJson({ addresses }: InstanceView): Json[] {
  return addresses.map((ipAddress) => ({ ipAddress, protocol: ipAddress.includes(":") ? "IPv6" : "IPv4" }));
}

/** All services of a deployment are shown as one step, because each proceeds as soon as its own dependencies are ready. */
export function stepsJson({ services }: DeploymentView): Json[] {
  return [{ actions: services.map(actionOf) }];
}

function actionOf({ id: app, action }: DeploymentView["services"][number]): Json {
  return { action: ACTIONS[action], app };
}

export function deploymentJson(queries: Queries, deployment: DeploymentView): Json {
  const { id, version, services } = deployment;
  return {
    id,
    version,
    affectedApps: services.map((service) => service.id),
    affectedPods: [],
    steps: stepsJson(deployment),
    currentActions: services
      .filter(({ isDone }) => !isDone)
      .map((service) => ({ ...actionOf(service), readinessCheckResults: readinessJson(queries, service.id, true) })),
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

/** Maps a service's checks to the two that an agent runs for a task: `health_check` and `check`. */
import { CheckInfo_Type, HealthCheck_Type, NetworkInfo_Protocol, type TaskInfo, type TaskStatus } from "../../../sdk/index.ts";
import type { App, HealthCheck, PrimaryCheck } from "../definitions/app.ts";
import { needsHealthCheckSlot } from "../definitions/read-checks.ts";
import { containerPortOf, type Launch } from "./launch.ts";

/** The largest value of `consecutive_failures`. */
const NEVER = 2 ** 32 - 1;

/** `primary` becomes the task's `health_check`, and `secondary` its `check`. The agent only reports results: the framework restarts instances. */
export function healthChecksOf({ healthChecks: [first, second] }: App): { primary?: HealthCheck; secondary?: HealthCheck } {
  return second !== undefined && needsHealthCheckSlot(second) ? { primary: second, secondary: first } : { primary: first, secondary: second };
}

export function checksOf(launch: Launch): Pick<TaskInfo, "healthCheck" | "check"> {
  const { primary, secondary } = healthChecksOf(launch.app);
  const { primaryCheck } = launch.app;
  const check = primaryCheck ? { ...primaryCheck, delaySeconds: Math.min(primaryCheck.intervalSeconds, 5) } : secondary;
  return {
    healthCheck: primary && healthCheckInfo(launch, primary),
    check: check ? secondaryCheckInfo(launch, check) : readinessCheckInfo(launch),
  };
}

/** Whether the result of a task's `check` is a success. A check that could not connect has an empty result. */
export function isCheckPassed(app: Pick<App, "readinessChecks">, { command, http, tcp }: NonNullable<TaskStatus["checkStatus"]>): boolean {
  const code = http?.statusCode ?? 0;
  const [readiness] = app.readinessChecks;
  if (readiness !== undefined) return readiness.httpStatusCodesForReady.includes(code);
  return command?.exitCode === 0 || tcp?.succeeded === true || (code >= 200 && code < 400);
}

function healthCheckInfo(launch: Launch, check: HealthCheck): TaskInfo["healthCheck"] {
  const { delaySeconds, intervalSeconds, timeoutSeconds, gracePeriodSeconds } = check;
  const timing = { delaySeconds, intervalSeconds, timeoutSeconds, gracePeriodSeconds, consecutiveFailures: NEVER };
  if (check.command !== undefined) return { ...timing, type: HealthCheck_Type.COMMAND, command: commandOf(check.command) };
  const target = { port: portOf(launch, check), protocol: check.ipProtocol === "IPv6" ? NetworkInfo_Protocol.IPv6 : undefined };
  if (check.path === undefined) return { ...timing, type: HealthCheck_Type.TCP, tcp: target };
  const scheme = check.protocol.endsWith("HTTPS") ? "https" : "http";
  return { ...timing, type: HealthCheck_Type.HTTP, http: { ...target, scheme, path: check.path, statuses: [] } };
}

function secondaryCheckInfo(launch: Launch, check: PrimaryCheck & Pick<HealthCheck, "delaySeconds">): TaskInfo["check"] {
  const timing = { delaySeconds: check.delaySeconds, intervalSeconds: check.intervalSeconds, timeoutSeconds: check.timeoutSeconds };
  if (check.command !== undefined) return { ...timing, type: CheckInfo_Type.COMMAND, command: { command: commandOf(check.command) } };
  const port = portOf(launch, check);
  if (check.path === undefined) return { ...timing, type: CheckInfo_Type.TCP, tcp: { port } };
  return { ...timing, type: CheckInfo_Type.HTTP, http: { port, path: check.path } };
}

function readinessCheckInfo(launch: Launch): TaskInfo["check"] {
  const [check] = launch.app.readinessChecks;
  if (check === undefined) return undefined;
  const { intervalSeconds, timeoutSeconds, path, portName } = check;
  const port = containerPortOf(
    launch,
    launch.app.ports.findIndex(({ name }) => name === portName),
  );
  return { type: CheckInfo_Type.HTTP, http: { port, path }, delaySeconds: Math.min(intervalSeconds, 5), intervalSeconds, timeoutSeconds };
}

function portOf(launch: Launch, { port, portIndex }: Pick<HealthCheck, "port" | "portIndex">): number {
  return port ?? containerPortOf(launch, portIndex!);
}

function commandOf({ value, shell, arguments: argv = [] }: NonNullable<HealthCheck["command"]>): NonNullable<TaskInfo["command"]> {
  return { shell: shell ?? true, value, arguments: [...argv], uris: [] };
}

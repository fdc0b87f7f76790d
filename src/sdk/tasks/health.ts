/** Plain options for a task's health check. */
import { HealthCheck, HealthCheck_Type as Type } from "../../wire/gen/mesos/v1/mesos.ts";
import { numberOf, objectOf } from "../arguments.ts";
import { type CommandLine, commandLine } from "./command-line.ts";

/** With `port` alone, a TCP connection must succeed. With `path`, the HTTP status must be 200 to 399. A `command` must exit with 0. */
export interface HealthCheckOptions {
  /** The port to check, on the task's host. */
  readonly port?: number;
  /** Begins with "/". */
  readonly path?: string;
  /** Whether `path` is requested over HTTPS. The certificate is not verified. */
  readonly tls?: boolean;
  /** A command that runs alongside the task. It is used instead of `port`. */
  readonly command?: CommandLine;
  /** From the task's start to the first check, in milliseconds. Default: 15,000. */
  readonly delayMs?: number;
  /** The time between two checks. Default: 10,000. */
  readonly intervalMs?: number;
  /** A check that takes longer than this fails. Default: 20,000. */
  readonly timeoutMs?: number;
  /** Failures are ignored for this long after the task starts, unless it has already been healthy. Default: 10,000. */
  readonly graceMs?: number;
  /** The task is killed after this many consecutive failures, or never if it is Infinity. Default: 3. */
  readonly failures?: number;
}

/** The largest value of `consecutiveFailures`, a uint32. */
const NEVER = 2 ** 32 - 1;

export function healthCheckOf(options: HealthCheckOptions): HealthCheck {
  const { delayMs, intervalMs, timeoutMs, graceMs, failures } = objectOf("healthCheck", options);
  return HealthCheck.fromPartial({
    ...probeOf(options),
    delaySeconds: secondsOf("delayMs", delayMs),
    intervalSeconds: secondsOf("intervalMs", intervalMs),
    timeoutSeconds: secondsOf("timeoutMs", timeoutMs),
    gracePeriodSeconds: secondsOf("graceMs", graceMs),
    consecutiveFailures: failures === undefined ? undefined : Math.min(Math.ceil(numberOf("failures", failures)), NEVER),
  } as object);
}

function probeOf({ port, path, tls = false, command }: HealthCheckOptions): object {
  if (command !== undefined) return { type: Type.COMMAND, command: commandLine(command) };
  const number = numberOf("port", port!);
  if (path === undefined) return { type: Type.TCP, tcp: { port: number } };
  return { type: Type.HTTP, http: { port: number, path, scheme: tls ? "https" : "http" } };
}

function secondsOf(name: string, ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : numberOf(name, ms) / 1000;
}

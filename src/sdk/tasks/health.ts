/** How a task is seen to be healthy, in plain values. */
import { HealthCheck, HealthCheck_Type as Type } from "../../wire/gen/mesos/v1/mesos.ts";
import { numberOf, objectOf } from "../arguments.ts";
import { type CommandLine, commandLine } from "./command-line.ts";

/** A task is healthy that accepts connections at `port`, with `path` answers there with a status of 200 to 399, or lets `command` exit with 0. */
export interface HealthCheckOptions {
  /** On the task's host. */
  readonly port?: number;
  /** Begins with "/". */
  readonly path?: string;
  /** Whether `path` is asked for over HTTPS; any certificate will do. */
  readonly tls?: boolean;
  /** Run beside the task; then there is no port. */
  readonly command?: CommandLine;
  /** From the task's start to the first check, in milliseconds. Default: 15,000. */
  readonly delayMs?: number;
  /** Between two. Default: 10,000. */
  readonly intervalMs?: number;
  /** What takes longer has failed. Default: 20,000. */
  readonly timeoutMs?: number;
  /** From the task's start on failures do not count for so long, unless it was healthy before. Default: 10,000. */
  readonly graceMs?: number;
  /** After so many in a row it is killed. Default: 3. Infinity: never. */
  readonly failures?: number;
}

/** The largest number that a check can say. */
const NEVER = 2 ** 32 - 1;

export function healthCheckOf(options: HealthCheckOptions): HealthCheck {
  const { delayMs, intervalMs, timeoutMs, graceMs, failures } = objectOf("healthCheck", options);
  return HealthCheck.fromPartial({
    ...wayOf(options),
    delaySeconds: secondsOf("delayMs", delayMs),
    intervalSeconds: secondsOf("intervalMs", intervalMs),
    timeoutSeconds: secondsOf("timeoutMs", timeoutMs),
    gracePeriodSeconds: secondsOf("graceMs", graceMs),
    consecutiveFailures: failures === undefined ? undefined : Math.min(Math.ceil(numberOf("failures", failures)), NEVER),
  } as object);
}

function wayOf({ port, path, tls = false, command }: HealthCheckOptions): object {
  if (command !== undefined) return { type: Type.COMMAND, command: commandLine(command) };
  const number = numberOf("port", port!);
  if (path === undefined) return { type: Type.TCP, tcp: { port: number } };
  return { type: Type.HTTP, http: { port: number, path, scheme: tls ? "https" : "http" } };
}

function secondsOf(name: string, ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : numberOf(name, ms) / 1000;
}

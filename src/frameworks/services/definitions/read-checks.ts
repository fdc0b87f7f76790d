/** Reads health, readiness and primary checks. The agent runs them, and it runs two checks for a task. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, HEALTH_PROTOCOLS, type HealthCheck, type Port, type PrimaryCheck, type ReadinessCheck } from "./app.ts";
import { limits } from "./limits.ts";
import { PORT_RANGE, SECONDS } from "./read-values.ts";

const POSITIVE_SECONDS = { ...SECONDS, min: 0.1 } as const;
const MAX_LISTED = 16;

export function readChecks(fields: Fields, ports: readonly Port[]): Pick<App, "healthChecks" | "readinessChecks" | "primaryCheck"> {
  const health = fields.get("healthChecks")?.list(MAX_LISTED) ?? [];
  const readiness = fields.get("readinessChecks")?.list(MAX_LISTED) ?? [];
  const excess = readiness[1] ?? [...readiness, ...health][2];
  excess?.refuse("a service can have two health checks, or one health check and one readiness check", "Combine checks in one COMMAND check.");
  const healthChecks = health.map((check) => check.object((each) => readHealthCheck(each, ports)));
  if (healthChecks.length === 2 && healthChecks.every(needsHealthCheckSlot)) {
    health[1]!.refuse("only one health check can use HTTPS or IPv6", "Use a COMMAND check for the other.");
  }
  const primary = fields.get("primaryCheck");
  if (readiness.length > 0 || health.length > 1) {
    const remedy = "Keep one health check. With maxConsecutiveFailures: 0 it decides readiness, and restarts nothing.";
    primary?.refuse("cannot be combined with a readiness check or a second health check", remedy);
  }
  return {
    healthChecks,
    readinessChecks: readiness.map((check) => check.object((each) => readReadinessCheck(each, ports))),
    primaryCheck: primary?.object((each) => readPrimaryCheck(each, ports)),
  };
}

/** A task's `check` supports neither HTTPS nor IPv6; its `health_check` does. */
export function needsHealthCheckSlot({ protocol, ipProtocol }: HealthCheck): boolean {
  return protocol.endsWith("HTTPS") || ipProtocol === "IPv6";
}

function readHealthCheck(fields: Fields, ports: readonly Port[]): HealthCheck {
  const protocol = fields.nonEmpty("protocol")?.oneOf(HEALTH_PROTOCOLS) ?? (fields.nonEmpty("command") ? "COMMAND" : "HTTP");
  const gracePeriodSeconds = fields.get("gracePeriodSeconds")?.number(SECONDS) ?? 300;
  const intervalSeconds = fields.get("intervalSeconds")?.number(POSITIVE_SECONDS) ?? 60;
  // Marathon's own checks begin within 5 s, and those of Mesos after 15 s. Within the grace period an earlier check does no harm.
  const isMesosCheck = protocol === "COMMAND" || protocol.startsWith("MESOS_");
  const defaultDelay = isMesosCheck && gracePeriodSeconds < 15 ? 15 : Math.min(intervalSeconds, 5);
  const timing = {
    delaySeconds: fields.get("delaySeconds")?.number(SECONDS) ?? defaultDelay,
    gracePeriodSeconds,
    intervalSeconds,
    timeoutSeconds: fields.get("timeoutSeconds")?.number(POSITIVE_SECONDS) ?? 20,
    maxConsecutiveFailures: fields.get("maxConsecutiveFailures")?.integer({ max: 1_000_000 }) ?? 3,
  };
  // Exports have these fields for every protocol. The agent's HTTP client always waits for the final status.
  fields.ignore("ignoreHttp1xx", "path", "portIndex", "portName", "port", "ipProtocol");
  if (protocol === "COMMAND") return { protocol, command: readCommand(fields.require("command")), ...timing };
  fields.nonEmpty("command")?.refuse(`a check with the protocol ${protocol} runs no command`, "Set protocol to COMMAND, or remove the command.");
  return {
    protocol,
    path: protocol.endsWith("TCP") ? undefined : readPath(fields),
    ...readTarget(fields, ports),
    ipProtocol: fields.nonEmpty("ipProtocol")?.oneOf(["IPv4", "IPv6"]),
    ...timing,
  };
}

function readPrimaryCheck(fields: Fields, ports: readonly Port[]): PrimaryCheck {
  const [command, path] = [fields.nonEmpty("command"), fields.nonEmpty("path")];
  const remedy = "Give a path that only the primary answers with 200, or a command that succeeds only there.";
  if (!command && !path) fields.self.refuse("has neither path nor command", remedy);
  if (command) path?.refuse("cannot be combined with command", remedy);
  return {
    ...(command ? { command: readCommand(command) } : { path: readPath(fields), ...readTarget(fields, ports) }),
    intervalSeconds: fields.get("intervalSeconds")?.number(POSITIVE_SECONDS) ?? 2,
    timeoutSeconds: fields.get("timeoutSeconds")?.number(POSITIVE_SECONDS) ?? 10,
  };
}

function readCommand(field: Field): HealthCheck["command"] {
  if (field.node.kind !== "object") return { value: field.string(limits.definitionBytes) };
  const [value, shell, argv] = field.object((fields) => [fields.require("value"), fields.get("shell"), fields.get("arguments")] as const);
  const command = { value: value.string(limits.definitionBytes) };
  if (shell?.boolean() !== false) argv?.reportMistake("has no effect without shell: false", "Add that, or append the arguments to value.");
  else if (argv?.isEmpty === true) argv.refuse("is missing or empty", "Add it.");
  else if (argv === undefined) shell.reportMistake("has no effect without arguments", "Add them, beginning with the program's name.");
  else return { ...command, shell: false, arguments: argv.list(limits.entries).map((argument) => argument.string(limits.definitionBytes)) };
  return command;
}

function readPath(fields: Fields): string {
  const path = fields.nonEmpty("path")?.string() ?? "/";
  return path.startsWith("/") ? path : `/${path}`;
}

function readTarget(fields: Fields, ports: readonly Port[]): Pick<HealthCheck, "port" | "portIndex"> {
  const [port, name, index] = [fields.get("port"), fields.nonEmpty("portName"), fields.get("portIndex")];
  if (port && (name ?? index)) port.refuse("cannot be combined with portIndex or portName", "Keep one of them.");
  if (port) return { port: port.integer({ ...PORT_RANGE, min: 1 }) };
  const portIndex = name ? indexOfPort(name, name.string(), ports) : (index?.integer({ max: limits.ports }) ?? 0);
  if (name && index && index.integer({ max: limits.ports }) !== portIndex) index.refuse("contradicts portName", "Keep one of them.");
  if (portIndex < ports.length) return { portIndex };
  const remedy = "Add the port to portDefinitions or to the port mappings, or give its number in port.";
  return (index ?? fields.self).refuse(`checks the port with index ${portIndex}, but the service has ${ports.length} ports`, remedy);
}

function indexOfPort(field: Field, name: string, ports: readonly Port[]): number {
  const index = ports.findIndex((port) => port.name === name);
  return index >= 0 ? index : field.refuse(`the service has no port named ${JSON.stringify(name)}`, "Set portName to the name of one of its ports.");
}

function readReadinessCheck(fields: Fields, ports: readonly Port[]): ReadinessCheck {
  const name = fields.nonEmpty("portName");
  const portName = name?.string() ?? "http-api";
  indexOfPort(name ?? fields.self, portName, ports);
  fields.ignore("preserveLastResponse");
  const codes = fields.nonEmpty("httpStatusCodesForReady")?.list(100);
  return {
    name: fields.nonEmpty("name")?.string(255) ?? "readinessCheck",
    protocol: fields.nonEmpty("protocol")?.oneOf(["HTTP"]) ?? "HTTP",
    path: readPath(fields),
    portName,
    intervalSeconds: fields.get("intervalSeconds")?.number(POSITIVE_SECONDS) ?? 30,
    timeoutSeconds: fields.get("timeoutSeconds")?.number(POSITIVE_SECONDS) ?? 10,
    httpStatusCodesForReady: codes?.map((code) => code.integer({ min: 100, max: 599 })) ?? [200],
  };
}

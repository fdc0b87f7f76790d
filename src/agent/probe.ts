/** What a task's check, or health check, has to do on this host. */
import { hasNetworks, reachedAt } from "../core/agent/networks.ts";
import type { Output } from "../core/agent/output.ts";
import { type CheckKind, runIdOf } from "../core/agent/state.ts";
import { hostPort } from "../model/host-port.ts";
import { valueOf } from "../model/secrets.ts";
import type { Probe } from "../ports/checks.ts";
import {
  CheckInfo_Type as Type,
  type HealthCheck,
  type HealthCheck_HTTPCheckInfo,
  type NetworkInfo,
  NetworkInfo_Protocol as Protocol,
  type TaskInfo,
} from "../wire/gen/mesos/v1/mesos.ts";
import { commandOf, runSpecOf } from "./run-spec.ts";

interface Described extends Pick<HealthCheck, "command" | "tcp"> {
  readonly type?: number | undefined;
  readonly http?: Partial<HealthCheck_HTTPCheckInfo> | undefined;
}

/**
 * HTTP and TCP checks connect to the loopback address, from inside the task's `networks` if it has any: its own, or those of the
 * run `groupRunId`. A command runs as its task does, with variables of its own besides.
 */
export function probeOf(
  { which, task }: Extract<Output, { kind: "check" }>,
  sandbox: string,
  agentId: string,
  networks?: readonly NetworkInfo[],
  hostIp = "127.0.0.1",
  groupRunId?: string,
): Probe {
  const { type, command, http, tcp } = describedBy(task.task!, which);
  // The types of both have the same numbers, and a health check may leave out its own.
  const isOfCommand = command !== undefined && type !== Type.TCP && type !== Type.HTTP;
  if (!isOfCommand) {
    const { protocol = Protocol.IPv4 } = (type === Type.TCP ? tcp : http) ?? {};
    const host = protocol === Protocol.IPv6 ? "::1" : "127.0.0.1";
    const inside = networks && {
      network: { runId: hasNetworks(task) ? runIdOf(task) : (groupRunId ?? runIdOf(task)), addresses: addressesIn(networks) },
    };
    if (type === Type.TCP) return { kind: "tcp", host, port: tcp?.port ?? 0, ...inside };
    const { scheme = "http", port = 0, path = "" } = http ?? {};
    return { kind: "http", url: `${scheme}://${hostPort(host, port)}${path}`, ...inside };
  }
  const { runId, user, grant, environment } = runSpecOf(task, sandbox, agentId, undefined, { MESOS_CONTAINER_IP: reachedAt(networks, hostIp) });
  const own = command.environment?.variables.map((variable) => [variable.name, valueOf(variable)]) ?? [];
  const inner = { runId, name: which, sandbox, command: commandOf(command), environment: { ...environment, ...Object.fromEntries(own) } };
  return { kind: "command", command: { ...inner, ...(user !== undefined && { user }), ...(grant && { grant }) } };
}

/** A check has less than a health check, and its command one level deeper. */
function describedBy({ check, healthCheck }: TaskInfo, which: CheckKind): Described {
  return which === "health" ? healthCheck! : { ...check, command: check?.command?.command };
}

/** A network without a name is the task's own loopback interface. */
function addressesIn(networks: readonly NetworkInfo[]): string[] {
  return networks.filter(({ name }) => name !== undefined).flatMap(({ ipAddresses }) => ipAddresses.flatMap(({ ipAddress }) => ipAddress ?? []));
}

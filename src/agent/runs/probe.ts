/** Translates a task's check or health check into a probe that runs on this host. */
import { hasNetworks, runAddress } from "../../core/agent/networks.ts";
import type { Output } from "../../core/agent/output.ts";
import { type CheckKind, runIdOf } from "../../core/agent/state.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import { allocatedPortsOf } from "../../core/model/network/private-ports.ts";
import { valueOf } from "../../core/model/access/secrets.ts";
import type { Probe, ProbedTenant } from "../../core/interfaces/checks.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import {
  CheckInfo_Type as Type,
  type HealthCheck,
  type HealthCheck_HTTPCheckInfo,
  type NetworkInfo,
  NetworkInfo_Protocol as Protocol,
  type TaskInfo,
} from "../../wire/gen/mesos/v1/mesos.ts";
import { commandOf, runSpecOf, tenantOf } from "./run-spec.ts";

interface CheckDefinition extends Pick<HealthCheck, "command" | "tcp"> {
  readonly type?: number | undefined;
  readonly http?: Partial<HealthCheck_HTTPCheckInfo> | undefined;
}

/**
 * HTTP and TCP checks connect to the loopback address, from inside the task's `networks` if it has any: its own, or those of the
 * run `groupRunId`. A command runs with the task's user and environment, plus its own variables.
 */
export function probeOf(
  { which, task }: Extract<Output, { kind: "check" }>,
  sandbox: string,
  agentId: string,
  networks?: readonly NetworkInfo[],
  hostIp = "127.0.0.1",
  groupRunId?: string,
  agentVariables: Readonly<Record<string, string>> = {},
): Probe {
  const { type, command, http, tcp } = definitionOf(task.task!, which);
  // CheckInfo and HealthCheck number their types identically, and a health check may omit its type.
  const isCommand = command !== undefined && type !== Type.TCP && type !== Type.HTTP;
  if (!isCommand) {
    const { protocol = Protocol.IPv4, port = 0 } = (type === Type.TCP ? tcp : http) ?? {};
    const host = protocol === Protocol.IPv6 ? "::1" : "127.0.0.1";
    const from =
      networks === undefined
        ? task.grant && { tenant: probedTenant(task, port) }
        : { network: { runId: networkRunIdOf(task, groupRunId), addresses: addressesIn(networks) } };
    if (type === Type.TCP) return { kind: "tcp", host, port, ...from };
    const { scheme = "http", path = "" } = http ?? {};
    return { kind: "http", url: `${scheme}://${hostPort(host, port)}${path}`, ...from };
  }
  const { runId, user, grant, environment } = runSpecOf(task, sandbox, agentId, undefined, {
    ...agentVariables,
    MESOS_CONTAINER_IP: runAddress(networks, hostIp),
  });
  const checkVariables = command.environment?.variables.map((variable) => [variable.name, valueOf(variable)]) ?? [];
  const inner = { runId, name: which, sandbox, command: commandOf(command), environment: { ...environment, ...Object.fromEntries(checkVariables) } };
  return { kind: "command", command: { ...inner, ...(user !== undefined && { user }), ...(grant && { grant }) } };
}

/** Returns the run that has joined the networks of a task: its own, or that of its group. */
export function networkRunIdOf(task: TaskAccepted, groupRunId: string | undefined): string {
  return hasNetworks(task) ? runIdOf(task) : (groupRunId ?? runIdOf(task));
}

function probedTenant(task: TaskAccepted, port: number): ProbedTenant {
  const isOwn = allocatedPortsOf([task.task!]).some(({ begin, end }) => begin <= port && port <= end);
  return { identity: tenantOf(task), ...(isOwn && { ownPort: port }) };
}

/** Converts both kinds to one shape. CheckInfo has fewer fields than HealthCheck, and nests its command one level deeper. */
function definitionOf({ check, healthCheck }: TaskInfo, which: CheckKind): CheckDefinition {
  return which === "health" ? healthCheck! : { ...check, command: check?.command?.command };
}

/** A network without a name is the task's own loopback interface. */
function addressesIn(networks: readonly NetworkInfo[]): string[] {
  return networks.filter(({ name }) => name !== undefined).flatMap(({ ipAddresses }) => ipAddresses.flatMap(({ ipAddress }) => ipAddress ?? []));
}

/** Decides whether an agent's host is lost. */
import type { AgentView } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { FailedDisk, ImpairedHost, LostHost } from "../../../wire/gen/mesarch/v1/overview.ts";
import { command, type Condition, type Known } from "./problem.ts";

/** `suspect`: its agent is disconnected, so it may soon be lost. `planned`: it is drained, or down for maintenance. */
export type HostState = "lost" | "suspect" | "planned";

export interface HostFacts extends Pick<AgentView, "confirmed" | "silence" | "drainState" | "machineState"> {
  readonly isUnreachable: boolean;
}

/** The subject of a condition that only counts hosts. */
export const OTHER_HOSTS = "other hosts";
const MAX_NAME_LENGTH = 128;

/** Agents choose their own names. */
export function hostName(hostname: string): string {
  return hostname.slice(0, MAX_NAME_LENGTH);
}

/** Undefined in normal operation. */
export function hostStateOf({ confirmed, silence, drainState, machineState, isUnreachable }: HostFacts): HostState | undefined {
  if (drainState === "drained" || machineState === "down") return "planned";
  if (silence !== undefined || isUnreachable) return "lost";
  if (drainState === "draining") return "planned";
  return confirmed ? undefined : "suspect";
}

/** It does not suggest `agent gone`, which gives up the host's volumes. */
export function lostHostCondition({ name, isSilent, diskFailure, hasExpiredCertificate }: Known<LostHost>): Condition {
  const lost = { subject: name, title: `Host ${name} is lost` };
  const volumes = "Its volumes wait for it, except those of services with onHostLoss: recover.";
  if (hasExpiredCertificate === true) {
    return {
      code: "agent_expired",
      ...lost,
      cause: `the agent on ${name} is refused, because its certificate has expired`,
      remedy: `Check the leader's clock. Then create a token, and repeat mesarch join with it on ${name}. The agent keeps its id and its volumes.`,
      commands: [command("token create agent")],
    };
  }
  if (diskFailure !== undefined) {
    return {
      code: "host_disk_failed",
      subject: name,
      title: `A disk of host ${name} has failed`,
      cause: `${name} counts as lost, because ${diskFailure}`,
      remedy: `Read the kernel's log on ${name}. The host returns by itself when the disk works again. ${volumes} docs/recover/failed-disks.md has the steps.`,
    };
  }
  return {
    code: "host_lost",
    ...lost,
    cause: isSilent ? `neither ${name} nor its agent answers` : `the agent on ${name} is unreachable`,
    remedy: `Check its power, its network and its agent. ${volumes} Read docs/recover/losing-a-host.md before you give it up.`,
  };
}

export function nameClashCondition({ name, addresses }: { readonly name: string; readonly addresses: readonly string[] }): Condition {
  return {
    code: "host_name_shared",
    subject: `host name ${name}`,
    title: `Several machines are named ${name}`,
    cause: `the machines at ${addresses.join(", ")} have the same host name ${name}. They count as one host, so nothing is spread or copied between them`,
    remedy:
      "Keep the name on one of them, which is the master's if it has one. On each other one, repeat mesarch join with another --name, or restart the agent with another --hostname.",
  };
}

export function volumeDiskCondition({ host = "", directory, failure }: FailedDisk): Condition {
  return {
    code: "disk_failed",
    subject: `${host}:${directory}`,
    title: `A disk of host ${host} has failed`,
    cause: `the disk of ${directory} on ${host} ${failure}`,
    remedy:
      `Read the kernel's log on ${host}. Only the volumes on that disk are affected, and it is offered again when it works. ` +
      "docs/recover/failed-disks.md has the steps.",
    occurrence: "failed",
  };
}

/** Returns the cause if the agent answers, but is lost because of the disk of its work directory. */
export function workDiskFailureOf({ record, silence, fault }: AgentView): string | undefined {
  return silence === "diskFailed" || record?.standing?.$case === "unreachableAt" ? fault : undefined;
}

export function impairedHostCondition({ name, cause }: Known<ImpairedHost>): Condition {
  return {
    code: "host_impaired",
    subject: name,
    title: `Host ${name} takes no new tasks`,
    cause: `${name} gets no new tasks, because ${cause}`,
    remedy: `Its tasks keep running, and it gets new ones when the cause has ended. If that lasts, read the agent's log on ${name}.`,
  };
}

export function failingRuntimeCondition({ name, cause }: Known<ImpairedHost>): Condition {
  return {
    code: "containers_failing",
    subject: name,
    occurrence: "containers",
    title: `Containers fail on host ${name}`,
    cause: `not even an empty container starts on ${name}: ${cause}`,
    remedy: `Repair runc or the kernel's settings on ${name}. Until a test passes there, it is the last choice for containers. It still gets plain commands.`,
  };
}

/** For the hosts that the leader only counts. */
export function otherHostsCondition(count: number): Condition {
  const cause = `agents that are silent or unreachable, and are not named here: ${count}`;
  return { ...lostHostCondition({ name: OTHER_HOSTS, isSilent: false }), title: "Hosts are lost", cause, commands: [command("agent list")] };
}

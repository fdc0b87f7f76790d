/** Describes each operator command for the history of changes (31.1). A description is made before the command runs. */
import { Offer_Operation_Type as OperationType } from "../../../wire/gen/mesos/v1/mesos.ts";
import { readGrant } from "../../model/access/caller.ts";
import { type ChangeDescription, describeCredential } from "../../model/change-history.ts";
import { decodeReport, storedReportLimits } from "../../model/stored-drill-report.ts";
import type { Tables } from "../../registry/tables.ts";
import type { Command } from "./command-table.ts";
import type { CommandName, RequestOf } from "./command.ts";
import { describeTask } from "./task-description.ts";

export interface CommandDescription extends ChangeDescription {
  /** Set if the command writes again when it is repeated. An equal and recent entry from after this time makes it a repetition. */
  readonly repeatsAfterMs?: number;
}

type Describe<N extends CommandName> = (args: Extract<Command, { name: N }>["args"], tables: Tables) => CommandDescription | undefined;

const operationActions: ReadonlyMap<number | undefined, string> = new Map([
  [OperationType.RESERVE, "host.reserve"],
  [OperationType.UNRESERVE, "host.unreserve"],
  [OperationType.CREATE, "host.create-volume"],
  [OperationType.DESTROY, "host.destroy-volume"],
]);

/** A command that is not listed does not compile. Those without a description are the daemons' own, or are reported where they run. */
const descriptions: { readonly [N in CommandName]: Describe<N> | undefined } = {
  markAgentGone: ({ agentId }, tables) => onHost("host.gone", tables, agentId),
  forgetDuplicates: ({ agentId }, tables) => onHost("host.forget-duplicates", tables, agentId),
  setAgentActive: ({ agentId, active }, tables) => onHost(active ? "host.activate" : "host.deactivate", tables, agentId),
  drainAgent: ({ agentId }, tables) => onHost("host.drain", tables, agentId),
  drainAgentSafely: ({ agentId }, tables) => onHost("host.drain", tables, agentId),
  cancelDrain: ({ agentId }, tables) => onHost("host.cancel-drain", tables, agentId),
  updateMaintenanceSchedule: ({ schedule, remove }) =>
    onMachines("maintenance.schedule", [...(schedule?.windows.flatMap(({ machineIds }) => machineIds) ?? []), ...remove]),
  setMachinesDown: ({ request }) => onMachines(request.down ? "host.down" : "host.up", request.machines),
  acceptMaintenance: () => ({ action: "maintenance.accept", subject: "cluster" }),
  applyOperation: ({ agentId, info }, tables) => onHost(operationActions.get(info.type) ?? "host.resize-volume", tables, agentId),
  killTask: ({ id }, tables) => ({ action: "task.kill", ...describeTask(tables, id) }),
  teardownFramework({ frameworkId }, { frameworks }) {
    const { info, principal } = frameworks.get(frameworkId) ?? {};
    return { action: "framework.remove", subject: info?.name || frameworkId, owner: principal ?? "" };
  },
  deleteStore({ storeId }, { stores }) {
    const { name = storeId, principal = "" } = stores.get(storeId) ?? {};
    return { action: "store.delete", subject: name, owner: principal };
  },
  setWeight: ({ weights }) => ({ action: "role.weight", subject: weights.map(({ role }) => role).join(", ") }),
  updateQuota: ({ quotas }) => ({ action: "role.quota", subject: quotas.map(({ role }) => role).join(", ") }),
  setRolePriority: ({ role }) => ({ action: "role.priority", subject: role }),
  setNetwork: ({ settings }) => ({ action: settings === undefined ? "network.disable" : "network.configure", subject: "cluster" }),
  setHostAccess: () => ({ action: "network.access", subject: "cluster" }),
  setPublicPorts: ({ framework }) => ({ action: "network.public-ports", subject: framework }),
  stepDown: (_args, { head }) => ({ action: "leader.step-down", subject: head?.master ?? "" }),
  storeDrillReport({ json }) {
    const report = json.length > storedReportLimits.bytes ? undefined : decodeReport(json);
    return report && { action: "drill.report", subject: report.kind, version: report.id };
  },
  revoke: describeRevocation,
  setAuthorities({ authorities, before }) {
    if (authorities?.tokenGeneration !== before?.tokenGeneration) return { action: "credential.revoke-tokens", subject: "cluster" };
    return { action: (authorities?.issuers.length ?? 0) > 1 ? "authority.replace" : "authority.forget", subject: "cluster" };
  },
  convertRegistry: undefined,
  crashLeader: undefined,
  hangLeader: undefined,
  endSession: undefined,
  recallRevocations: undefined,
  recordChange: undefined,
  recordIssued: undefined,
  recordOwner: undefined,
  reportClusterHosts: undefined,
};

export function describeCommand({ name, args }: Command, tables: Tables): CommandDescription | undefined {
  return (descriptions[name] as ((args: object, tables: Tables) => CommandDescription | undefined) | undefined)?.(args, tables);
}

function onHost(action: string, { agents }: Tables, agentId: string): ChangeDescription {
  return { action, subject: agents.get(agentId)?.info?.hostname ?? agentId };
}

function onMachines(
  action: string,
  machines: readonly { readonly hostname?: string | undefined; readonly ip?: string | undefined }[],
): ChangeDescription {
  return { action, subject: machines.map(({ hostname, ip }) => hostname || ip).join(", ") || "cluster" };
}

/** Revoking a person or a principal again is a new change if it has received a credential in between. */
function describeRevocation({ target, keepCertificates }: RequestOf<"revoke">, { meta }: Tables): CommandDescription | undefined {
  if (target === undefined) return undefined;
  const { $case, value } = target;
  const issued = meta?.issued?.entries ?? [];
  if ($case === "tokenId" || $case === "identityId") {
    const subject = describeCredential(readGrant(issued.find(({ id }) => id === value)?.grant ?? ""), value);
    return { action: "credential.revoke", ...subject, fields: keepCertificates ? ["keepCertificates"] : [], repeatsAfterMs: 0 };
  }
  const isPrincipal = $case === "principal";
  const held = issued.filter(({ grant }) => grant.includes(encodeURIComponent(value.toWellFormed())));
  return {
    action: isPrincipal ? "credential.revoke-team" : "credential.revoke-person",
    subject: value,
    owner: isPrincipal ? value : "",
    repeatsAfterMs: Math.max(0, ...held.map(({ issuedMs }) => issuedMs)),
  };
}

/** Authorizes operator commands. The target of a command is looked up in the tables. */
import { type ActionTarget, denial } from "../../authorization/policy.ts";
import type { Action } from "../../authorization/rules.ts";
import { findKey, findTask } from "../../registry/lookup.ts";
import type { Tables } from "../../registry/tables.ts";
import type { Asker, OperatorCall } from "../../views/queries.ts";
import { frameworkTarget } from "../../views/view-filter.ts";
import { type Call as MesosCall, Call_Type as MesosType } from "../../../wire/gen/mesos/v1/master/master.ts";
import { type CredentialCall, credentialCallDenial, isCredentialCall } from "./credentials.ts";

type RequiredPermission = readonly [Action, ActionTarget?];

type Command = OperatorCall["$case"];
type ValueOf<C extends Command> = Extract<OperatorCall, { readonly $case: C }>["value"];

const NO_PERMISSION = "no permission is defined for this command";

const viewCluster = (): RequiredPermission => ["viewCluster"];

/** A command without an entry does not compile. */
const permissions: {
  readonly [C in Exclude<Command, "setAuthorities" | CredentialCall["$case"]>]: (tables: Tables, value: ValueOf<C>) => RequiredPermission;
} = {
  getStatus: viewCluster,
  listMasters: viewCluster,
  listAgents: viewCluster,
  listFrameworks: viewCluster,
  listTasks: viewCluster,
  getTask: viewCluster,
  getLeaderHistory: viewCluster,
  dumpRegistry: () => ["dumpRegistry"],
  killTask: (tables, { id }) => {
    const found = findTask(tables, id);
    return ["killTask", found.kind === "found" ? frameworkTarget(tables, found.record.frameworkId) : {}];
  },
  teardownFramework: (tables, { frameworkId }) => ["teardownFramework", frameworkTarget(tables, findKey(tables.frameworks, frameworkId))],
  explainOffers: (tables, { frameworkId }) => ["viewFramework", frameworkTarget(tables, findKey(tables.frameworks, frameworkId))],
  markAgentGone: () => ["markAgentGone"],
  setAgentActive: (_, { active }) => [active ? "reactivateAgent" : "deactivateAgent"],
  setWeight: (_, { role }) => ["updateWeight", { roles: [role] }],
  stepDown: () => ["stepDown"],
  crashLeader: () => ["drill"],
  hangLeader: () => ["drill"],
};

type MesosCommand = Extract<keyof typeof MesosType, "TEARDOWN" | "MARK_AGENT_GONE" | "DEACTIVATE_AGENT" | "REACTIVATE_AGENT" | "UPDATE_WEIGHTS">;

/** The Mesos calls that the leader executes. Any other call is denied here. */
const mesosPermissions: { readonly [C in MesosCommand as (typeof MesosType)[C]]: (tables: Tables, call: MesosCall) => RequiredPermission } = {
  [MesosType.TEARDOWN]: (tables, { teardown }) => ["teardownFramework", frameworkTarget(tables, teardown?.frameworkId?.value)],
  [MesosType.MARK_AGENT_GONE]: () => ["markAgentGone"],
  [MesosType.DEACTIVATE_AGENT]: () => ["deactivateAgent"],
  [MesosType.REACTIVATE_AGENT]: () => ["reactivateAgent"],
  [MesosType.UPDATE_WEIGHTS]: (_, { updateWeights }) => [
    "updateWeight",
    { roles: (updateWeights?.weightInfos ?? []).map(({ role = "" }) => role.trim()) },
  ],
};

export function commandDenial(tables: Tables, call: OperatorCall, { policy, caller }: Asker): string | undefined {
  // This applies even without authentication, because a certificate authority stays trusted once it is stored.
  if (call.$case === "setAuthorities") return caller.kind === "itself" ? undefined : "only masters write the authority of the cluster";
  if (isCredentialCall(call)) return credentialCallDenial(policy, caller, call);
  if (!Object.hasOwn(permissions, call.$case)) return NO_PERMISSION;
  return denial(policy, caller, ...permissions[call.$case](tables, call.value as never));
}

export function mesosCommandDenial(tables: Tables, call: MesosCall, { policy, caller }: Asker): string | undefined {
  const permission = mesosPermissions[call.type as keyof typeof mesosPermissions] as
    | ((tables: Tables, call: MesosCall) => RequiredPermission)
    | undefined;
  return permission === undefined ? NO_PERMISSION : denial(policy, caller, ...permission(tables, call));
}

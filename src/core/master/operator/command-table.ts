/** The table of operator commands, and the translation of both APIs into it. */
import type { Call as MesosCall } from "../../../wire/gen/mesos/v1/master/master.ts";
import { denial } from "../../authorization/policy.ts";
import type { Tables } from "../../registry/tables.ts";
import type { Asker, OperatorCall } from "../../views/queries.ts";
import type { CommandEntry, CommandName, Rejection } from "./command.ts";
import * as agents from "./commands/agents.ts";
import * as credentials from "./commands/credentials.ts";
import * as drain from "./commands/drain.ts";
import * as drills from "./commands/drills.ts";
import * as frameworks from "./commands/frameworks.ts";
import * as history from "./commands/history.ts";
import * as hostAccess from "./commands/host-access.ts";
import * as leader from "./commands/leader.ts";
import * as operations from "./commands/operations.ts";
import * as owners from "./commands/owners.ts";
import * as registry from "./commands/registry.ts";
import * as sessions from "./commands/sessions.ts";
import * as stores from "./commands/stores.ts";
import * as maintenance from "./commands/maintenance.ts";
import * as quota from "./commands/quota.ts";
import * as weights from "./commands/weights.ts";
import * as network from "./commands/network.ts";
import * as priorities from "./commands/priorities.ts";

/** Each module exports its entries under the names of their gRPC calls. */
const entries = {
  ...agents,
  ...credentials,
  ...drain,
  ...drills,
  ...frameworks,
  ...history,
  ...hostAccess,
  ...leader,
  ...maintenance,
  ...network,
  ...operations,
  ...owners,
  ...priorities,
  ...registry,
  ...sessions,
  ...stores,
  ...quota,
  ...weights,
};

type ArgsOf<N extends CommandName> = Parameters<(typeof entries)[N]["run"]>[2];

export type Command = { readonly [N in CommandName]: { readonly name: N; readonly args: ArgsOf<N> } }[CommandName];

/** A command without an entry, or an entry without permissions, does not compile. */
const table: { readonly [N in CommandName]: CommandEntry<N, ArgsOf<N>> } = entries;

const NO_PERMISSION = "no permission is defined for this command";

const namesByMesosType: ReadonlyMap<number | undefined, CommandName> = new Map(
  Object.entries(table).flatMap(([name, { fromMesos = {} }]) => Object.keys(fromMesos).map((type) => [Number(type), name as CommandName] as const)),
);

export function entryOf(name: CommandName): CommandEntry<CommandName, object> {
  return table[name] as CommandEntry<CommandName, object>;
}

/** Returns undefined if the call is not a command. */
export function fromGrpc({ $case, value }: OperatorCall, tables: Tables): Command | Rejection | undefined {
  if (!Object.hasOwn(table, $case)) return undefined;
  const name = $case as CommandName;
  return commandOf(name, entryOf(name).fromGrpc(value, tables));
}

/** Returns undefined if the call is not a command. */
export function fromMesos(call: MesosCall, tables: Tables): Command | Rejection | undefined {
  const name = namesByMesosType.get(call.type);
  return name === undefined ? undefined : commandOf(name, entryOf(name).fromMesos![call.type!]!(call, tables));
}

function commandOf(name: CommandName, args: object): Command | Rejection {
  return "refused" in args ? (args as Rejection) : ({ name, args } as Command);
}

/** Returns the reason if the caller lacks one of the command's permissions. */
export function commandDenial(tables: Tables, { name, args }: Command, { policy, caller }: Asker): string | undefined {
  const { permissions, needsAuthentication } = entryOf(name);
  if ("leaderOnly" in permissions) return caller.kind === "itself" ? undefined : permissions.leaderOnly;
  const subject = needsAuthentication ? { ...caller, kind: caller.kind ?? "anybody" } : caller;
  const required = permissions(args, tables, caller);
  for (const permission of required) {
    const denied = denial(policy, subject, ...permission);
    if (denied !== undefined) return denied;
  }
  return required.length === 0 ? NO_PERMISSION : undefined;
}

import { userInfo } from "node:os";
import { MesarchError } from "../../../util/base/errors.ts";
import { scaled } from "../../../util/async/timeout.ts";
import { userEnvironment } from "../../../util/programs/environment.ts";
import { ProgramError, type ProgramResult, runProgram } from "../../../util/programs/run-program.ts";
import type { Login, UserIds } from "../../../core/model/access/run-user.ts";
import { isTenantUser } from "../../../core/model/access/tenant-user.ts";
import type { RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import { SharedWork } from "../../util/shared-work.ts";
import { createTenantAccount, hostAccountName } from "./tenant-account.ts";

/** A user of this host other than the agent's own. */
export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home?: string | undefined;
}

/** The user database may be on an unresponsive server, and a slow lookup delays other starts. */
const LOOKUP_MS = scaled(10_000);
/** LOGIN_NAME_MAX of Linux. */
const MAX_NAME_LENGTH = 256;
/** The exit status of getent(1) for an unknown key. */
const NOT_FOUND = 2;
/** The kernel's overflow gid, which owns no files. */
const NO_GROUP = 65_534;

const lookups = new SharedWork<Account>();
const creations = new SharedWork<void>();

/**
 * Returns undefined if `user` is the agent's own user. Rejects with `invalid` for an unknown user, `refused` if the agent cannot switch
 * to it (see HostTools), `unavailable` if the lookup fails, or a system error.
 */
export async function findAccount(user: string | undefined, mayChange: boolean, lookupMs = LOOKUP_MS): Promise<Account | undefined> {
  if (user === undefined || user === ownName()) return undefined;
  // An agent that cannot switch users only needs to know whether this user is its own.
  const account = await lookUp(user, lookupMs).catch((error: unknown) => {
    if (mayChange) throw error;
  });
  if (account?.uid === process.getuid?.()) return undefined;
  if (mayChange) return account!;
  if (process.getuid?.() === 0) {
    throw new MesarchError("refused", `this agent cannot run tasks as ${user}, because it cannot change users`, {
      remedy:
        "Install util-linux (setpriv) on its host, or give its container the capabilities that Docker grants by default. Then restart the agent.",
    });
  }
  throw new MesarchError("refused", `only an agent that runs as root can run tasks as ${user}`, {
    remedy: `This agent can only run tasks that specify user ${ownName()} or no user.`,
  });
}

/** Like `findAccount`, for a run. Rejects with `refused` if the run is restricted and its user has uid 0, under whatever name (6.10). */
export async function findRunAccount(
  { user, grant }: { readonly user?: string | undefined; readonly grant?: RunGrant | undefined },
  mayChange: boolean,
): Promise<Account | undefined> {
  const find = (): Promise<Account | undefined> => findAccount(user, mayChange);
  const isAuthorized = user !== undefined && (grant?.users.includes(user) ?? true);
  const account = await (isAuthorized ? findOrCreate(user, find) : find());
  if (grant !== undefined) refuseRoot(user ?? "", account?.uid ?? process.getuid?.());
  return account;
}

/** Creates a missing account if it is a tenant's (`--separate-users`). The run must be authorized for `user`. */
async function findOrCreate<T>(user: string, find: () => Promise<T>): Promise<T> {
  try {
    return await find();
  } catch (error) {
    if (!isTenantUser(user) || (error as MesarchError).code !== "invalid") throw error;
  }
  await creations.join(user, () => createTenantAccount(user), new AbortController().signal);
  // The first attempt may share a lookup that began before the account existed.
  return find().catch(find);
}

export function refuseRoot(user: string, uid: number | undefined): void {
  if (uid !== 0) return;
  throw new MesarchError("refused", `user ${JSON.stringify(user)} resolves to uid 0, and this framework may not run tasks as root`, {
    remedy: "Set command.user to one of the framework's users.",
  });
}

/** Looks up an authorized user with its groups. A number without an account is a uid in no group. Rejects as `findAccount` does. */
export async function findHostUser(user: string): Promise<Account & UserIds> {
  const account = await findOrCreate(user, () => lookUp(user, LOOKUP_MS)).catch((error: unknown) => {
    if (!isId(user) || (error as MesarchError).code !== "invalid") throw error;
  });
  if (account === undefined) return { name: user, uid: Number(user), gid: NO_GROUP, groups: [NO_GROUP] };
  const { stdout } = await runLookup("id", ["-G", "--", account.name]);
  return { ...account, groups: stdout.trim().split(" ").map(Number) };
}

/** Rejects with `invalid` for a name that this host does not have. */
export async function findGroupId(group: string): Promise<number> {
  if (isId(group)) return Number(group);
  const { stdout } = await runLookup("getent", ["group", "--", group]).catch((cause: unknown) => {
    throw new MesarchError("invalid", `this host has no group ${JSON.stringify(group)}`, { cause });
  });
  return Number(stdout.split(":")[2]);
}

function isId(text: string): boolean {
  return /^\d{1,10}$/.test(text) && Number(text) < 2 ** 31;
}

/** Returns the agent's user name, or its uid if it has no name, as in many containers. */
export function ownName(): string {
  return ownLogin().name;
}

export function ownLogin(): Login {
  try {
    const { username, homedir } = userInfo();
    return { name: username, home: homedir };
  } catch {
    return { name: String(process.getuid?.()) };
  }
}

/** Tasks that start together share one lookup, because each costs a fork of the agent. No result is cached. */
function lookUp(user: string, lookupMs: number): Promise<Account> {
  return lookups.join(`${lookupMs} ${user}`, () => queryUserDatabase(hostAccountName(user), lookupMs), new AbortController().signal);
}

async function queryUserDatabase(user: string, lookupMs: number): Promise<Account> {
  if (user.includes("\0") || user.length > MAX_NAME_LENGTH) throw new MesarchError("invalid", "the name of the user is not valid");
  try {
    const { stdout } = await runLookup("getent", ["passwd", "--", user], lookupMs);
    const [name = "", , uid, gid, , home] = stdout.split(":");
    return { name, uid: Number(uid), gid: Number(gid), home };
  } catch (cause) {
    // getent could not be started.
    if (!(cause instanceof ProgramError)) throw cause;
    const quoted = JSON.stringify(user);
    if (cause.failure === NOT_FOUND) throw new MesarchError("invalid", `this host has no user ${quoted}`, { cause });
    const why = cause.failure === "timeout" ? `no answer within ${lookupMs} ms` : `getent failed (${cause.failure})`;
    throw new MesarchError("unavailable", `user ${quoted} cannot be looked up: ${why}`, { cause });
  }
}

/** Some sources of the user database, such as nss_wrapper, are configured through the environment. */
function runLookup(program: string, args: readonly string[], timeoutMs = LOOKUP_MS): Promise<ProgramResult> {
  return runProgram(program, args, { timeoutMs, env: userEnvironment() });
}

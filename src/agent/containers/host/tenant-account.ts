/** Creates the accounts of the users that `--separate-users` assigns to principals. */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { isTenantUser } from "../../../core/model/access/tenant-user.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import { failureReason, type ProgramError, runProgram } from "../../../util/programs/run-program.ts";

/** The limit of useradd(8). */
const MAX_NAME_LENGTH = 32;
/** Above the ranges of subordinate ids and of systemd's containers, and below 2^31. */
export const TENANT_IDS = { first: 0x7000_0000, count: 0x0ff0_0000 } as const;
/** Directly above those. The processes that connect for tenants have these (25.7), and no account does. */
export const HELPER_IDS = { first: TENANT_IDS.first + TENANT_IDS.count, count: 512 } as const;
/** useradd(8) waits up to 15 s for the lock of the user database. */
const TIMEOUT_MS = 30_000;
/** Exit statuses of useradd(8). */
const ID_IN_USE = 4;
const NAME_IN_USE = 9;

/** Concurrent changes would compete for that lock. */
const changes = new KeyedQueue();

/** Returns the name in the host's user database. It differs only for a tenant's user whose name is too long. */
export function hostAccountName(user: string): string {
  return isTenantUser(user) && user.length > MAX_NAME_LENGTH ? `mesarch-h-${digest(user)}`.slice(0, MAX_NAME_LENGTH) : user;
}

/** Creates a locked account with a group of its own, unless it exists. Rejects with `refused`. */
export async function createTenantAccount(user: string): Promise<void> {
  const name = hostAccountName(user);
  const created = changes.run("accounts", () => addAccount(name));
  await created.catch((cause: unknown) => {
    throw new MesarchError("refused", `the account ${name} cannot be created: ${printable(failureReason(cause))}`, {
      remedy: "Install useradd (package passwd or shadow-utils) on this host, or create the account yourself.",
      cause,
    });
  });
}

async function addAccount(name: string): Promise<void> {
  const run = (program: string, ...args: string[]): Promise<unknown> =>
    runProgram(program, ["--system", ...args, "--", name], { env: { PATH: searchPath() }, timeoutMs: TIMEOUT_MS });
  const addUser = (...args: string[]): Promise<unknown> =>
    run("useradd", ...args, "--gid", name, "--no-log-init", "--no-create-home", "--home-dir", "/nonexistent", "--shell", "/usr/sbin/nologin").catch(
      (error: Partial<ProgramError>) => {
        if (error.failure !== NAME_IN_USE) throw error;
      },
    );
  const id = await preferredId(name);
  // With --force, an existing group is kept, and an id that is in use is replaced by a free one.
  await run("groupadd", "--force", ...(id === undefined ? [] : ["--gid", id]));
  await addUser(...(id === undefined ? [] : ["--uid", id])).catch((error: Partial<ProgramError>) => {
    if (error.failure !== ID_IN_USE) throw error;
    return addUser();
  });
}

/** The same id on every host keeps tenants apart on shared file systems, too. Returns undefined in a user namespace, which has few ids. */
async function preferredId(name: string): Promise<string | undefined> {
  if (!(await hasAllIds())) return undefined;
  return String(TENANT_IDS.first + (Number.parseInt(digest(name).slice(0, 12), 16) % TENANT_IDS.count));
}

/** False in a user namespace. */
export async function hasAllIds(): Promise<boolean> {
  const map = await readFile("/proc/self/uid_map", "utf8").catch(() => undefined);
  return map === undefined || map.includes(String(2 ** 32 - 1));
}

function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

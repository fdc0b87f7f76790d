import { execFile } from "node:child_process";
import { userInfo } from "node:os";
import { promisify } from "node:util";
import { MesarchError } from "../../base/errors.ts";

/** A user of this host other than ours. */
export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

/** Users may lie on a server that does not answer, and starts wait for one another. */
const LOOKUP_MS = 10_000;
/** Exit status of getent(1) for what it does not find. */
const NOT_FOUND = 2;

/**
 * Undefined if `user` is who we are. Rejects with `invalid` for an unknown user, `refused` if we may not change to it (see
 * HostTools), `unavailable` if that cannot be known now, or a system error.
 */
export async function findAccount(user: string | undefined, mayChange: boolean, lookupMs = LOOKUP_MS): Promise<Account | undefined> {
  if (user === undefined || user === ownName()) return undefined;
  // Who may not change to another has only to know whether this is one.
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

/** What we are called: by number if we have no name, as in many containers. */
export function ownName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.());
  }
}

async function lookUp(user: string, lookupMs: number): Promise<Account> {
  const options = { timeout: lookupMs, killSignal: "SIGKILL" } as const;
  try {
    const { stdout } = await promisify(execFile)("getent", ["passwd", "--", user], options);
    const [name = "", , uid, gid] = stdout.split(":");
    return { name, uid: Number(uid), gid: Number(gid) };
  } catch (cause) {
    const { code, killed } = cause as { code?: unknown; killed?: boolean };
    const quoted = JSON.stringify(user);
    if (code === NOT_FOUND) throw new MesarchError("invalid", `this host has no user ${quoted}`, { cause });
    // It did not even run.
    if (typeof code === "string") throw cause;
    const why = killed === true ? `no answer within ${lookupMs} ms` : `getent failed (${String(code)})`;
    throw new MesarchError("unavailable", `user ${quoted} cannot be looked up: ${why}`, { cause });
  }
}

/** Writes a host's files with their owners and modes. */
import { randomBytes } from "node:crypto";
import { constants, existsSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { syncDirectory } from "../../util/files/replace-file.ts";
import { type HostDaemon, USERS } from "./layout.ts";
import { runHostCommand } from "./programs.ts";

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** `owner` may write the file. With `reader`, it belongs to root and to that daemon's group. */
export interface Access {
  readonly mode: number;
  readonly owner?: HostDaemon;
  readonly reader?: HostDaemon;
}

export class HostFiles {
  /** False below a `--root` directory: all daemons then run as the calling user. */
  readonly #hasAccounts: boolean;
  readonly #accounts = new Map<HostDaemon, Account>();

  constructor(hasAccounts: boolean) {
    this.#hasAccounts = hasAccounts;
  }

  /** Creates the daemon's user if it is missing. Returns undefined if the daemon runs as the calling user. */
  async account(daemon: HostDaemon): Promise<Account | undefined> {
    const user = USERS[daemon];
    if (!this.#hasAccounts || user === "root") return undefined;
    if (!this.#accounts.has(daemon)) {
      await runHostCommand("id", ["-u", user]).catch(() =>
        runHostCommand("useradd", [
          "--system",
          "--user-group",
          "--no-create-home",
          "--home-dir",
          "/nonexistent",
          "--shell",
          "/usr/sbin/nologin",
          user,
        ]),
      );
      const [uid, gid] = await Promise.all(["-u", "-g"].map((flag) => runHostCommand("id", [flag, user])));
      this.#accounts.set(daemon, { uid: Number(uid), gid: Number(gid) });
    }
    return this.#accounts.get(daemon);
  }

  async directory(path: string, access: Access): Promise<void> {
    const ids = await this.#ids(access);
    await orExplain(path, async () => {
      await makeDirectory(dirname(path), 0o755);
      await makeDirectory(path, access.mode);
      await setAccess(path, access.mode, ids);
    });
  }

  /** Replaces the file atomically. If its content is already right, only its owner and mode are set. */
  async write(path: string, text: string, access: Access): Promise<void> {
    const ids = await this.#ids(access);
    const isCurrent = (await readText(path)) === text;
    // The directory may belong to a daemon, so the name is unpredictable and no symbolic link is followed.
    const temporary = `${path}.${randomBytes(8).toString("hex")}`;
    await orExplain(path, async () => {
      if (isCurrent) return setAccess(path, access.mode, ids, constants.O_NOFOLLOW);
      await makeDirectory(dirname(path), 0o755);
      await using file = await open(temporary, "wx", 0o600);
      await file.writeFile(text);
      if (ids !== undefined) await file.chown(ids.uid, ids.gid);
      await file.chmod(access.mode);
      await file.sync();
      await rename(temporary, path);
      await syncDirectory(dirname(path));
    }).finally(() => rm(temporary, { force: true }).catch(() => {}));
  }

  async #ids({ owner, reader }: Access): Promise<Account | undefined> {
    const daemon = owner ?? reader;
    const account = daemon && (await this.account(daemon));
    return account && { uid: owner === undefined ? 0 : account.uid, gid: account.gid };
  }
}

async function setAccess(path: string, mode: number, ids: Account | undefined, flags = 0): Promise<void> {
  await using file = await open(path, constants.O_RDONLY | flags);
  if (ids !== undefined) await file.chown(ids.uid, ids.gid);
  await file.chmod(mode);
}

/** Returns undefined if the file does not exist. */
export async function readText(path: string): Promise<string | undefined> {
  return readBounded(path).then(String, (error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw new MesarchError("invalid", `${path} cannot be read: ${fileTrouble(error)}`);
  });
}

/** Renames a file or directory instead of deleting it. Returns the new path, or undefined if there was nothing. */
export async function setAside(path: string): Promise<string | undefined> {
  if (!existsSync(path)) return undefined;
  const target = `${path}.before-${timestamp()}`;
  await orExplain(path, () => rename(path, target));
  return target;
}

/** For file names. */
export function timestamp(): string {
  return new Date().toISOString().replaceAll(/[-:.]/g, "");
}

async function orExplain(path: string, write: () => Promise<void>): Promise<void> {
  await write().catch((error: unknown) => {
    throw new MesarchError("invalid", `${path} cannot be written: ${fileTrouble(error)}`);
  });
}

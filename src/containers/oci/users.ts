/** Users as an image names them, which the host need not know. */
import { constants } from "node:fs";
import { lstat, open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { MesarchError } from "../../base/errors.ts";
import { findAccount, findHostUser } from "../host/account.ts";
import type { ContainerUser } from "./configuration.ts";

const ROOT: ContainerUser = { uid: 0, gid: 0, groups: [] };
/** No list of users is larger; images are anybody's. */
const MAX_BYTES = 1024 * 1024;
/** As in Docker. */
const MAX_ID = 2 ** 31 - 1;

/**
 * `user` as `name`, `uid`, `name:group` or `uid:gid`, of which either part may be empty; without one: root. `layers`: directories
 * with the files of an image, the topmost first; undefined: on this host. Rejects with `invalid` for one that is not there.
 */
export async function findContainerUser(user: string | undefined, layers: readonly string[] | undefined): Promise<ContainerUser> {
  if (layers === undefined) return onHost(user);
  if (user === undefined || user === "") return ROOT;
  const [named, group = ""] = user.split(":");
  const name = named || "0";
  const [passwd, groups] = await Promise.all([entries(layers, "etc/passwd"), entries(layers, "etc/group")]);
  const account = passwd.find(([called, , uid]) => called === name || uid === name);
  const uid = account === undefined ? numberOf(name) : Number(account[2]);
  if (uid === undefined) throw new MesarchError("invalid", `the image has no user ${JSON.stringify(name)}`);
  const gid = group === "" ? Number(account?.[3] ?? 0) : Number(groups.find(([called]) => called === group)?.[2] ?? numberOf(group));
  if (group !== "" && Number.isNaN(gid)) throw new MesarchError("invalid", `the image has no group ${JSON.stringify(group)}`);
  if (!isId(uid) || !isId(gid)) throw new MesarchError("invalid", `user ${JSON.stringify(user)} in the image has an invalid uid or gid`);
  const isMember = ([, , , members = ""]: readonly string[]): boolean => account !== undefined && members.split(",").includes(account[0]!);
  const others = groups.filter(isMember).map(([, , id]) => Number(id));
  return { uid, gid, groups: group === "" ? others.filter(isId) : [] };
}

function isId(number: number): boolean {
  return Number.isInteger(number) && number >= 0 && number <= MAX_ID;
}

async function onHost(user: string | undefined): Promise<ContainerUser> {
  const account = await findAccount(user, true);
  if (account === undefined) return ROOT;
  const { uid, gid, groups } = await findHostUser(account.name);
  return { uid, gid, groups };
}

function numberOf(text: string): number | undefined {
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}

/** Lines of a file of the image, in their parts. An image could place a link there, to a file of the host, and what runs in it anything else. */
async function entries(layers: readonly string[], path: string): Promise<string[][]> {
  for (const layer of layers) {
    const file = join(layer, path);
    if ((await lstat(dirname(file)).catch(() => undefined))?.isSymbolicLink() === true) return [];
    try {
      await using opened = await open(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
      const found = await opened.stat();
      if (!found.isFile() || found.size > MAX_BYTES) return [];
      const { buffer, bytesRead } = await opened.read(Buffer.alloc(found.size), 0, found.size, 0);
      return buffer
        .toString("utf8", 0, bytesRead)
        .split("\n")
        .map((line) => line.split(":"));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") return [];
    }
  }
  return [];
}

/** Resolves the user of a container: in the image's account files, and on the host where those lack it. */
import { MesarchError } from "../../../util/base/errors.ts";
import { splitUser, type UnknownUser } from "../../../core/model/access/run-user.ts";
import { findAccount, findGroupId, findHostUser, ownLogin } from "../host/account.ts";
import type { ContainerUser } from "./configuration.ts";
import { readImageFile } from "./image-files.ts";

const ROOT: ContainerUser = { uid: 0, gid: 0, groups: [] };
/** The size limit of an account file, because images are untrusted. */
export const MAX_ACCOUNT_FILE_BYTES: number = 1024 * 1024;
/** As in Docker. */
const MAX_ID = 2 ** 31 - 1;

/** The fields of a line of `/etc/passwd` or `/etc/group`. */
type Row = readonly string[];

/**
 * `user` is `name`, `uid`, `name:group` or `uid:gid`, and either part may be empty; the default is root. `layers` are the directories
 * of the image, the topmost first, or undefined for the host's root. Rejects with `invalid` for an unknown user or group.
 */
export async function findContainerUser(
  user: string | undefined,
  layers: readonly string[] | undefined,
  ifUnknown?: UnknownUser,
): Promise<ContainerUser> {
  if (layers === undefined) return onHost(user);
  // As in Docker, root has the groups that the image gives it. An image that names no user needs no valid account files.
  if (user === undefined || user === "") return findContainerUser("0", layers).catch(() => ROOT);
  const { name, group } = splitUser(user);
  const [passwd, groups] = await Promise.all([rowsOf(layers, "etc/passwd"), rowsOf(layers, "etc/group")]);
  const found = inImage(name || "0", passwd, groups);
  if (found === undefined && typeof ifUnknown === "object") return findContainerUser(ifUnknown.instead, layers);
  const account = found ?? (await outsideImage(name, passwd, ifUnknown === "host"));
  const resolved = group === "" ? account : { ...account, gid: await groupId(group, groups, ifUnknown === "host"), groups: [] };
  if (isId(resolved.uid) && isId(resolved.gid)) return resolved;
  throw new MesarchError("invalid", `user ${JSON.stringify(user)} in the image has an invalid uid or gid`);
}

/** Returns the login of a host account in an image. Its home directory is that of the image's account with this uid, if there is one. */
export async function loginInImage(name: string, uid: number, layers: readonly string[]): Promise<ContainerUser["login"]> {
  return loginOf(name, uid, await rowsOf(layers, "etc/passwd"));
}

function loginOf(name: string, uid: number, passwd: readonly Row[]): NonNullable<ContainerUser["login"]> {
  return { name, home: passwd.find(([, , id]) => id === String(uid))?.[5] };
}

/** Root and numeric uids are valid in every image, even if its passwd file does not list them. */
function inImage(name: string, passwd: readonly Row[], groups: readonly Row[]): ContainerUser | undefined {
  const account = passwd.find(([entryName, , uid]) => entryName === name || uid === name);
  if (account === undefined) {
    const uid = name === "root" ? 0 : numberOf(name);
    return uid === undefined ? undefined : { uid, gid: 0, groups: [] };
  }
  const memberships = groups.filter(([, , , members = ""]) => members.split(",").includes(account[0]!));
  return { uid: Number(account[2]), gid: Number(account[3] ?? 0), groups: memberships.map(([, , id]) => Number(id)).filter(isId) };
}

async function outsideImage(name: string, passwd: readonly Row[], mayUseHost: boolean): Promise<ContainerUser> {
  const quoted = JSON.stringify(name);
  const remedy = "Name a user that exists there, or a numeric uid.";
  if (!mayUseHost) throw new MesarchError("invalid", `the image has no user ${quoted}`, { remedy });
  const { uid, gid, groups } = await findHostUser(name).catch((cause: unknown) => {
    if ((cause as MesarchError).code !== "invalid") throw cause;
    throw new MesarchError("invalid", `neither the image nor this host has a user ${quoted}`, { remedy, cause });
  });
  return { uid, gid, groups, login: loginOf(name, uid, passwd) };
}

async function groupId(group: string, groups: readonly Row[], mayUseHost: boolean): Promise<number> {
  const listed = groups.find(([entryName]) => entryName === group)?.[2];
  const id = listed === undefined ? (group === "root" ? 0 : numberOf(group)) : Number(listed);
  if (id !== undefined) return id;
  if (mayUseHost) return findGroupId(group);
  throw new MesarchError("invalid", `the image has no group ${JSON.stringify(group)}`);
}

async function onHost(user: string | undefined): Promise<ContainerUser> {
  const account = await findAccount(user, true);
  if (account === undefined) return { ...ROOT, login: ownLogin() };
  const { uid, gid, groups } = await findHostUser(account.name);
  return { uid, gid, groups, login: { name: account.name, home: account.home } };
}

function isId(number: number): boolean {
  return Number.isInteger(number) && number >= 0 && number <= MAX_ID;
}

function numberOf(text: string): number | undefined {
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}

async function rowsOf(layers: readonly string[], path: string): Promise<Row[]> {
  const text = (await readImageFile(layers, path, MAX_ACCOUNT_FILE_BYTES)) ?? "";
  return text.split("\n").map((line) => line.trim().split(":"));
}

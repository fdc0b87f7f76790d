/** Decides which users can enter the directory of a volume. Below it, files have ordinary Unix permissions. */
import { chmod, chown, stat } from "node:fs/promises";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { refuseMountsBelow } from "./removal.ts";
import { runDiskScript } from "../containers/disk/disk-tools.ts";

export interface Access {
  /** See `AccessRequest`. */
  readonly holder: string;
  readonly uid: number;
  /** The users besides the owner, who have entries in the directory's POSIX ACL. */
  readonly guests: readonly Guest[];
}

interface Guest {
  readonly uid: number;
  readonly isReadOnly: boolean;
}

export interface AccessRequest extends Guest {
  readonly gid: number;
  /** Requests with the same holder use the volume together. A request with another holder takes the volume over. */
  readonly holder: string;
  /** The holder does not use the files itself, so a volume that has had a user stays that user's. */
  readonly keepsOwners?: boolean | undefined;
}

/** An ACL must fit into one block of the file system. */
const MAX_GUESTS = 256;

/**
 * Sets the ACL of the directory alone, by extracting an archive that holds nothing else. Every Linux host has tar(1), which the fetcher
 * needs too, but few have setfacl(1), and Node cannot set extended attributes. tar only warns if the file system has no ACLs.
 */
const SET_ACL = `
warnings=$(tar -c --format=pax --numeric-owner --pax-option="SCHILY.acl.access:=$acl" --no-recursion -C "$directory" . |
  tar -x --acls --numeric-owner --warning=no-timestamp -C "$directory" 2>&1) && [ -z "$warnings" ] || { echo "$warnings" >&2; exit 1; }`;

/** Returns the new state, which is `before` itself if nothing has changed. */
export async function grantAccess(directory: string, before: Access | undefined, request: AccessRequest): Promise<Access> {
  const { holder, uid, gid, isReadOnly } = request;
  if (before?.holder !== holder) {
    if (before !== undefined && before.guests.length > 0) await setGuests(directory, []);
    if (before !== undefined && request.keepsOwners === true) return { holder, uid: before.uid, guests: [] };
    // With the same user as before, owners and modes stay as the last task left them: a database may have given its files to another user.
    if (before?.uid !== uid) await transfer(directory, before?.uid ?? (await stat(directory)).uid, uid, gid);
    return { holder, uid, guests: [] };
  }
  const known = before.guests.find((guest) => guest.uid === uid);
  if (uid === 0 || uid === before.uid || (known !== undefined && (isReadOnly || !known.isReadOnly))) return before;
  const guests = [...before.guests.filter((guest) => guest !== known), { uid, isReadOnly }];
  if (guests.length > MAX_GUESTS) throw new MesarchError("refused", `at most ${MAX_GUESTS + 1} different users can share a volume`);
  await setGuests(directory, guests);
  return { ...before, guests };
}

/** Returns a directory that will be used again, such as the root of a MOUNT disk, to the agent. */
export async function revokeAccess(directory: string, before: Access | undefined): Promise<void> {
  if (process.getuid?.() === 0) await chown(directory, 0, 0);
  await makePrivate(directory);
  if (before !== undefined && before.guests.length > 0) await setGuests(directory, []);
}

/** Only the files of the previous owner change hands, and no link is followed. */
async function transfer(directory: string, from: number, uid: number, gid: number): Promise<void> {
  await makePrivate(directory);
  if (process.getuid?.() !== 0) return;
  if (from !== uid) {
    await refuseMountsBelow(directory);
    await runDiskScript('chown -R -h "--from=+$from" -- "+$uid:+$gid" "$directory/."', { directory, from: `${from}`, uid: `${uid}`, gid: `${gid}` });
  }
  await chown(directory, uid, gid);
}

/** An agent that is not root may have been given a MOUNT disk that it can write to, but does not own. */
async function makePrivate(directory: string): Promise<void> {
  if ([0, (await stat(directory)).uid].includes(process.getuid?.() ?? 0)) await chmod(directory, 0o700);
}

async function setGuests(directory: string, guests: readonly Guest[]): Promise<void> {
  const named = guests.map(({ uid, isReadOnly }) => `user:${uid}:${isReadOnly ? "r-x" : "rwx"}`);
  const acl = ["user::rwx", ...named, "group::---", ...(named.length > 0 ? ["mask::rwx"] : []), "other::---"].join("\n");
  await runDiskScript(SET_ACL, { directory, acl }).catch((cause: unknown) => {
    throw new MesarchError("refused", `it cannot be shared between users on this host: ${toMesarchError(cause).message}`, {
      remedy: "Run its tasks as one user. Several users need GNU tar and a file system with POSIX ACLs.",
      cause,
    });
  });
}

/** Stores the table that is in effect in a container. The file is beside the container's network namespace, and is removed with it. */
import { readdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { isNamespace } from "../namespace.ts";
import { namespaceIn } from "../run-networks.ts";
import type { ReceivedTable } from "./tables.ts";

const FILE = "group-table";

export interface KnownTable extends Pick<ReceivedTable, "table"> {
  /** Undefined for the empty table of a group that the framework has not described yet. */
  readonly revision?: string | undefined;
  /** Orders the tables of one domain on this host. */
  readonly sequence: number;
}

/** A container that follows the table of a domain. */
export interface Member {
  readonly runId: string;
  readonly domain: string;
  /** Selects its entry in the `scopes` of the table. */
  readonly service?: string | undefined;
  readonly namespace: string;
  /** Its own IPv4 addresses. There is at least one. */
  readonly addresses: readonly string[];
  /** The address of the host's DNS forwarder, if the container can reach it. */
  readonly forwarder?: string | undefined;
  readonly applied?: KnownTable | undefined;
}

/** A power loss ends the container, so the file need not survive one. Rejects with a system error. */
export async function writeMember(member: Member): Promise<void> {
  await replaceFile(join(dirname(member.namespace), FILE), JSON.stringify(member));
}

/** `directory` holds the networks of all runs. A file that cannot be read is reported, and its container keeps its last table. */
export async function readMembers(directory: string, onError: (error: unknown) => void): Promise<Member[]> {
  const members: Member[] = [];
  for (const runId of await readdir(directory).catch(() => [])) {
    if (!(await isNamespace(namespaceIn(join(directory, runId))))) continue;
    try {
      members.push(JSON.parse(await readFile(join(directory, runId, FILE), "utf8")) as Member);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") onError(error);
    }
  }
  return members;
}

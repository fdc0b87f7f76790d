/** Finds how much room the members of etcd have on their disks. */
import { statfs } from "node:fs/promises";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import type { DiskUse } from "../../wire/gen/mesarch/v1/overview.ts";
import type { Io } from "../io.ts";
import { userIdentity } from "../security/user-identity.ts";
import { hostPaths } from "./layout.ts";
import { openHost } from "./preflight.ts";
import { readRecord } from "./record.ts";

/** Resolves with the free bytes of a member's disk, or with undefined if they are unknown. */
export type FreeDiskOf = (member: string) => Promise<number | undefined>;

const STATUS_TIMEOUT_MS = 5_000;

/** This host's disk is measured. Of the other hosts, the masters know only the disks that are almost full. */
export async function etcdDisks(root: string, io: Io): Promise<FreeDiskOf> {
  const paths = hostPaths(root);
  const directory = paths.state("etcd");
  const ownName = (await readRecord(paths).catch(() => undefined))?.name;
  let reported: Promise<readonly DiskUse[]> | undefined;
  return async (member) => {
    if (ownName === undefined) return undefined;
    if (member !== ownName) return reportedFreeBytes(await (reported ??= reportedDisks(root, io).catch(() => [])), member, directory);
    const disk = await statfs(directory).catch(() => undefined);
    return disk && disk.bavail * disk.bsize;
  };
}

/** Returns the free bytes of the reported disk of `host` whose mount point is nearest to `directory`. */
export function reportedFreeBytes(disks: readonly DiskUse[], host: string, directory: string): number | undefined {
  const containing = disks.filter((disk) => disk.host === host && (disk.path === "/" || `${directory}/`.startsWith(`${disk.path}/`)));
  return containing.toSorted((a, b) => b.path.length - a.path.length)[0]?.freeBytes;
}

async function reportedDisks(root: string, io: Io): Promise<readonly DiskUse[]> {
  const host = await openHost(root, io, STATUS_TIMEOUT_MS);
  using operator = new OperatorClient({ masters: [await host.address("master")], identity: userIdentity(undefined, io.env) });
  return (await operator.status({ signal: AbortSignal.timeout(STATUS_TIMEOUT_MS) })).faults?.disks ?? [];
}

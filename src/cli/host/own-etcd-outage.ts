/** On a master's host, a command can ask etcd itself why no master answers. */
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { type MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { clientUrl } from "./configs.ts";
import { knownMembers } from "./etcd-failure.ts";
import { etcdTls } from "./etcd-member.ts";
import type { HostPaths } from "./layout.ts";
import { readRecord } from "./record.ts";

/** Returns undefined if etcd has a quorum, or if this user cannot ask it. */
export async function ownEtcdOutage(paths: HostPaths): Promise<MesarchError | undefined> {
  const [record, tls] = await Promise.all([readRecord(paths), etcdTls(paths)]).catch(() => []);
  if (record === undefined || tls === undefined) return undefined;
  try {
    using _admin = await EtcdAdmin.connect({ endpoints: [...new Set([clientUrl(record.address), ...(await knownMembers(paths))])], tls });
    return undefined;
  } catch (error) {
    return toMesarchError(error);
  }
}

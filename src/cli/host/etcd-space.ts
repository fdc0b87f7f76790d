/** On a host without an agent, root's commands allocate the space of etcd's database whenever the master starts. */
import { protectEtcd } from "../../agent/space/space-guard.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { Host } from "./host.ts";

/** Never rejects: the host works without that space. */
export async function protectEtcdWithoutAgent(host: Host): Promise<void> {
  const { record, paths } = host;
  if (record.daemons.includes("agent") || !record.daemons.includes("etcd") || paths.root !== "/") return;
  await protectEtcd(paths.state("etcd")).catch((error: unknown) => host.note(`cannot reserve disk space for etcd: ${toMesarchError(error).message}`));
}

/** Creates a token without a master, from the CA in etcd and the authority key. */
import { MesarchError } from "../../util/base/errors.ts";
import type { Grant } from "../../core/model/access/caller.ts";
import type { EtcdOptions } from "../../master/etcd/options.ts";
import { Authority } from "../../security/authority.ts";
import { newCredentialId } from "../../security/credential-info.ts";
import { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { withRegistryAt } from "../daemons/etcd-access.ts";

export async function createFromRegistry(etcd: EtcdOptions, authorityKey: string, grant: Grant, lifeMs: number): Promise<string> {
  const found = await withRegistryAt(etcd, (port, signal) => port.read(signal));
  const { authorities, revocations, clusterId } = found === undefined ? {} : MetaRecord.decode(found.meta);
  if (authorities === undefined) {
    throw new MesarchError("not_found", "the cluster has no certificate authority yet", { remedy: "Start the masters with --authority-key first." });
  }
  const lineage = { id: newCredentialId(), parents: [], stamp: revocations?.stamp ?? 0 };
  return (await Authority.open(authorities, authorityKey)).token(grant, lifeMs, Date.now(), lineage, clusterId);
}

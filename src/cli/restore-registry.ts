/** Tells a registry that it comes out of a backup, or is all that is left (13.2). */
import { NO_EPOCH } from "../util/base/epoch.ts";
import { MesarchError } from "../util/base/errors.ts";
import { afterRestore } from "../core/model/access/recalled-revocations.ts";
import { idError, newNameError } from "../core/model/ids.ts";
import type { RestorePort } from "../core/interfaces/registry.ts";
import { HeadRecord, MetaRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { NEWEST_FORMAT, RESTORING_FORMAT } from "../core/registry/formats.ts";

export interface RestoreOptions {
  /** There is no backup: begin empty under this cluster id; everything is adopted from the agents. */
  readonly emptyClusterId?: string;
  /** With `emptyClusterId`: the cluster in the store, if it is another one that has agents: its data go. */
  readonly discardedClusterId?: string;
  /** Seconds since 1970. */
  readonly nowSeconds: number;
  /** Throws if the cluster runs elsewhere, with a later generation than this one of the store. */
  readonly refuseIfSuperseded?: (clusterId: string, generation: number) => void;
}

/** Raises the generation, so that agents obey the leaders to come and nothing of the backup starts late. Returns it. */
export async function restoreRegistry(port: RestorePort, options: RestoreOptions, signal: AbortSignal): Promise<number> {
  const { emptyClusterId } = options;
  const problem = emptyClusterId === undefined ? undefined : (idError(emptyClusterId) ?? newNameError("cluster", emptyClusterId));
  if (problem !== undefined) throw new MesarchError("invalid", `the id of the cluster is not valid: ${problem}`, { remedy: "Use the id of the cluster that the agents belong to." });
  const found = await port.read(signal);
  if (found === undefined && emptyClusterId === undefined) {
    throw new MesarchError("not_found", "etcd contains no registry", {
      remedy: "Restore etcd from a backup first. Without a backup: mesarch registry restore --empty --cluster ID",
    });
  }
  const present = found === undefined ? undefined : MetaRecord.decode(found.meta);
  if (present?.format === RESTORING_FORMAT) {
    throw new MesarchError("conflict", "the restore of a snapshot into etcd has not finished", { remedy: "Run mesarch snapshot restore again." });
  }
  if (present !== undefined && present.format > NEWEST_FORMAT) {
    throw new MesarchError("refused", `the registry has format ${present.format}, and this version of mesarch writes formats up to ${NEWEST_FORMAT}`, {
      remedy: "Run the newer version of mesarch that wrote it.",
    });
  }
  // Masters that find a store empty found a cluster there. It has nothing to lose before it has agents.
  const isOther = present !== undefined && emptyClusterId !== undefined && present.clusterId !== emptyClusterId;
  if (isOther && found!.agents > 0 && options.discardedClusterId !== present.clusterId) {
    throw new MesarchError("conflict", `etcd is not empty: it contains cluster ${present.clusterId}, which has ${found!.agents} agents`, {
      remedy: `Use another etcd or --etcd-prefix. To delete that cluster instead, add --discard ${present.clusterId}`,
    });
  }
  const old = isOther ? undefined : present;
  options.refuseIfSuperseded?.(old?.clusterId ?? emptyClusterId!, old?.generation ?? 1);
  const generation = Math.max((present?.generation ?? 0) + 1, options.nowSeconds);
  const meta: MetaRecord = {
    ...old,
    ...(old && afterRestore(old, undefined, options.nowSeconds * 1_000)),
    clusterId: old?.clusterId ?? emptyClusterId!,
    generation,
    format: old?.format ?? NEWEST_FORMAT,
    // Of what was before an empty registry nothing is remembered; but that there was something, is (1.4, 5.4).
    lastEpochBefore: old === undefined ? { ...NO_EPOCH } : HeadRecord.decode(found!.head).epoch,
    holdsMaintenance: true,
  };
  const outcome = await port.replaceMeta(found?.meta, MetaRecord.encode(meta).finish(), old === undefined, signal);
  if (outcome === "replaced") return generation;
  throw new MesarchError("conflict", outcome === "masters" ? "a master is running, or was until a moment ago" : "the registry changed during the restore", {
    remedy: "Stop all masters, wait until their lease has expired (5 seconds), and try again.",
  });
}

/** Lays out the volumes of one store: its persistent volumes, its label, and the path of each mount. */
import { posix } from "node:path";
import { DEFAULT_VOLUME_MIB } from "../../core/model/volumes/default-volumes.ts";
import {
  annotationValues,
  FILL_UPDATES_ANNOTATION,
  MOUNT_ACCESS_ANNOTATION,
  parseFillUpdates,
  parseMountAccess,
} from "../../core/model/containers/local-mounts.ts";
import { type PersistentVolume, persistentVolumes } from "../../frameworks/services/definitions/app.ts";
import { listedVolumesOf, type StoredVolume, VOLUMES_LABEL } from "../../frameworks/services/definitions/default-sizes.ts";
import { addedVolumeOf, keptImagePaths, pathInAddedVolume } from "../../frameworks/services/definitions/image-volumes.ts";
import type { Project } from "./draft.ts";
import { contentOf, type Fill } from "./local-content.ts";
import type { Store } from "./sharing.ts";
import { describeKey, HOLDER_VOLUME, isInside, keysIn, overlaps } from "./stores.ts";
import type { VolumeUse } from "./volume-uses.ts";
import { tmpfsFill } from "./tmpfs-volumes.ts";

/** Where a mount finds its data. */
export interface Placement {
  /** Begins with the name of a persistent volume. */
  readonly path: string;
  readonly isShared: boolean;
  readonly fill: Fill | undefined;
}

export interface Layout {
  readonly volumes: readonly PersistentVolume[];
  readonly labels: Readonly<Record<string, string>>;
  /** Set if the volume that the framework has added for the image's paths must have room for the volumes of guests. */
  readonly addedSize: number | undefined;
  readonly placements: ReadonlyMap<VolumeUse, Placement>;
}

export function layOut(project: Project, store: Store): Layout {
  const { owner, deployed, uses } = store;
  const earlier = listedVolumesOf(deployed);
  const added = deployed && addedVolumeOf(deployed);
  const names = volumeNamesOf(store);
  const pathOf = (key: string): string => (added !== undefined || names.includes(firstPart(key)) ? key : `${names[0]}/${key}`);
  const sharedPathOf = (key: string): string => (added === undefined ? pathOf(key) : pathInAddedVolume(key, continuedPathOf(store, key)));
  const listed = new Map(earlier);
  const ownSizes = new Map<string, number>();
  const placements = new Map<VolumeUse, Placement>();
  for (const [key, same] of Map.groupBy(uses, (use) => use.key)) {
    const size = Math.max(0, ...same.map((use) => use.size ?? 0)) || undefined;
    const use = { ...(same.find(({ mount }) => !mount.isReadOnly) ?? same[0]!), size };
    const isLocal = use.mount.path !== undefined;
    const local = isLocal
      ? use.draft.check(() => contentOf(use, { listed: earlier, uses, deployed: deployedFill(project, store, sharedPathOf(key)) }))
      : undefined;
    const isEstimated = size === undefined ? local?.isEstimated : undefined;
    const volume = { size: size ?? (local ?? earlier.get(key))?.size ?? DEFAULT_VOLUME_MIB, content: local?.content, isEstimated };
    if (use.kind === "named" && size === undefined) {
      for (const { draft } of same) draft.notes.push(`default for volumes.${use.mount.source}.x-mesarch.size: ${volume.size} MiB`);
    }
    const isOwn = use.kind === "named" && names.includes(firstPart(key)) && !earlier.has(key);
    if (isOwn) ownSizes.set(firstPart(key), volume.size);
    else listed.set(key, volume);
    for (const each of same) {
      const isShared = each.draft !== owner;
      placements.set(each, { path: isShared ? sharedPathOf(key) : pathOf(key), isShared, fill: local?.fill ?? tmpfsFill(use) });
    }
  }
  warnOfUnused(project, store, deployed === undefined ? [] : keysIn(deployed).filter((key) => earlier.has(key) || names.includes(firstPart(key))));
  const sizeOf = (name: string): number => {
    const inside = [...listed].filter(([key]) => firstPart(pathOf(key)) === name);
    const current = deployed && persistentVolumes(deployed).find(({ containerPath }) => containerPath === name)?.persistent.size;
    const sum = (ownSizes.get(name) ?? 0) + totalOf(inside);
    // Only the framework knows whether a volume exists, and so cannot shrink. One that the files no longer use keeps its size.
    return name.startsWith("volume-") && !ownSizes.has(name) ? Math.max(current ?? 0, sum) : sum;
  };
  const volumes = names.map((name): PersistentVolume => ({ containerPath: name, mode: "RW", persistent: { type: "root", size: sizeOf(name) } }));
  const total = totalOf([...listed]) + ownSizes.values().reduce((sum, size) => sum + size, 0);
  return {
    volumes,
    labels: listed.size === 0 ? {} : { [VOLUMES_LABEL]: JSON.stringify(Object.fromEntries([...listed].sort(([a], [b]) => (a < b ? -1 : 1)))) },
    addedSize: added !== undefined && listed.size > 0 ? Math.max(total, added.persistent.size) : undefined,
    placements,
  };
}

/** The persistent volumes to declare. The framework moves them into the volume that it has added, and refuses other changes of the list. */
function volumeNamesOf({ owner, deployed, guests, uses }: Store): string[] {
  const current = deployed === undefined ? [] : persistentVolumes(deployed).map(({ containerPath }) => containerPath);
  if (owner === undefined) return current.length === 0 ? [HOLDER_VOLUME] : current;
  const mounted = [...new Set(uses.filter(({ draft }) => draft === owner).map(({ key }) => firstPart(key)))];
  const hasOnlyNamed = guests.length === 0 && uses.every(({ kind }) => kind === "named") && listedVolumesOf(deployed).size === 0;
  return current.length === 0 || hasOnlyNamed || addedVolumeOf(deployed!) !== undefined ? mounted : current;
}

/** A volume that its owner mounts at a path of the image continues with the data of that path. */
function continuedPathOf({ owner, deployed, uses }: Store, key: string): [key: string, target: string] | undefined {
  const kept = keptImagePaths(deployed!);
  const use = uses.find((each) => each.draft === owner && isInside(key, each.key) && kept.includes(each.mount.target));
  return use && [posix.join(use.key, use.mount.subpath ?? ""), use.mount.target];
}

function deployedFill({ deployed: all }: Project, { deployed }: Store, path: string): Fill | undefined {
  const users = [...all.values()].filter((app) => deployed !== undefined && (app === deployed || app.volumesFrom === deployed.id));
  for (const { container } of users) {
    const mounts = container?.volumes.filter((volume) => "sharedPath" in volume || "hostPath" in volume);
    const { fillFrom, containerPath } = mounts?.find((mount) => ("sharedPath" in mount ? mount.sharedPath : mount.hostPath) === path) ?? {};
    if (fillFrom === undefined) continue;
    const values = (name: string): string[] => annotationValues(container!.docker?.parameters, name);
    const access = values(MOUNT_ACCESS_ANNOTATION)
      .map(parseMountAccess)
      .find((each) => each?.path === containerPath);
    const updates = values(FILL_UPDATES_ANNOTATION)
      .map(parseFillUpdates)
      .find((each) => each?.target === containerPath);
    return { from: fillFrom, access, except: updates?.except, overwriteAtMs: updates?.overwriteAtMs };
  }
  return undefined;
}

function warnOfUnused({ report, keys, name }: Project, { id, uses }: Store, kept: readonly string[]): void {
  const unused = kept.filter((key) => !uses.some((use) => overlaps(key, use.key)));
  if (unused.length === 0) return;
  const message = `${name}/${id} keeps the data of ${unused.map(describeKey).join(", ")}, which no active service mounts as a volume`;
  report.warn(keys.require("services"), message, "To use that data, mount it under the same name again.");
}

function totalOf(volumes: readonly (readonly [string, StoredVolume])[]): number {
  return volumes.reduce((sum, [, { size }]) => sum + size, 0);
}

function firstPart(key: string): string {
  return key.split("/", 1)[0]!;
}

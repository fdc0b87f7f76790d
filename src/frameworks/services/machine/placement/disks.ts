/** Chooses the disks for new persistent volumes. The tracker finds space on the root disk; PATH and MOUNT disks are chosen here. */
import { type Offer, type Resource, Resource_DiskInfo_Source_Type as SourceType } from "../../../../sdk/index.ts";
import { type App, type PersistentVolume, persistentVolumes } from "../../definitions/app.ts";
import type { Disk } from "../records.ts";

type Claims = ReadonlyMap<Resource, number>;

/** How much of each disk the launches on an offer have taken. */
const claimed = new WeakMap<Offer, Claims>();

/** Returns undefined if a volume does not fit. */
export function chooseDisks(app: App, offer: Offer): { readonly disks: Disk[]; readonly claim: () => void } | undefined {
  const claims = new Map(claimed.get(offer));
  const disks: Disk[] = [];
  for (const volume of persistentVolumes(app)) {
    const disk = chooseDisk(volume, offer, claims);
    if (disk === undefined) return undefined;
    disks.push(disk);
  }
  return { disks, claim: (): void => void claimed.set(offer, claims) };
}

function chooseDisk({ containerPath, persistent }: PersistentVolume, offer: Offer, claims: Map<Resource, number>): Disk | undefined {
  const { type, size, maxSize = Infinity } = persistent;
  if (type === "root") return { containerPath, size };
  const free = (resource: Resource): number => (resource.scalar?.value ?? 0) - (claims.get(resource) ?? 0);
  const [smallest] = offer.resources
    .filter(({ disk, reservations }) => disk?.source?.type === (type === "path" ? SourceType.PATH : SourceType.MOUNT) && reservations.length === 0)
    .filter((resource) => free(resource) >= size && (type === "path" || free(resource) <= maxSize))
    .sort((a, b) => free(a) - free(b));
  if (smallest === undefined) return undefined;
  // A MOUNT disk cannot be divided.
  const taken = type === "mount" ? free(smallest) : size;
  claims.set(smallest, (claims.get(smallest) ?? 0) + taken);
  return { containerPath, size: taken, source: { type, root: smallest.disk?.source?.[type]?.root } };
}

import { MemorySnapshots } from "../../../chaos/sim/world/snapshot-store.ts";
import { MemoryVolumes } from "../../../chaos/twins/memory-volumes.ts";
import { snapshotStoreContract } from "../../contracts/snapshot-store-contract.ts";
import { volumesContract } from "../../contracts/volumes-contract.ts";
import { VolumeHost } from "./volume-host.ts";

volumesContract("on disk", (t) => VolumeHost.make(t));

volumesContract("in memory", async () => {
  const volumes = new MemoryVolumes();
  return {
    open: async () => volumes,
    disks: { ROOT: { type: "ROOT" }, PATH: { type: "PATH", root: "/path" }, MOUNT: { type: "MOUNT", root: "/mount" } },
    write: async (volume, name, content) => void volumes.find(volume)!.files.set(name, content),
    read: async (volume) => Object.fromEntries(volumes.find(volume)?.files ?? []),
  };
});

snapshotStoreContract("snapshots in memory", { missing: undefined }, async () => {
  const volumes = new MemoryVolumes();
  const snapshots = new MemorySnapshots(volumes);
  return {
    open: async () => ({ volumes, store: snapshots.open() }),
    write: async (volume, name, content) => void volumes.find(volume)!.files.set(name, content),
    read: async (volume) => Object.fromEntries(volumes.find(volume)?.files ?? []),
  };
});

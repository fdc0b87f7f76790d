import { snapshotStoreContract } from "../../../contracts/snapshot-store-contract.ts";
import { Btrfs } from "../../../support/hosts/btrfs.ts";
import { VolumeHost } from "../volume-host.ts";

snapshotStoreContract("Btrfs", Btrfs, async (t) => {
  const host = await VolumeHost.make(t);
  const onProblem = (problem: unknown): void => t.fail(String(problem));
  return {
    open: async () => {
      const volumes = await host.open({ onProblem });
      return { volumes, store: volumes.snapshots };
    },
    write: (volume, name, content) => host.write(volume, name, content),
    read: (volume) => host.read(volume),
  };
});

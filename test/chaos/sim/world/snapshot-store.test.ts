import test from "ava";
import { MemorySnapshots } from "../../../../chaos/sim/world/snapshot-store.ts";
import { MemoryVolumes } from "../../../../chaos/twins/memory-volumes.ts";
import type { SetRole } from "../../../../src/core/model/volumes/copy-tasks.ts";
import type { VolumeSpec } from "../../../../src/core/model/volumes/volume-spec.ts";

const volume: VolumeSpec = { role: "shop", id: "data", disk: { type: "ROOT" }, bytes: 1024, isShared: false };
const { signal } = new AbortController();

async function hostWith(role: SetRole) {
  const volumes = new MemoryVolumes();
  const snapshots = new MemorySnapshots(volumes);
  const store = snapshots.open();
  await store.create([volume], { lineage: "a", generation: 1, role }, signal);
  return { volumes, snapshots, store, files: volumes.find(volume)!.files };
}

test("a copy that has received a snapshot and a difference restores the writer's files", async (t) => {
  const [writer, copy] = [await hostWith("writer"), await hostWith("copy")];
  writer.files.set("kept", "1").set("changed", "1").set("deleted", "1");
  await writer.store.takeSnapshot(volume, "1-1");
  writer.files.set("changed", "2").delete("deleted");
  await writer.store.takeSnapshot(volume, "1-2");
  await t.throwsAsync(copy.store.receive(volume, "1-2", writer.store.send(volume, "1-2", "1-1", signal), signal), { code: "not_found" });
  await copy.store.receive(volume, "1-1", writer.store.send(volume, "1-1", undefined, signal), signal);
  await copy.store.receive(volume, "1-2", writer.store.send(volume, "1-2", "1-1", signal), signal);
  await copy.store.restore(volume, "1-2");
  t.deepEqual(Object.fromEntries(copy.files), { kept: "1", changed: "2" });
});

test("a stream that ends early and a full set leave no snapshot, and a set ends with its volume", async (t) => {
  const [writer, copy] = [await hostWith("writer"), await hostWith("copy")];
  await writer.store.takeSnapshot(volume, "1-1");
  async function* firstChunk(): AsyncIterable<Uint8Array> {
    for await (const chunk of writer.store.send(volume, "1-1", undefined, signal)) return yield chunk;
  }
  await t.throwsAsync(copy.store.receive(volume, "1-1", firstChunk(), signal), { code: "unavailable" });
  copy.snapshots.freeBytes = 0;
  await t.throwsAsync(copy.store.receive(volume, "1-1", writer.store.send(volume, "1-1", undefined, signal), signal), { code: "exhausted" });
  t.deepEqual(copy.store.find(volume)?.snapshots, []);
  await copy.volumes.destroy(volume);
  t.is(copy.store.find(volume), undefined);
});

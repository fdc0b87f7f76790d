/** The contract suite for implementations of `SnapshotStore`. */
import test, { type ExecutionContext } from "ava";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { SnapshotStore } from "../../src/core/interfaces/snapshot-store.ts";
import type { Volumes } from "../../src/core/interfaces/volumes.ts";
import type { SetRole, SetState, SnapshotId } from "../../src/core/model/volumes/copy-tasks.ts";
import type { VolumeSpec } from "../../src/core/model/volumes/volume-spec.ts";
import { volumeSpec } from "./volumes-contract.ts";

export interface SnapshotsWorld {
  /** Returns the instances of a new agent process over the same disks. */
  open(): Promise<{ readonly volumes: Volumes; readonly store: SnapshotStore }>;
  write(volume: VolumeSpec, name: string, content: string): Promise<void>;
  read(volume: VolumeSpec): Promise<Record<string, string>>;
}

type Host = SnapshotsWorld & Awaited<ReturnType<SnapshotsWorld["open"]>>;

export const DATA = volumeSpec();
export const LOG = volumeSpec({ id: "log" });
export const SET = [DATA, LOG];
export const NEVER = new AbortController().signal;

export function stateOf(role: SetRole, generation = 1): SetState {
  return { lineage: "one", generation, role };
}

/** Returns the number of bytes that were sent. */
export async function transfer(from: SnapshotStore, to: SnapshotStore, id: SnapshotId, parent?: SnapshotId): Promise<number> {
  const bytes = await buffer(from.send(DATA, id, parent, NEVER));
  await to.receive(DATA, id, Readable.from([bytes]), NEVER);
  return bytes.length;
}

export function snapshotStoreContract(
  name: string,
  Store: { readonly missing: string | undefined },
  make: (t: ExecutionContext) => Promise<SnapshotsWorld>,
): void {
  const LARGE = "x".repeat(200_000);
  const it = (title: string, body: (t: ExecutionContext) => Promise<void>): void => test.serial.skipIf(Store.missing)(`${name}: ${title}`, body);
  const filesOf = (host: Host): Promise<Record<string, string>[]> => Promise.all(SET.map((volume) => host.read(volume)));
  const snapshotsOf = ({ store }: Host): SnapshotId[] => store.find(DATA)!.snapshots.toSorted();

  async function restart(world: SnapshotsWorld, known: readonly VolumeSpec[] = SET): Promise<Host> {
    const { volumes, store } = await world.open();
    await volumes.recover(known);
    return { ...world, volumes, store };
  }

  async function start(t: ExecutionContext, role: SetRole): Promise<Host> {
    const host = await restart(await make(t), []);
    for (const volume of SET) await host.volumes.create(volume);
    if (role === "writer") for (const volume of SET) await host.write(volume, "rows", volume.id);
    await host.store.create(SET, stateOf(role), NEVER);
    return host;
  }

  it("a set keeps its files, state and snapshots over a restart, and its calls can be repeated", async (t) => {
    const host = await start(t, "writer");
    await host.store.create(SET, stateOf("writer"), NEVER);
    await host.store.saveState(DATA, stateOf("writer", 2));
    for (const id of ["1-1", "1-2", "1-2"]) await host.store.takeSnapshot(DATA, id);
    for (const id of ["1-1", "1-1"]) await host.store.deleteSnapshot(DATA, id);
    const restarted = await restart(host);
    const expected = { key: { role: "db", id: "data" }, state: stateOf("writer", 2), snapshots: ["1-2"], hasLiveFiles: true };
    t.deepEqual([[...restarted.store.list()], restarted.store.find(LOG)], [[expected], expected]);
    t.deepEqual(await filesOf(restarted), [{ rows: "data" }, { rows: "log" }]);
    t.is(restarted.store.directoriesOf(DATA, "1-2").length, 2);
    t.is(await restarted.store.obstacle(), undefined);
  });

  it("plain volumes have files as soon as one of them has", async (t) => {
    const host = await restart(await make(t), []);
    for (const volume of SET) await host.volumes.create(volume);
    t.false(await host.store.hasFiles(SET));
    await host.write(LOG, "rows", "1");
    t.true(await host.store.hasFiles(SET));
  });

  it("a restore replaces the files of all volumes, and an unknown snapshot changes nothing", async (t) => {
    const host = await start(t, "writer");
    await host.store.takeSnapshot(DATA, "1-1");
    for (const volume of SET) await host.write(volume, "more", "new");
    await t.throwsAsync(host.store.restore(DATA, "1-9"), { code: "not_found" });
    t.deepEqual(await host.read(LOG), { rows: "log", more: "new" });
    await host.store.restore(DATA, "1-1");
    t.deepEqual(await filesOf(host), [{ rows: "data" }, { rows: "log" }]);
  });

  it("only differences are sent, also after the roles have swapped and after going back to an older snapshot", async (t) => {
    const [a, b] = [await start(t, "writer"), await start(t, "copy")];
    t.false(b.store.find(DATA)!.hasLiveFiles);
    await a.write(DATA, "large", LARGE);
    await a.store.takeSnapshot(DATA, "1-1");
    t.true((await transfer(a.store, b.store, "1-1")) > LARGE.length);
    const round = async (from: Host, to: Host, id: SnapshotId, parent: SnapshotId): Promise<void> => {
      await from.write(LOG, id, "written");
      await from.store.takeSnapshot(DATA, id);
      t.true((await transfer(from.store, to.store, id, parent)) < LARGE.length / 10);
    };
    await round(a, b, "1-2", "1-1");
    await a.store.deleteLiveFiles(DATA);
    t.false(a.store.find(DATA)!.hasLiveFiles);
    await b.store.restore(DATA, "1-2");
    await round(b, a, "2-1", "1-2");
    await b.store.restore(DATA, "1-1");
    await round(b, a, "3-1", "2-1");
    await a.store.restore(DATA, "3-1");
    await round(a, b, "4-1", "3-1");
    await b.store.restore(DATA, "4-1");
    t.deepEqual(await filesOf(b), [
      { rows: "data", large: LARGE },
      { rows: "log", "3-1": "written", "4-1": "written" },
    ]);
  });

  it("a stream that ends early, fails or lacks its parent leaves no snapshot", async (t) => {
    const [a, b] = [await start(t, "writer"), await start(t, "copy")];
    for (const id of ["1-1", "1-2"]) await a.store.takeSnapshot(DATA, id);
    const bytes = await buffer(a.store.send(DATA, "1-1", undefined, NEVER));
    // In a stream of Btrfs, the header has 17 bytes and the last command has 10.
    for (const end of [0, 17, bytes.length >> 1, -10, -1]) {
      await t.throwsAsync(b.store.receive(DATA, "1-1", Readable.from([bytes.subarray(0, end)]), NEVER), undefined, `${end}`);
    }
    async function* failing(): AsyncGenerator<Uint8Array> {
      yield bytes;
      throw new Error("the connection broke");
    }
    await t.throwsAsync(b.store.receive(DATA, "1-1", failing(), NEVER), { message: /the connection broke/ });
    await t.throwsAsync(transfer(a.store, b.store, "1-2", "1-1"));
    t.deepEqual([snapshotsOf(b), snapshotsOf(await restart(b))], [[], []]);
    for (const _ of [1, 2]) await transfer(a.store, b.store, "1-1");
    t.deepEqual(snapshotsOf(b), ["1-1"]);
  });

  it("volumes with files cannot become a copy, and stay as they are", async (t) => {
    const host = await restart(await make(t), SET);
    await host.write(LOG, "rows", "1");
    await t.throwsAsync(host.store.create(SET, stateOf("copy"), NEVER));
    t.deepEqual([[...host.store.list()], await host.read(LOG)], [[], { rows: "1" }]);
  });

  it("a dissolved set leaves its latest files as plain volumes", async (t) => {
    const host = await start(t, "writer");
    await host.store.takeSnapshot(DATA, "1-1");
    await host.write(DATA, "rows", "newer");
    for (const _ of [1, 2]) await host.store.dissolve(DATA, NEVER);
    const restarted = await restart(host);
    t.deepEqual([host.store.find(DATA), restarted.store.find(DATA)], [undefined, undefined]);
    t.deepEqual(await filesOf(restarted), [{ rows: "newer" }, { rows: "log" }]);
  });

  it("a set ends with its volumes, each of which keeps its files until it is destroyed", async (t) => {
    const host = await start(t, "writer");
    await host.store.takeSnapshot(DATA, "1-1");
    await host.volumes.destroy(DATA);
    const restarted = await restart(host, [LOG]);
    await restarted.volumes.create(DATA);
    t.deepEqual([restarted.store.find(DATA), await filesOf(restarted)], [undefined, [{}, { rows: "log" }]]);
    await restarted.volumes.destroy(LOG);
    t.deepEqual([...restarted.store.list(), ...(await restart(host, [DATA])).store.list()], []);
  });
}

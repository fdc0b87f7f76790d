/** The contract suite for implementations of `Volumes`. */
import test, { type ExecutionContext } from "ava";
import type { Volumes } from "../../src/core/interfaces/volumes.ts";
import type { VolumeDisk, VolumeSpec } from "../../src/core/model/volumes/volume-spec.ts";

export interface VolumesWorld {
  /** Returns the instance of a new agent process over the same disks. */
  open(): Promise<Volumes>;
  readonly disks: Readonly<Record<VolumeDisk["type"], VolumeDisk>>;
  write(volume: VolumeSpec, name: string, content: string): Promise<void>;
  /** Returns the files by name. A volume that does not exist has none. */
  read(volume: VolumeSpec): Promise<Record<string, string>>;
}

export const MEBIBYTE = 1024 * 1024;

export function volumeSpec(changes: Partial<VolumeSpec> = {}): VolumeSpec {
  return { role: "db", id: "data", disk: { type: "ROOT" }, bytes: 16 * MEBIBYTE, isShared: false, ...changes };
}

export function volumesContract(name: string, make: (t: ExecutionContext) => Promise<VolumesWorld>): void {
  for (const type of ["ROOT", "PATH", "MOUNT"] as const) {
    const start = async (t: ExecutionContext): Promise<{ world: VolumesWorld; volumes: Volumes; volume: VolumeSpec }> => {
      const world = await make(t);
      const [volumes, volume] = [await world.open(), volumeSpec({ disk: world.disks[type] })];
      await volumes.recover([]);
      await volumes.create(volume);
      await world.write(volume, "rows", "1");
      return { world, volumes, volume };
    };

    test(`${name}, ${type}: data survives a repeated create, a resize and a restart`, async (t) => {
      const { world, volumes, volume } = await start(t);
      await volumes.create(volume);
      await volumes.resize({ ...volume, bytes: 32 * MEBIBYTE });
      const restarted = await world.open();
      await restarted.recover([{ ...volume, bytes: 32 * MEBIBYTE }]);
      await restarted.resize({ ...volume, bytes: 8 * MEBIBYTE });
      t.deepEqual(await world.read(volume), { rows: "1" });
    });

    test(`${name}, ${type}: recovery leaves a volume alone that it is not given`, async (t) => {
      const { world, volume } = await start(t);
      await (await world.open()).recover([]);
      t.deepEqual(await world.read(volume), { rows: "1" });
    });

    test(`${name}, ${type}: a destroy removes the data, and can be repeated after a restart`, async (t) => {
      const { world, volumes, volume } = await start(t);
      await volumes.destroy(volume);
      t.deepEqual(await world.read(volume), {});
      await t.notThrowsAsync((await world.open()).destroy(volume));
    });

    test(`${name}, ${type}: a create that is called during a destroy gives an empty volume`, async (t) => {
      const { world, volumes, volume } = await start(t);
      await Promise.all([volumes.destroy(volume), volumes.create(volume)]);
      await world.write(volume, "new", "2");
      t.deepEqual(await world.read(volume), { new: "2" });
    });

    test(`${name}, ${type}: the destroy of another role's volume with the same id removes nothing`, async (t) => {
      const { world, volumes, volume } = await start(t);
      await volumes.destroy({ ...volume, role: "db/other" });
      t.deepEqual(await world.read(volume), { rows: "1" });
    });
  }

  test(`${name}: volumes with similar or hostile names are separate`, async (t) => {
    const world = await make(t);
    const volumes = await world.open();
    const ids = ["b", "B", "..", ".", "", "../db/b", "a\nb", "%", "-rf", "$(x) y", "x".repeat(300), "x".repeat(301), "\ud800", "\ud801"];
    const all = [
      ...ids.map((id) => volumeSpec({ role: "a", id })),
      ...["a/b", "a b", "a/b/c", ".state"].map((role) => volumeSpec({ role, id: "b" })),
    ];
    for (const [at, volume] of all.entries()) {
      await volumes.create(volume);
      await world.write(volume, "number", String(at));
    }
    for (const [at, volume] of all.entries()) {
      t.deepEqual(await world.read(volume), { number: String(at) });
      await volumes.destroy(volume);
    }
  });
}

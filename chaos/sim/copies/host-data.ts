/** The data of services with copies on one simulated host. It lets their instances write, and records every change of a volume set. */
import type { SetKey, SnapshotStore } from "../../../src/core/interfaces/snapshot-store.ts";
import type { VolumeSpec } from "../../../src/core/model/volumes/volume-spec.ts";
import { type CopyObservations, type Data, WRITE_MS } from "../../history/copy-events.ts";
import type { Unrecorded } from "../../history/event.ts";
import type { MemoryVolumes } from "../../twins/memory-volumes.ts";
import type { Chance } from "../world/chance.ts";
import type { SimDisks } from "../world/disk.ts";
import { type Contents, MemorySnapshots, type StoreCall } from "../world/snapshot-store.ts";
import type { SimProcess } from "../world/virtual-time.ts";

type Files = Map<string, string>;

/** Transfers and conversions are slow, so that faults meet them. Other calls take as long as a write to the journal. */
const TYPICAL_MS: Partial<Record<StoreCall, number>> = { create: 400, dissolve: 400, send: 80, receive: 60, restore: 60, takeSnapshot: 30 };

export class HostData {
  readonly snapshots: MemorySnapshots;
  readonly #host: string;
  readonly #volumes: MemoryVolumes;
  readonly #disks: SimDisks;
  readonly #chance: Chance;
  readonly #write: (event: Unrecorded) => void;
  /** By task: makes its last write. */
  readonly #writers = new Map<string, () => void>();

  constructor(host: string, volumes: MemoryVolumes, disks: SimDisks, chance: Chance, write: (event: Unrecorded) => void) {
    this.#host = host;
    this.#volumes = volumes;
    this.#disks = disks;
    this.#chance = chance;
    this.#write = write;
    this.snapshots = new MemorySnapshots(volumes);
    this.snapshots.onCall = (change, { key, state, snapshots, volumes: stored }, snapshot) => {
      const kept = change === "dissolve" ? [] : [...snapshots.values()];
      const contents = snapshots.get(snapshot ?? "");
      const holds = latestOf([stored.map(({ files }) => files), ...kept]);
      const data = contents && latestOf([contents]);
      this.#record("setChanged", { host, volume: setNameOf(key), change, state: stateOf(state), snapshot, data, snapshots: kept.length, holds });
    };
  }

  /** The instances that run now. */
  get writers(): string[] {
    return [...this.#writers.keys()];
  }

  /** A call takes effect only if the process is alive when its time has passed. */
  open(process: SimProcess): SnapshotStore {
    const { syncMs } = this.#disks.work;
    const delay = (call: StoreCall, key?: SetKey): Promise<void> => {
      const disk = this.#disks.of(key && this.snapshots.setOf(key)?.volumes[0]?.spec);
      return new Promise((resolve) => disk.after(this.#chance.tailed(TYPICAL_MS[call] ?? syncMs), () => process.deliver(resolve)));
    };
    return this.snapshots.open(delay);
  }

  instanceStarted(task: string, environment: Readonly<Record<string, string>>, specs: readonly VolumeSpec[]): void {
    const { time } = this.#disks.work;
    const volumes = specs.map((spec): Files => this.#volumes.find(spec)?.files ?? new Map());
    const found = latestOf([volumes]);
    const set = this.snapshots.setOf(specs[0]!);
    const place = { service: environment["MARATHON_APP_ID"]!, index: Number(environment["MESARCH_INSTANCE_INDEX"]), host: this.#host };
    this.#record("writerStart", { task, ...place, volume: setNameOf(specs[0]!), state: set && stateOf(set.state), found });
    if (set?.hasLiveFiles === false || volumes.some((files) => Object.entries(found).some(([name, at]) => Number(files.get(name)) !== at))) {
      this.#write({ actor: `agent/${this.#host}`, kind: "observe", op: "complaint", value: { of: task, message: "its volumes are incomplete" } });
    }
    const writeNow = (): void => volumes.forEach((files) => files.set(task, String(time.now)));
    const keepWriting = (): void => {
      if (!this.#writers.has(task)) return;
      writeNow();
      time.after(WRITE_MS, keepWriting);
    };
    this.#writers.set(task, writeNow);
    keepWriting();
  }

  taskEnded(task: string): void {
    this.#writers.get(task)?.();
    if (this.#writers.delete(task)) this.#record("writerEnd", { task });
  }

  /** Called before the volume's data is removed. */
  removing(spec: VolumeSpec, change: "destroy" | "erase"): void {
    const set = this.snapshots.setOf(spec);
    if (this.#volumes.find(spec) === undefined) return;
    this.#record("setChanged", { host: this.#host, volume: setNameOf(spec), change, state: set && stateOf(set.state), snapshots: 0, holds: {} });
  }

  #record<K extends keyof CopyObservations>(op: K, value: CopyObservations[K]): void {
    this.#write({ actor: `agent/${this.#host}`, kind: "observe", op, value } as Unrecorded);
  }
}

/** The services framework names the volumes of a set by the label of their reservation and a number. */
function setNameOf({ id }: Pick<VolumeSpec, "id">): string {
  return id.slice(0, id.lastIndexOf("-"));
}

/** The agent stores more than this. */
function stateOf({ lineage, generation, role }: NonNullable<CopyObservations["writerStart"]["state"]>): CopyObservations["writerStart"]["state"] {
  return { lineage, generation, role };
}

function latestOf(all: readonly Contents[]): Data {
  const data: Record<string, number> = {};
  for (const files of all.flat()) for (const [task, at] of files) data[task] = Math.max(data[task] ?? 0, Number(at));
  return data;
}

/** The persistent volumes of a simulated host. They outlive its agents and its reboots. Each task that starts on one adds a file to it. */
import type { TaskVolumes } from "../../../src/core/interfaces/task-volumes.ts";
import type { Volumes } from "../../../src/core/interfaces/volumes.ts";
import type { VolumeSpec } from "../../../src/core/model/volumes/volume-spec.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import type { Unrecorded } from "../../history/event.ts";
import { MemoryVolumes } from "../../twins/memory-volumes.ts";
import type { Chance } from "./chance.ts";
import { HostData } from "../copies/host-data.ts";
import type { SimDisks } from "./disk.ts";
import type { SimProcess } from "./virtual-time.ts";

/** Removing data is slow, so that faults and later operations overlap with it. */
const DESTROY_MS = 700;

export class SimVolumes {
  /** Only in plans with copies. */
  readonly copied: HostData | undefined;
  readonly #host: string;
  readonly #disks: SimDisks;
  readonly #chance: Chance;
  readonly #write: (event: Unrecorded) => void;
  readonly #data = new MemoryVolumes();
  /** By run. */
  readonly #mounted = new Map<string, readonly VolumeSpec[]>();
  /** By task. A volume that was moved here also has the files of tasks that ran elsewhere. */
  readonly #used = new Map<string, readonly VolumeSpec[]>();

  constructor(host: string, disks: SimDisks, chance: Chance, write: (event: Unrecorded) => void, hasCopies: boolean) {
    this.copied = hasCopies ? new HostData(host, this.#data, disks, chance, write) : undefined;
    this.#host = host;
    this.#disks = disks;
    this.#chance = chance;
    this.#write = write;
  }

  /** The volumes on disk, as "role id". */
  get stored(): string[] {
    return [...this.#data.stored.values()].map(({ spec }) => `${spec.role} ${spec.id}`);
  }

  clear(): void {
    for (const { spec } of this.#data.stored.values()) this.copied?.removing(spec, "erase");
    this.#data.stored.clear();
  }

  taskStarted(runId: string, task: string, environment: Readonly<Record<string, string>>): void {
    const volumes = this.#mounted.get(runId) ?? [];
    this.#used.set(task, volumes);
    if (this.copied !== undefined && volumes.length > 0) return this.copied.instanceStarted(task, environment, volumes);
    for (const volume of volumes) {
      const files = this.#data.find(volume)?.files;
      this.#write({ actor: `witness/${runId}`, kind: "observe", op: "witnessVolume", value: { task, found: [...(files?.keys() ?? [])] } });
      files?.set(task, "");
    }
  }

  /** The ports of one agent process. */
  open(process: SimProcess): { readonly volumes: Volumes; readonly taskVolumes: TaskVolumes } {
    const { syncMs } = this.#disks.work;
    let previous: Promise<unknown> = Promise.resolve();
    const inOrder = (typicalMs: number, change: () => Promise<void>): Promise<void> => {
      const done = previous.then(() => this.#after(process, typicalMs, change));
      previous = done.catch(() => {});
      return done;
    };
    const volumes: Volumes = {
      recover: (all) => this.#data.recover(all),
      create: (volume) => inOrder(syncMs, () => this.#unlessFull(() => this.#data.create(volume))),
      resize: (volume) => inOrder(syncMs, () => this.#unlessFull(() => this.#data.resize(volume))),
      destroy: (volume) => inOrder(DESTROY_MS, () => this.#destroy(volume)),
    };
    const taskVolumes: TaskVolumes = {
      prepare: async (spec, { own }) => {
        const specs = own.map(({ volume }) => volume);
        // Like the real adapter, it makes up for a create that failed.
        for (const volume of specs) await this.#after(process, syncMs, () => this.#data.create(volume), volume);
        this.#mounted.set(spec.runId, specs);
        return spec;
      },
      attach: async () => {},
      detach: async () => {},
      directoryOf: () => undefined,
      measure: () => {},
      usedBytes: () => undefined,
    };
    return { volumes, taskVolumes };
  }

  async #unlessFull(change: () => Promise<void>): Promise<void> {
    if (this.#disks.work.full) throw new MesarchError("exhausted", "no space left on the device");
    await change();
  }

  #destroy(volume: VolumeSpec): Promise<void> {
    const hasUsedIt = (task: string): boolean => this.#used.get(task)?.some(({ id }) => id === volume.id) === true;
    const writers = [...(this.#data.find(volume)?.files.keys() ?? [])].filter((task) => this.copied === undefined || hasUsedIt(task));
    this.copied?.removing(volume, "destroy");
    if (writers.length > 0) this.#write({ actor: `agent/${this.#host}`, kind: "observe", op: "volumeRemoved", value: { writers } });
    return this.#data.destroy(volume);
  }

  /** Never settles if the process dies first. */
  #after(process: SimProcess, typicalMs: number, change: () => Promise<void>, used?: VolumeSpec): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#disks.of(used).after(this.#chance.tailed(typicalMs), () => {
        if (!process.alive) return;
        change().then(
          () => process.deliver(resolve),
          (error: unknown) => process.deliver(() => reject(error as Error)),
        );
      });
    });
  }
}

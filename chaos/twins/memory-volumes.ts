import type { Volumes } from "../../src/core/interfaces/volumes.ts";
import { volumeKey, type VolumeSpec } from "../../src/core/model/volumes/volume-spec.ts";

export interface StoredVolume {
  spec: VolumeSpec;
  /** File contents by name. */
  readonly files: Map<string, string>;
}

/** Volumes in memory. It stands for the disk, so pass the same instance to each process of one agent. */
export class MemoryVolumes implements Volumes {
  /** By `volumeKey`. */
  readonly stored = new Map<string, StoredVolume>();
  /** Called before each change. It may delay the change, or reject to make it fail. */
  beforeChange: (change: "create" | "resize" | "destroy", volume: VolumeSpec) => Promise<void> | void = () => {};
  #previous: Promise<unknown> = Promise.resolve();

  find(volume: VolumeSpec): StoredVolume | undefined {
    return this.stored.get(volumeKey(volume));
  }

  async recover(volumes: readonly VolumeSpec[]): Promise<void> {
    await Promise.allSettled(volumes.map((volume) => this.create(volume)));
  }

  create(volume: VolumeSpec): Promise<void> {
    return this.#change("create", volume, () => this.#put(volume));
  }

  resize(volume: VolumeSpec): Promise<void> {
    return this.#change("resize", volume, () => this.#put(volume));
  }

  destroy(volume: VolumeSpec): Promise<void> {
    return this.#change("destroy", volume, () => void this.stored.delete(volumeKey(volume)));
  }

  #put(spec: VolumeSpec): void {
    this.stored.set(volumeKey(spec), { spec, files: this.find(spec)?.files ?? new Map<string, string>() });
  }

  #change(change: "create" | "resize" | "destroy", volume: VolumeSpec, apply: () => void): Promise<void> {
    const done = this.#previous.then(() => this.beforeChange(change, volume)).then(apply);
    this.#previous = done.catch(() => {});
    return done;
  }
}

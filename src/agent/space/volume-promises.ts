/** Adds up what plain volumes may still write. A volume with a file system of its own is on another device, and has its blocks already. */
import { stat } from "node:fs/promises";
import type { TaskVolumes } from "../../core/interfaces/task-volumes.ts";
import { volumeKey, type VolumeSpec } from "../../core/model/volumes/volume-spec.ts";

/** A volume keeps its space for this long after its last task, which may have crashed on the full disk. */
const IDLE_MS = 3_600_000;

export interface PromisedSpace {
  /** By device number. */
  readonly bytes: ReadonlyMap<number, number>;
  /** Whether a volume is left out, because it has not been measured yet. */
  readonly hasUnmeasured: boolean;
}

export class VolumePromises {
  readonly #volumes: Pick<TaskVolumes, "directoryOf" | "usedBytes">;
  readonly #known = new Map<string, { readonly volume: VolumeSpec; readonly usedBytes: number | undefined; readonly usedAt: number }>();

  constructor(volumes: Pick<TaskVolumes, "directoryOf" | "usedBytes">) {
    this.#volumes = volumes;
  }

  async sum(inUse: Iterable<VolumeSpec>, now: number): Promise<PromisedSpace> {
    let hasUnmeasured = false;
    for (const volume of inUse) {
      if (volume.disk.type === "MOUNT" || this.#volumes.directoryOf(volume) === undefined) continue;
      const usedBytes = this.#volumes.usedBytes(volume) ?? this.#known.get(volumeKey(volume))?.usedBytes;
      this.#known.set(volumeKey(volume), { volume, usedBytes, usedAt: now });
      hasUnmeasured ||= usedBytes === undefined;
    }
    const bytes = new Map<number, number>();
    for (const [key, { volume, usedBytes, usedAt }] of this.#known) {
      const directory = now - usedAt < IDLE_MS ? this.#volumes.directoryOf(volume) : undefined;
      const device = directory === undefined ? undefined : await deviceOf(directory);
      if (device === undefined) this.#known.delete(key);
      else if (usedBytes !== undefined) bytes.set(device, (bytes.get(device) ?? 0) + Math.max(0, volume.bytes - usedBytes));
    }
    return { bytes, hasUnmeasured };
  }
}

/** Returns undefined if the path cannot be reached. */
export async function deviceOf(path: string): Promise<number | undefined> {
  return (await stat(path).catch(() => undefined))?.dev;
}

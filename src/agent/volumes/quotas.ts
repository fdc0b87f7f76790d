/** Project quotas for volumes, on the disks that have them. */
import { existsSync } from "node:fs";
import { rm, symlink } from "node:fs/promises";
import { join, relative } from "node:path";
import { ProjectQuotas, type ProjectQuotasOptions } from "../containers/disk/project-quotas.ts";
import type { VolumePaths } from "./layout.ts";

export type QuotaOptions = Pick<ProjectQuotasOptions, "onProblem" | "mounts" | "path">;

export class VolumeQuotas {
  readonly #options: QuotaOptions;
  /** By the state directory of the disk. */
  readonly #disks = new Map<string, Promise<ProjectQuotas | undefined>>();

  constructor(options: QuotaOptions) {
    this.#options = options;
  }

  /** Does nothing if the disk has no project quotas, or if the volume has none yet and `isWanted` is false. */
  async limit(paths: VolumePaths, bytes: number, isWanted: boolean): Promise<void> {
    const { state, name, directory } = paths;
    const quotas = await this.#quotasOf(state);
    if (quotas === undefined || !(isWanted || quotas.has(name))) return;
    await symlink(relative(state, directory), linkOf(state, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "EEXIST") throw error;
    });
    await quotas.limit(name, bytes);
  }

  async areAvailable({ state }: VolumePaths): Promise<boolean> {
    return (await this.#quotasOf(state)) !== undefined;
  }

  has({ state, name }: VolumePaths): boolean {
    return existsSync(linkOf(state, name));
  }

  async release({ state, name }: VolumePaths): Promise<void> {
    await (await this.#quotasOf(state))?.release(name);
    await rm(linkOf(state, name), { force: true });
  }

  #quotasOf(state: string): Promise<ProjectQuotas | undefined> {
    // xfs_quota(8) splits its command at spaces, which the directory of a volume may have.
    const sandbox = (name: string): string => `${linkOf(state, name)}/.`;
    const quotas = this.#disks.getOrInsertComputed(state, () => ProjectQuotas.open({ ...this.#options, directory: join(state, "quotas"), sandbox }));
    quotas.catch(() => this.#disks.delete(state));
    return quotas;
  }
}

function linkOf(state: string, name: string): string {
  return join(state, `${name}.link`);
}

/** Records of the storage of volumes. The journal decides which volumes exist; a record proves that one was made. */
import { existsSync } from "node:fs";
import { readdir, readFile, realpath, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { SetState } from "../../core/model/volumes/copy-tasks.ts";
import type { VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { mountPoints } from "../../util/files/remove-tree.ts";
import { replaceFile, syncDirectory } from "../../util/files/replace-file.ts";
import type { Access } from "./access.ts";
import { hashOf } from "./layout.ts";
import { rewriteFile, sparesOf } from "./rewrite-file.ts";

export interface VolumeRecord {
  /** Identifies the journal that has the volume. After a journal is lost, its volumes belong to no agent. */
  readonly journal: string;
  readonly role: string;
  readonly id: string;
  /** For operators who read the record. */
  readonly directory: string;
  readonly bytes: number;
  /** False while the volume is being created. */
  readonly isComplete: boolean;
  /** Whether the data is in a file system of its own, which must be mounted on the directory. */
  readonly hasImage: boolean;
  /** Absent until a task has used the volume. */
  readonly access?: Access | undefined;
  /** The name of the set whose image has the data. `hasImage` is true then. */
  readonly set?: string | undefined;
}

export interface SetRecord {
  readonly journal: string;
  /** Random, so that no later set meets what this one left behind. */
  readonly name: string;
  /** `plain`: the volumes' own files count. `converted`: the image counts, and plain files may be left. `ready`: none are left. */
  readonly phase: "plain" | "converted" | "ready";
  /** As they were when the set was created. The image is on the disk of the first. */
  readonly volumes: readonly VolumeSpec[];
  readonly state: SetState;
  /** The set grows with its files for as long as its volumes have this total size. Another size is one that the owner has chosen. */
  readonly growsAtBytes?: number | undefined;
}

export class VolumeRecords {
  readonly #directory: string;

  constructor(workDirectory: string) {
    this.#directory = join(workDirectory, "volume-records");
  }

  async read(name: string): Promise<VolumeRecord | undefined> {
    const text = await readIfPresent(this.#path(name));
    return text === undefined ? undefined : (JSON.parse(text) as VolumeRecord);
  }

  async write(name: string, record: VolumeRecord): Promise<void> {
    await this.#writeLine(this.#path(name), JSON.stringify(record));
  }

  async remove(name: string): Promise<void> {
    await rm(this.#path(name), { force: true });
    await syncDirectory(this.#directory);
  }

  async setNames(): Promise<string[]> {
    const files = existsSync(this.#directory) ? await readdir(this.#directory) : [];
    return files.flatMap((file) => /^set-([\da-f-]+)\.json$/.exec(file)?.[1] ?? []);
  }

  async readSet(name: string): Promise<SetRecord | undefined> {
    const text = await readIfPresent(this.#path(`set-${name}`));
    return text === undefined ? undefined : (JSON.parse(text) as SetRecord);
  }

  async writeSet(record: SetRecord): Promise<void> {
    const [path, line] = [this.#path(`set-${record.name}`), JSON.stringify(record)];
    // Each round changes the record, also while the host's disk is full.
    await (existsSync(path) ? rewriteFile(path, `${line}\n`) : this.#writeLine(path, line));
  }

  async removeSet(name: string): Promise<void> {
    for (const spare of sparesOf(this.#path(`set-${name}`))) await rm(spare, { force: true });
    await this.remove(`set-${name}`);
  }

  /**
   * Rejects with `unavailable` unless the root of a PATH or MOUNT disk is on the same mount point as when it was first used. Otherwise the
   * empty directory below a missing mount would pass for the disk. Returns whether the disk was used before.
   */
  async checkDisk(root: string): Promise<boolean> {
    const expected = (await readIfPresent(this.#diskPath(root)))?.slice(0, -1);
    if (expected === undefined) return false;
    const found = await mountPointOf(root).catch(() => undefined);
    if (found === expected) return true;
    const now = found === undefined ? "does not exist" : `is on the file system at ${found}`;
    throw new MesarchError("unavailable", `the disk ${root} ${now}, but was on the file system at ${expected} when it was first used`, {
      remedy: `Mount the disk. If its data was moved on purpose, delete ${this.#diskPath(root)}.`,
    });
  }

  async rememberDisk(root: string): Promise<void> {
    await this.#writeLine(this.#diskPath(root), await mountPointOf(root));
  }

  async #writeLine(path: string, line: string): Promise<void> {
    if (!existsSync(this.#directory)) {
      await makeDirectory(this.#directory, 0o700);
      await syncDirectory(dirname(this.#directory));
    }
    await replaceFile(path, `${line}\n`, { mode: 0o600, isDurable: true });
  }

  #path(name: string): string {
    return join(this.#directory, `${name}.json`);
  }

  #diskPath(root: string): string {
    return join(this.#directory, `disk-${hashOf([root])}`);
  }
}

async function mountPointOf(path: string): Promise<string> {
  const real = join(await realpath(path), "/");
  const containing = (await mountPoints()).filter((point) => real.startsWith(join(point, "/")));
  return containing.reduce((longest, point) => (point.length > longest.length ? point : longest), "/");
}

function readIfPresent(path: string): Promise<string | undefined> {
  return readFile(path, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    return undefined;
  });
}

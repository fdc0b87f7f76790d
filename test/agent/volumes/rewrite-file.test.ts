import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { rewriteFile } from "../../../src/agent/volumes/rewrite-file.ts";

/**
 * Models what a power loss can leave at one path. A write is garbage until its file is synced, and the name may lead to any file that it
 * has had since the directory was last synced.
 */
class PowerLossModel {
  /** Everything that the path could have contained after a power loss, at any time so far. */
  readonly outcomes = new Set<string>();
  readonly #path: string;
  /** By inode. */
  readonly #durable = new Map<number, string>();
  #inodes = new Set<number>();

  constructor(t, directory: string, path: string) {
    this.#path = path;
    this.#durable.set(statSync(path).ino, readFileSync(path, "utf8"));
    this.#observe();
    const { open, rename } = fs;
    fs.open = async (name, ...options) => {
      const file = await open(name, ...options);
      if (String(name).startsWith(directory)) this.#watch(file, name);
      return file;
    };
    fs.rename = (...names) => rename(...names).then(() => this.#observe());
    syncBuiltinESMExports();
    t.teardown(() => {
      Object.assign(fs, { open, rename });
      syncBuiltinESMExports();
    });
  }

  /** The possible contents of the path after a power loss now. */
  get current(): string[] {
    return Array.from(this.#inodes, (inode) => this.#durable.get(inode) ?? "garbage");
  }

  #watch(file, name: string): void {
    const stats = statSync(name);
    const { writeFile, sync } = file;
    file.writeFile = (...args) => {
      this.#durable.delete(stats.ino);
      this.#observe();
      return writeFile.apply(file, args);
    };
    file.sync = async () => {
      await sync.call(file);
      if (stats.isDirectory()) this.#inodes = new Set();
      else this.#durable.set(stats.ino, readFileSync(name, "utf8"));
      this.#observe();
    };
  }

  #observe(): void {
    this.#inodes.add(statSync(this.#path).ino);
    for (const content of this.current) this.outcomes.add(content);
  }
}

test.serial("a power loss during a rewrite leaves a whole version, and after it the new one", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-rewrite-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "set.json");
  const versions = ["the first version", "the second", "third"];
  writeFileSync(path, versions[0]);
  const disk = new PowerLossModel(t, directory, path);
  for (const text of versions.slice(1)) {
    await rewriteFile(path, text);
    t.deepEqual(disk.current, [text]);
  }
  t.deepEqual([...disk.outcomes], versions);
});

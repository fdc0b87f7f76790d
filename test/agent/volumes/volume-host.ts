/** Disks in a temporary directory. */
import type { ExecutionContext } from "ava";
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HostVolumes, type HostVolumesOptions } from "../../../src/agent/volumes/host-volumes.ts";
import { volumePaths } from "../../../src/agent/volumes/layout.ts";
import type { VolumeSpec } from "../../../src/core/model/volumes/volume-spec.ts";
import type { VolumesWorld } from "../../contracts/volumes-contract.ts";
import { unmountBelow } from "../../../src/cli/dev/unmount-below.ts";

export class VolumeHost implements VolumesWorld {
  readonly directory: string;
  readonly work: string;
  readonly disks: { readonly ROOT: { type: "ROOT" }; readonly PATH: { type: "PATH"; root: string }; readonly MOUNT: { type: "MOUNT"; root: string } };
  readonly problems: unknown[] = [];

  private constructor(directory: string) {
    this.directory = directory;
    this.work = join(directory, "work");
    this.disks = {
      ROOT: { type: "ROOT" },
      PATH: { type: "PATH", root: join(directory, "path") },
      MOUNT: { type: "MOUNT", root: join(directory, "mount") },
    };
  }

  static async make(t: ExecutionContext): Promise<VolumeHost> {
    const host = new VolumeHost(await mkdtemp(join(tmpdir(), "mesarch-volumes-")));
    t.teardown(async () => {
      unmountBelow(host.directory);
      await rm(host.directory, { recursive: true, force: true });
    });
    await chmod(host.directory, 0o755);
    for (const each of [host.work, host.disks.MOUNT.root]) await mkdir(each, 0o755);
    return host;
  }

  open(changes: Partial<HostVolumesOptions> = {}): Promise<HostVolumes> {
    const onProblem = (problem: unknown): void => void this.problems.push(problem);
    return HostVolumes.open({ workDirectory: this.work, journal: () => "first", limits: "off", spareBytes: 0, onProblem, ...changes });
  }

  pathOf(volume: VolumeSpec, ...below: string[]): string {
    return join(volumePaths(this.work, volume).directory, ...below);
  }

  async write(volume: VolumeSpec, name: string, content: string): Promise<void> {
    await writeFile(this.pathOf(volume, name), content);
  }

  async read(volume: VolumeSpec): Promise<Record<string, string>> {
    const names = await readdir(this.pathOf(volume)).catch(() => []);
    return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await readFile(this.pathOf(volume, name), "utf8")] as const)));
  }
}

/** A host whose two volumes can become a set, with the means to restart its agent and to reboot it. */
import type { ExecutionContext } from "ava";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { HostVolumes, HostVolumesOptions } from "../../../../src/agent/volumes/host-volumes.ts";
import { unmountBelow } from "../../../../src/cli/dev/unmount-below.ts";
import type { SetRole } from "../../../../src/core/model/volumes/copy-tasks.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../../src/util/programs/run-program.ts";
import { DATA, NEVER, SET, stateOf } from "../../../contracts/snapshot-store-contract.ts";
import { VolumeHost } from "../volume-host.ts";

export const ROWS = [{ rows: "data" }, { rows: "log" }];

export async function shell(script: string, cwd = "/"): Promise<string> {
  return (await runProgram("sh", ["-ec", script], { timeoutMs: TOOL_TIMEOUT_MS, cwd, env: { PATH: process.env["PATH"] } })).stdout.trim();
}

export class SetHost {
  readonly disks: VolumeHost;
  readonly state: string;
  volumes!: HostVolumes;
  readonly #options: Partial<HostVolumesOptions>;

  constructor(disks: VolumeHost, options: Partial<HostVolumesOptions> = {}) {
    this.disks = disks;
    this.state = join(disks.work, "volumes/.state");
    this.#options = options;
  }

  /** Without a role, the volumes stay plain. Those of a copy are empty, and the others have `ROWS`. */
  static async start(t: ExecutionContext, role?: SetRole, options: Partial<HostVolumesOptions> = {}): Promise<SetHost> {
    return new SetHost(await VolumeHost.make(t), options).fill(role);
  }

  get store(): HostVolumes["snapshots"] {
    return this.volumes.snapshots;
  }

  /** Where the image of the set is mounted. */
  get root(): string {
    return join(
      this.state,
      this.stateFiles().find((name) => name.startsWith("set-"))!,
    );
  }

  async fill(role: SetRole | undefined): Promise<this> {
    await this.restart();
    if (role !== "copy") for (const volume of SET) await this.disks.write(volume, "rows", volume.id);
    if (role !== undefined) await this.store.create(SET, stateOf(role), NEVER);
    return this;
  }

  async restart(): Promise<void> {
    this.volumes = await this.disks.open(this.#options);
    await this.volumes.recover(SET);
  }

  async reboot(): Promise<void> {
    unmountBelow(join(this.disks.work, "volumes"));
    await this.restart();
  }

  use(uid: number, holder: string): Promise<string> {
    return this.volumes.use(DATA, { uid, gid: uid, holder, isReadOnly: false });
  }

  /** Runs a script in the first volume. */
  run(script: string): Promise<string> {
    return shell(script, this.disks.pathOf(DATA));
  }

  files(): Promise<Record<string, string>[]> {
    return Promise.all(SET.map((volume) => this.disks.read(volume)));
  }

  stateFiles(): string[] {
    return readdirSync(this.state).toSorted();
  }

  async loopDevices(): Promise<string[]> {
    return (await shell("losetup -n -O DIO,BACK-FILE")).split("\n").filter((line) => line.includes(this.disks.directory));
  }
}

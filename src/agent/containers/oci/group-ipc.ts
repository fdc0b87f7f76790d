/** Keeps the IPC namespace and the shared memory of each task group mounted in a directory, whichever of its tasks run. */
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { runExclusively } from "../../util/run-exclusively.ts";
import type { GroupIpc, SharedIpc } from "../../../core/interfaces/group-ipc.ts";
import { DEFAULT_SHM_BYTES } from "./filesystem.ts";

const LIMIT_MS = 30_000;

/** Both scripts complete what an interrupted one began. $1 is the group's directory. */
const CREATE = `cd "$1" && mkdir -p shm && { [ -e namespace ] || touch namespace; } &&
  { [ "$(stat -c %d namespace)" != "$(stat -c %d .)" ] || unshare --ipc=namespace true; } &&
  { mountpoint -q shm || mount -t tmpfs -o "nosuid,noexec,nodev,mode=1777,size=$2" shm "$1/shm"; }`;
const REMOVE = `umount --lazy "$1/shm" "$1/namespace" 2> /dev/null
  rm -f "$1/namespace" && { [ ! -d "$1/shm" ] || rmdir "$1/shm"; } && rmdir "$1"`;

export class MountedGroupIpc implements GroupIpc {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async join(runId: string, shmBytes = DEFAULT_SHM_BYTES): Promise<SharedIpc> {
    const group = join(this.#directory, runId);
    await makeDirectory(group, 0o700);
    await runScript("created", CREATE, group, String(shmBytes));
    return { namespace: join(group, "namespace"), shm: join(group, "shm") };
  }

  async release(runId: string): Promise<void> {
    const group = join(this.#directory, runId);
    if (existsSync(group)) await runScript("removed", REMOVE, group);
  }

  async list(): Promise<string[]> {
    return existsSync(this.#directory) ? readdir(this.#directory) : [];
  }
}

async function runScript(action: string, script: string, group: string, ...more: readonly string[]): Promise<void> {
  const { status, stderr } = await runExclusively({ lock: group, limitMs: LIMIT_MS }, "sh", "-c", script, "sh", group, ...more);
  if (status !== 0) throw new MesarchError("unavailable", `the shared memory of the task group cannot be ${action}: ${printable(stderr.trim())}`);
}

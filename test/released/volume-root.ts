/** A backup contains the path /volumes, so its script needs a root directory with that folder. */
import { execFile } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

/** The new root has every top-level folder of the host. Its mounts exist only in the script's namespace. */
const ENTER = `
  mount -t tmpfs root root
  for folder in /*/; do mkdir "root$folder"; mount --rbind "$folder" "root$folder"; done
  mkdir -p root/volumes
  mount --bind volumes root/volumes
  exec chroot root sh -c "$0"`;
const KEYS = { RESTIC_PASSWORD: "password", AWS_ACCESS_KEY_ID: "unused", AWS_SECRET_ACCESS_KEY: "unused" };

/** Runs a script of backups, which sees `directory`/volumes as /volumes. Resolves with its output, or rejects if it fails. Needs root. */
export async function runWithVolumes(directory: string, script: string, variables: Readonly<Record<string, string>>): Promise<string> {
  await mkdir(join(directory, "root"), { recursive: true });
  const env = { ...variables, ...KEYS, PATH: process.env["PATH"], MESOS_SANDBOX: directory };
  return (await promisify(execFile)("unshare", ["--mount", "sh", "-ec", ENTER, script], { cwd: directory, env })).stdout;
}

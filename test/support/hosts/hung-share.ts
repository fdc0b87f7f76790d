/** A FUSE file system without a server: every access waits, as on a network share that hangs. It is in a mount namespace of its own. */
import type { ExecutionContext } from "ava";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { missingUnless, Root } from "../prerequisites.ts";

export const Fuse = { missing: Root.missing ?? missingUnless(existsSync("/dev/fuse"), "FUSE") };

const MOUNT = "exec 3<> /dev/fuse && mount -i -n -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 share /mnt && echo mounted && read -r _";

/** Returns the share's path. When the test ends, the waiting calls fail. */
export async function hungShare(t: ExecutionContext): Promise<string> {
  const holder = spawn("unshare", ["--mount", "/bin/sh", "-c", MOUNT], { stdio: ["pipe", "pipe", "inherit"] });
  t.teardown(() => void holder.kill("SIGKILL"));
  const [output] = await Promise.race([once(holder.stdout, "data"), once(holder, "exit")]);
  if (String(output) !== "mounted\n") throw new Error("FUSE cannot be mounted");
  return `/proc/${holder.pid}/root/mnt`;
}

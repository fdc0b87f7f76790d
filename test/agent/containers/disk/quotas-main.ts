/** Fills a sandbox on a disk with project quotas, and prints how much was written. Run it in a separate mount namespace. */
import { execFileSync, spawnSync } from "node:child_process";
import { chownSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ProjectQuotas } from "../../../../src/agent/containers/disk/project-quotas.ts";

const root = mkdtempSync(join(tmpdir(), "mesarch-quotas-"));
const disk = join(root, "disk");
mkdirSync(disk);
execFileSync("sh", ["-c", 'truncate -s 16M image && mkfs.ext4 -q -O quota,project image && mount -o loop,prjquota image "$1"', "sh", disk], {
  cwd: root,
});
const runId = "a".repeat(32);
const sandbox = join(disk, runId);
const onProblem = (problem: unknown): never => {
  throw problem;
};
const quotas = (await ProjectQuotas.open({ directory: join(disk, "quotas"), sandbox: () => sandbox, onProblem }))!;
await quotas.limit(runId, 1024 * 1024);
chownSync(sandbox, 1, 1);
// Write as another user, because root can exceed quotas.
spawnSync("setpriv", ["--reuid=1", "--regid=1", "--clear-groups", "dd", "if=/dev/zero", "of=file", "bs=4096", "count=512"], { cwd: sandbox });
const written = statSync(join(sandbox, "file")).size;
await quotas.remove(runId);
const removed = !existsSync(sandbox);
execFileSync("umount", [disk]);
rmSync(root, { recursive: true });
process.stdout.write(JSON.stringify({ written, removed }));

/** Exercises sandboxes that have their own file systems, and prints the results as JSON. Run it in a separate mount namespace. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LoopDisks } from "../../../../src/agent/containers/disk/loop-disks.ts";

const MEBIBYTE = 1024 * 1024;
const root = mkdtempSync(join(tmpdir(), "mesarch own-disks-"));
const directory = join(root, "disks");
const sandbox = (runId: string): string => join(root, "sandboxes", runId);
const [one, two] = ["a", "b"].map((digit) => digit.repeat(32)) as [string, string];
const problems: string[] = [];
const open = (isWanted = true): Promise<LoopDisks> =>
  LoopDisks.open({ directory, sandbox, isWanted, onProblem: (problem) => problems.push((problem as Error).message) });
const freeMebibytes = (runId: string): number => {
  const { bavail, bsize } = statfsSync(sandbox(runId));
  return (bavail * bsize) / MEBIBYTE;
};
const allocatedMebibytes = (runId: string): number => (statSync(join(directory, runId)).blocks * 512) / MEBIBYTE;
const failureOf = async (attempt: Promise<unknown>): Promise<string> =>
  attempt.then(
    () => "",
    (error: Error) => error.message.replaceAll(root, ""),
  );
const results: Record<string, unknown> = {};

const disks = await open();
await disks.limit(one, 4 * MEBIBYTE);
await disks.limit(two, 512 * MEBIBYTE);
results["rooms"] = [one, two].map(freeMebibytes);
results["isTaken"] = allocatedMebibytes(two) >= 512;
results["isEmpty"] = readdirSync(sandbox(one)).length === 0;
const { stderr } = spawnSync("dd", ["if=/dev/zero", "of=file", "bs=1M", "count=64"], {
  cwd: sandbox(one),
  encoding: "utf8",
  env: { ...process.env, LC_ALL: "C" },
});
results["filled"] = /No space left on device/.test(stderr);
writeFileSync(join(sandbox(two), "stdout"), "x");

// Growing a mounted file system requires CAP_SYS_RESOURCE.
results["grown"] = (await failureOf(disks.limit(one, 64 * MEBIBYTE))) || freeMebibytes(one) >= 64;

await disks.ended(two);
results["isGivenBack"] = allocatedMebibytes(two) < 100;

// Simulate an agent restart, and then a reboot.
const again = await open();
await again.limit(two, 512 * MEBIBYTE);
results["afterAgent"] = existsSync(join(sandbox(two), "stdout"));
execFileSync("umount", [sandbox(two)]);
results["unmounted"] = !existsSync(join(sandbox(two), "stdout"));
await open(false);
results["afterHost"] = existsSync(join(sandbox(two), "stdout"));

await again.empty(one);
results["emptied"] = readdirSync(sandbox(one)).length === 0 && freeMebibytes(one) >= 4;

const outside = join(root, "outside");
mkdirSync(outside);
writeFileSync(join(outside, "precious"), "x");
execFileSync("mount", ["--bind", outside, sandbox(one)]);
results["covered"] = await failureOf(again.remove(one));
results["precious"] = existsSync(join(outside, "precious")) && again.has(one);
execFileSync("umount", [sandbox(one)]);
mkdirSync(join(sandbox(one), "volume"));
execFileSync("mount", ["--bind", outside, join(sandbox(one), "volume")]);
results["busy"] = await failureOf(again.remove(one));
execFileSync("umount", [join(sandbox(one), "volume")]);
for (const runId of [one, two]) await again.remove(runId);
results["left"] = [...readdirSync(directory), ...readdirSync(join(root, "sandboxes")), ...problems];
results["preciousAfter"] = existsSync(join(outside, "precious"));
rmSync(root, { recursive: true });
process.stdout.write(JSON.stringify(results));

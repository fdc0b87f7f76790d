/** Run in a mount namespace of its own: collects sandboxes in which something is mounted, and prints what is left. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { SandboxCollector } from "../../../src/agent/sandboxes/sandbox-collector.ts";

const root = mkdtempSync(join(tmpdir(), "mesarch mounts-"));
const launchId = (n: number): string => n.toString(16).padStart(32, "0");
const sandbox = (n: number): string => join(root, "sandboxes", launchId(n));

mkdirSync(join(root, "outside"));
writeFileSync(join(root, "outside", "precious"), "x");
for (const n of [1, 2, 3, 4]) {
  mkdirSync(join(sandbox(n), "a", "b"), { recursive: true });
  writeFileSync(join(sandbox(n), "stdout"), "x");
}
/** Of the same file system; of another; in place of the sandbox itself. */
const points = [join(sandbox(1), "a", "b"), join(sandbox(2), "a"), sandbox(3)] as const;
execFileSync("mount", ["--bind", join(root, "outside"), points[0]]);
execFileSync("mount", ["-t", "tmpfs", "tmpfs", points[1]]);
execFileSync("mount", ["--bind", join(root, "outside"), points[2]]);
writeFileSync(join(points[1], "other"), "x");

const problems: string[] = [];
const onProblem = (id: string, error: unknown): void => void problems.push(`${parseInt(id, 16)}: ${(error as Error).message.replaceAll(root, "")}`);
const clock = new ManualClock();
const collector = new SandboxCollector({ directory: join(root, "sandboxes"), clock, isHeld: () => false, keepMs: 0, freeShare: 0, checkMs: 1e9, onProblem });
await collector.collect();
await collector.collect();
const kept = [join(root, "outside", "precious"), join(points[1], "other"), join(sandbox(1), "stdout"), join(sandbox(2), "stdout")].every(existsSync);
const unmounted = existsSync(sandbox(4));
for (const point of points) execFileSync("umount", [point]);
await collector.collect();
const left = [1, 2, 3, 4].filter((n) => existsSync(sandbox(n)));
await collector[Symbol.asyncDispose]();
const precious = existsSync(join(root, "outside", "precious"));
rmSync(root, { recursive: true });
process.stdout.write(JSON.stringify({ kept, unmounted, problems: problems.sort(), left, precious }));

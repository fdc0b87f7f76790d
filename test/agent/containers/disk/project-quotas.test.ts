import test, { type ExecutionContext } from "ava";
import { execFile } from "node:child_process";
import { chmod, mkdir, mkdtemp, readdir, readFile, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { HostDiskLimits } from "../../../../src/agent/containers/disk/host-disk-limits.ts";
import { ProjectQuotas } from "../../../../src/agent/containers/disk/project-quotas.ts";
import { SmallDisk } from "../../../support/hosts/small-disk.ts";

const MEBIBYTE = 1024 * 1024;
const RUNS = ["a", "b"].map((digit) => digit.repeat(32)) as [string, string];

/** Fakes a disk of this type, with tools that only log their arguments. */
async function setUp(t: ExecutionContext, type: string, settings = "rw,prjquota") {
  const root = await realpath(await mkdtemp(join(tmpdir(), "mesarch-quotas-")));
  t.teardown(() => rm(root, { recursive: true }));
  const callLog = join(root, "told");
  const mounts = join(root, "mountinfo");
  await writeFile(mounts, `1 0 8:1 / / rw - btrfs /dev/a rw\n2 1 8:2 / ${root} rw,noatime shared:1 - ${type} /dev/b ${settings}\n`);
  await mkdir(join(root, "tools"));
  const setTool = async (name: string, more = ""): Promise<void> => {
    await writeFile(join(root, "tools", name), `#!/bin/sh\necho "${name} $*" >> ${callLog}\n${more}\n`);
    await chmod(join(root, "tools", name), 0o755);
  };
  for (const name of ["chattr", "setquota", "xfs_quota"]) await setTool(name);
  const sandbox = (runId: string): string => join(root, "sandboxes", runId);
  const problems: string[] = [];
  const open = (): Promise<ProjectQuotas | undefined> =>
    ProjectQuotas.open({
      directory: join(root, "quotas"),
      sandbox,
      mounts,
      path: join(root, "tools"),
      onProblem: (problem) => problems.push((problem as Error).message),
    });
  /** Maps project ids to the placeholders P0, P1, ... in the logged calls. */
  const projects = new Map<string, string>();
  const takeCalls = async (): Promise<string[]> => {
    const text = await readFile(callLog, "utf8").catch(() => "");
    await rm(callLog, { force: true });
    const named = text.replace(/\b\d{10}\b/g, (project) => {
      if (!projects.has(project)) projects.set(project, `P${projects.size}`);
      return projects.get(project)!;
    });
    return named.replaceAll(root, "~").trimEnd().split("\n");
  };
  return { root, sandbox, setTool, problems, open, heard: takeCalls };
}

test("ext4: a sandbox keeps its project and limit across agent restarts, until it is removed", async (t) => {
  const w = await setUp(t, "ext4");
  const first = (await w.open())!;
  t.deepEqual(await w.heard(), ["setquota -P P0 0 4 0 0 ~", "chattr +P -p P0 ~/quotas/trial", "setquota -P P0 0 0 0 0 ~"]);
  await first.limit(RUNS[0], MEBIBYTE);
  await first.limit(RUNS[1], 1);
  const [one, two] = RUNS.map((runId) => `~/sandboxes/${runId}`);
  t.deepEqual(await w.heard(), ["setquota -P P1 0 1024 0 0 ~", `chattr +P -p P1 ${one}`, "setquota -P P2 0 1 0 0 ~", `chattr +P -p P2 ${two}`]);
  await writeFile(join(w.sandbox(RUNS[0]), "file"), "x");
  await rm(w.sandbox(RUNS[1]), { recursive: true });
  const next = (await w.open())!;
  t.deepEqual((await w.heard())[0], "setquota -P P2 0 0 0 0 ~");
  t.deepEqual(
    RUNS.map((runId) => next.has(runId)),
    [true, false],
  );
  await next.empty(RUNS[0]);
  t.deepEqual(await readdir(w.sandbox(RUNS[0])), []);
  await next.remove(RUNS[0]);
  t.deepEqual(await w.heard(), [`chattr +P -p P1 ${one}`, "setquota -P P1 0 0 0 0 ~"]);
  t.deepEqual([await readdir(join(w.root, "sandboxes")), await readdir(join(w.root, "quotas")), w.problems], [[], [], []]);
});

test("XFS: quotas are set with xfs_quota, and output on stderr counts as a failure", async (t) => {
  const w = await setUp(t, "xfs");
  const quotas = (await w.open())!;
  await w.heard();
  await quotas.limit(RUNS[0], MEBIBYTE);
  t.deepEqual(await w.heard(), ["xfs_quota -x -c limit -p bhard=1024k P1 ~", `xfs_quota -x -c project -s -d 0 -p ~/sandboxes/${RUNS[0]} P1 ~`]);
  await w.setTool("xfs_quota", "echo Setting up project; echo cannot set limits >&2");
  await t.throwsAsync(quotas.limit(RUNS[1], MEBIBYTE), { code: "unavailable", message: "cannot set limits" });
});

test("quotas are not used if the disk does not enforce them, and a failure to set them is reported", async (t) => {
  for (const [type, settings] of [
    ["ext4", "rw"],
    ["xfs", "rw,pqnoenforce"],
    ["btrfs", "rw,prjquota"],
  ] as const) {
    const w = await setUp(t, type, settings);
    t.deepEqual([await w.open(), w.problems], [undefined, []]);
  }
  const w = await setUp(t, "ext4");
  await w.setTool("setquota", "echo Operation not permitted >&2; exit 1");
  t.deepEqual([await w.open(), w.problems], [undefined, ["Operation not permitted"]]);
});

test("a sandbox keeps its mechanism, or lack of one, when the configuration changes", async (t) => {
  const w = await setUp(t, "ext4");
  const quotas = (await w.open())!;
  const limits = (chosen?: ProjectQuotas) => new HostDiskLimits({ sandbox: w.sandbox, limiters: [quotas], chosen, spareBytes: 0 });
  await mkdir(w.sandbox(RUNS[0]), { recursive: true });
  await writeFile(join(w.sandbox(RUNS[0]), "stdout"), "x");
  for (const runId of RUNS) await limits(quotas).limit(runId, MEBIBYTE);
  t.deepEqual(
    RUNS.map((runId) => quotas.has(runId)),
    [false, true],
  );
  await w.heard();
  await limits().limit(RUNS[1], 2 * MEBIBYTE);
  t.is((await w.heard())[0], "setquota -P P1 0 2048 0 0 ~");
  for (const runId of RUNS) await limits().remove(runId);
  t.deepEqual(await readdir(join(w.root, "sandboxes")), []);
});

test.skipIf(SmallDisk.missingQuotas)("a task cannot write beyond its quota", async (t) => {
  const { stdout } = await promisify(execFile)("unshare", ["-m", process.execPath, join(import.meta.dirname, "quotas-main.ts")]);
  t.deepEqual(JSON.parse(stdout), { written: MEBIBYTE, removed: true });
});

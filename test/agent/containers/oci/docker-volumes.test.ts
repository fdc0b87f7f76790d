/** The shell commands that prepare anonymous volumes. */
import test, { type ExecutionContext } from "ava";
import { execFileSync, spawnSync, type SpawnSyncReturns } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readyDockerVolumes } from "../../../../src/agent/containers/oci/docker-volumes.ts";
import { Runc } from "../../../support/hosts/host-programs.ts";

function makeDirectories(t: ExecutionContext): Record<"bundle" | "root" | "outside", string> {
  const bundle = mkdtempSync(join(tmpdir(), "mesarch-docker-volumes-"));
  // Node cannot remove paths that are longer than PATH_MAX.
  t.teardown(() => void execFileSync("rm", ["-rf", bundle]));
  const [root, outside] = [join(bundle, "root"), join(bundle, "outside")];
  for (const directory of [root, outside]) mkdirSync(directory);
  return { bundle, root, outside };
}

/** Runs the commands with a `mount` that only prints its target. */
async function prepare(target: string, bundle: string, root: string): Promise<SpawnSyncReturns<string>> {
  const container = { sandbox: "/sandbox", workingDirectory: "/", volumes: [], anonymousVolumes: [target] };
  const { lines } = await readyDockerVolumes("run", container, { bundle, root, named: undefined });
  return spawnSync("sh", ["-c", ['mount() { echo "$3"; }', ...lines].join(" &&\n")], { encoding: "utf8" });
}

test("a symbolic link on the way to an anonymous volume resolves inside the root", async (t) => {
  const { bundle, root, outside } = makeDirectories(t);
  symlinkSync(outside, join(root, "link"));
  const expected = join(root, outside, "data");
  t.like(await prepare("/link/data", bundle, root), { status: 0, stdout: `${expected}\n` });
  t.true(existsSync(expected));
  t.deepEqual(readdirSync(outside), []);
});

test("an anonymous volume is refused if its path on the host is too long to be checked for symbolic links", async (t) => {
  const { bundle, root, outside } = makeDirectories(t);
  const deep = Array.from({ length: 16 }, () => "d".repeat(254)).join("/");
  execFileSync("sh", ["-c", 'mkdir -p "$1" && ln -s "$2" "$1/link"', "sh", deep, outside], { cwd: root });
  const { status, stderr } = await prepare(`/${deep}/link/data`, bundle, root);
  t.deepEqual(readdirSync(outside), []);
  t.is(status, 1);
  t.regex(stderr, /the path is too long/);
});

test.skipIf(Runc.missing)("each anonymous volume adds one mount, also if links put it above the earlier ones", async (t) => {
  const { bundle, root } = makeDirectories(t);
  const anonymousVolumes = Array.from({ length: 8 }, (_, at) => `/link-${at}`);
  for (const [at, link] of anonymousVolumes.entries()) symlinkSync("/d".repeat(anonymousVolumes.length - at), join(root, link));
  const container = { sandbox: "/sandbox", workingDirectory: "/", volumes: [], anonymousVolumes };
  const { lines } = await readyDockerVolumes("run", container, { bundle, root, named: undefined });
  const script = [...lines, 'grep -cF "$0" /proc/self/mountinfo'].join(" &&\n");
  t.is(Number(execFileSync("unshare", ["--mount", "sh", "-c", script, root])), anonymousVolumes.length);
});

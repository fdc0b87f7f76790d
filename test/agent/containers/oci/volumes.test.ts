import test from "ava";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mountLine } from "../../../../src/agent/containers/oci/mount-line.ts";
import { prepareImageVolumes, prepareVolumes, stageReplaceableVolumes } from "../../../../src/agent/containers/oci/volumes.ts";
import { Root } from "../../../support/prerequisites.ts";

const user = { uid: process.getuid(), gid: process.getgid(), groups: [] };

async function directory(t) {
  const made = await mkdtemp(join(tmpdir(), "mesarch-volumes-"));
  t.teardown(() => rm(made, { recursive: true }));
  return made;
}

test("with the host's root, a mount point must exist on the host or be inside the sandbox", async (t) => {
  const [host, sandbox] = [await directory(t), await directory(t)];
  const volume = (target) => ({ source: "own", target, isReadOnly: false });
  const ready = (target, more = {}) => prepareVolumes({ sandbox, workingDirectory: sandbox, volumes: [volume(target)], ...more }, sandbox, user);
  t.deepEqual(await ready(host), [{ ...volume(host), source: join(sandbox, "own") }]);
  await ready("deep/er");
  t.true(existsSync(join(sandbox, "deep")));
  const missing = join(host, "new");
  await t.throwsAsync(ready(missing), { code: "invalid", message: /mount point does not exist on the host/ });
  await t.throwsAsync(ready(host, { images: [{ target: missing, mounts: [], isReadOnly: true }] }), { code: "invalid" });
  await symlink(host, join(sandbox, "link"));
  for (const target of ["link", "link/new"]) await t.throwsAsync(ready(target), { code: "invalid", message: /is a symbolic link/ });
  await t.notThrowsAsync(ready(missing, { root: { mounts: [], layers: [] } }), "an image has its own root");
});

test("a missing host path is created only on request", async (t) => {
  const [host, sandbox] = [await directory(t), await directory(t)];
  const source = join(host, "a/b");
  const ready = (more) =>
    prepareVolumes({ root: { mounts: [], layers: [] }, volumes: [{ source, target: "/data", isReadOnly: false, ...more }] }, sandbox, user);
  await ready({});
  t.false(existsSync(source));
  await ready({ isMade: true });
  t.true(existsSync(source));
  await writeFile(join(host, "file"), "");
  await t.throwsAsync(ready({ isMade: true, source: join(host, "file/x") }), { code: "refused", message: /cannot be created on the host/ });
});

test("a sandbox path that leads through a file is an error of the task, not of the host", async (t) => {
  const sandbox = await directory(t);
  await writeFile(join(sandbox, "file"), "");
  const volume = { source: "file/x", target: "/data", isReadOnly: false };
  const ready = prepareVolumes({ root: { mounts: [], layers: [] }, volumes: [volume] }, sandbox, user);
  await t.throwsAsync(ready, { code: "invalid", message: /a component of its path is a file/ });
});

test("an image volume is mounted like a root image, and that mount is the volume's source", async (t) => {
  const bundle = await directory(t);
  const mounts = [{ type: "overlay", source: "overlay", options: ["lowerdir=/layers/2/fs:/layers/1/fs"] }];
  const ready = await prepareImageVolumes({ images: [{ target: "/tool", mounts, isReadOnly: true }] }, join(bundle, "images"));
  const [{ source }] = ready.volumes;
  t.deepEqual(ready, { volumes: [{ source, target: "/tool", isReadOnly: true }], lines: [mountLine(mounts[0], source)] });
  t.true(existsSync(source));
  t.deepEqual(await prepareImageVolumes({}, join(bundle, "none")), { volumes: [], lines: [] });
  t.false(existsSync(join(bundle, "none")));
});

test("a directory inside a persistent volume is mounted only if it is still the one that was checked", async (t) => {
  const [within, sandbox, staging] = [await directory(t), await directory(t), await directory(t)];
  const own = [".", "uploads"].map((source, at) => ({ within, source, target: `/${at}`, isReadOnly: false }));
  const { volumes, lines } = await stageReplaceableVolumes({ root: { mounts: [], layers: [] }, volumes: own }, sandbox, user, staging);
  t.like(volumes, [{ source: within }, { source: join(staging, "1") }]);
  t.regex(lines.at(-1), /volume uploads was replaced/);
});

test.skipIf(Root.missing)("new owners for the files of an image volume copy none of their data", async (t) => {
  const cwd = await directory(t);
  const mounts = [{ type: "overlay", source: "overlay", options: ["lower", "upper", "work"].map((name) => `${name}dir=${cwd}/layers/${name}`) }];
  const container = { images: [{ target: "/files", mounts, isReadOnly: true }], mountAccess: [{ path: "/files", mode: "755" }] };
  const { volumes, lines } = await prepareImageVolumes(container, join(cwd, "images"));
  // The file system has no room for a second copy.
  const script = `mkdir layers; mount -t tmpfs -o size=3m layers layers; mkdir layers/lower layers/upper layers/work
    head -c 2M /dev/zero > layers/lower/private
    ${lines.join("\n")}
    cd ${volumes[0].source}; chown 70 private; stat -c %u private; wc -c < private`;
  t.is(execFileSync("unshare", ["--mount", "sh", "-ec", script], { cwd, encoding: "utf8" }), "70\n2097152\n");
});

import test from "ava";
import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepareNameFiles } from "../../../../src/agent/containers/oci/host-names.ts";

async function directory(t) {
  const made = await mkdtemp(join(tmpdir(), "mesarch-names-"));
  t.teardown(() => rm(made, { recursive: true }));
  return made;
}

test("a container with an image gets those name resolution files that exist on the host", async (t) => {
  const own = await directory(t);
  await writeFile(join(own, "hosts"), "127.0.0.1 localhost\n");
  const root = { mounts: [], layers: [] };
  t.deepEqual((await prepareNameFiles("/nowhere", "/nowhere", { root }, own)).files, { "/etc/hosts": join(own, "hosts") });
  t.deepEqual(await prepareNameFiles("/nowhere", "/nowhere", {}, own), { files: {}, lines: [] });
});

test("a container gets its own files, but with the host's root only those that have a mount point", async (t) => {
  const [own, bundle] = [await directory(t), await directory(t)];
  await writeFile(join(own, "hosts"), "");
  const nameFiles = { hostname: "web\n", hosts: "10.0.0.7 web\n", "resolv.conf": "" };
  t.deepEqual(Object.keys((await prepareNameFiles(bundle, "/nowhere", { nameFiles }, own)).files), ["/etc/hosts"]);
  const { files } = await prepareNameFiles(bundle, "/nowhere", { root: { mounts: [], layers: [] }, nameFiles }, own);
  t.deepEqual(Object.keys(files).sort(), ["/etc/hostname", "/etc/hosts", "/etc/resolv.conf"]);
});

test("an image's links are removed from the mount points, but not through a link to another directory", async (t) => {
  const [image, linked] = [await directory(t), await directory(t)];
  await mkdir(join(image, "etc"));
  await symlink("/run/resolv.conf", join(image, "etc/resolv.conf"));
  await writeFile(join(image, "etc/hosts"), "");
  await symlink(join(image, "etc"), join(linked, "etc"));
  const prepare = async (rootDirectory: string): Promise<string[]> => {
    const { lines } = await prepareNameFiles("/nowhere", rootDirectory, { root: { mounts: [], layers: [] } });
    execFileSync("sh", ["-c", lines.join(" && ")]);
    return (await readdir(join(image, "etc"))).sort();
  };
  t.deepEqual(await prepare(linked), ["hosts", "resolv.conf"]);
  t.deepEqual(await prepare(image), ["hosts"]);
});

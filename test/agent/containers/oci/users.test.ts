import test from "ava";
import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepareAccountFiles } from "../../../../src/agent/containers/oci/account-files.ts";
import { findContainerUser } from "../../../../src/agent/containers/oci/users.ts";

/** Creates an image layer with these account files. */
async function layer(t, passwd, group = "") {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-users-"));
  t.teardown(() => rm(directory, { recursive: true }));
  await mkdir(join(directory, "etc"));
  if (passwd !== undefined) await writeFile(join(directory, "etc/passwd"), passwd);
  await writeFile(join(directory, "etc/group"), group);
  return directory;
}

test("a user and its groups are resolved in the image, by name or by number", async (t) => {
  const below = await layer(t, "web:x:1:1::/:\n");
  const top = await layer(t, "root:x:0:0::/:\nweb:x:33:34::/:\n", "web:x:34:\nlogs:x:40:web,x\n");
  const of = (user) => findContainerUser(user, [top, below]);
  t.deepEqual(await of("web"), { uid: 33, gid: 34, groups: [40] });
  t.deepEqual(await of("33"), { uid: 33, gid: 34, groups: [40] });
  t.deepEqual(await of("web:logs"), { uid: 33, gid: 40, groups: [] });
  t.deepEqual(await of("7:8"), { uid: 7, gid: 8, groups: [] });
  t.deepEqual(await of(undefined), { uid: 0, gid: 0, groups: [] });
  t.deepEqual(await of("web:"), await of("web"));
  t.deepEqual(await of(":logs"), { uid: 0, gid: 40, groups: [] });
  await t.throwsAsync(of("nobody"), { code: "invalid", message: /no user "nobody"/ });
  await t.throwsAsync(of("web:nobody"), { code: "invalid", message: /no group "nobody"/ });
});

test("a host account is added to the account files that lack its id, after the image's own accounts", async (t) => {
  const user = { uid: 1_900, gid: 40, groups: [], login: { name: "web" } };
  const filesOf = async (passwd, group, given = user) => {
    const root = { layers: [await layer(t, passwd, group)] };
    const files = await prepareAccountFiles(await layer(t, ""), { root, sandbox: "/sandbox" }, given);
    return Object.fromEntries(await Array.fromAsync(Object.entries(files), async ([path, file]) => [path, await readFile(file, "utf8")]));
  };
  const line = "web:*:1900:40::/sandbox:/bin/sh\n";
  t.deepEqual(await filesOf("web:x:33:34::/:", "logs:x:40:\n"), { "/etc/passwd": `web:x:33:34::/:\n${line}` });
  t.deepEqual(await filesOf(undefined, ""), { "/etc/passwd": line, "/etc/group": "web:*:40:\n" });
  t.deepEqual(await filesOf("other:x:1900:40::/:\n", "logs:x:40:\n"), {});
  t.deepEqual(await filesOf("", "", { ...user, login: undefined }), {});
});

test("without a user, root has the groups that the image gives it", async (t) => {
  const image = await layer(t, "root:x:0:0::/:\n", "wheel:x:10:root\n");
  t.deepEqual(await findContainerUser(undefined, [image]), { uid: 0, gid: 0, groups: [10] });
  t.deepEqual(await findContainerUser(undefined, [await layer(t, "root:x:0:invalid::/:\n")]), { uid: 0, gid: 0, groups: [] });
});

test("a name that the image lacks is looked up on the host, or replaced, only where the run allows that", async (t) => {
  const image = [await layer(t, "web:x:33:34::/:\n")];
  const uid = Number(execFileSync("id", ["-u", "nobody"]));
  t.like(await findContainerUser("nobody", image, "host"), { uid, login: { name: "nobody" } });
  t.like(await findContainerUser("nobody", image, { instead: "web" }), { uid: 33 });
  t.like(await findContainerUser("root", [await layer(t)]), { uid: 0, gid: 0 });
  await t.throwsAsync(findContainerUser("no-such-user", image, "host"), { code: "invalid", message: /neither the image nor this host/ });
});

test("links to the account files are resolved within the image, across its layers", async (t) => {
  const below = await layer(t, "web:x:1:1::/:\n");
  for (const [script, uid] of [
    ["ln -s /store/passwd etc/passwd", 2],
    ["ln -s ../../../store/passwd etc/passwd", 2],
    ["rm -r etc; ln -s store etc", 2],
    ["true", 1],
  ]) {
    const [top, middle] = [await layer(t), await layer(t)];
    execFileSync("sh", ["-ec", `${script}; cd ${middle}; mkdir store; echo web:x:2:2::/: > store/passwd`], { cwd: top });
    t.like(await findContainerUser("web", [top, middle, below]), { uid }, script);
  }
});

test("an invalid uid or gid is reported as an error of the image, not of the host", async (t) => {
  const odd = await layer(t, "high:x:4294967296:1::/:\nword:x:one:1::/:\n");
  for (const user of ["high", "word", "5000000000", "1:5000000000"])
    await t.throwsAsync(findContainerUser(user, [odd]), { code: "invalid", message: /invalid uid or gid/ });
});

test("a pipe or a link to the host in place of the passwd file does not block and yields no users", async (t) => {
  const pipe = await layer(t);
  execFileSync("mkfifo", [join(pipe, "etc/passwd")]);
  const link = await layer(t);
  await symlink("/etc/passwd", join(link, "etc/passwd"));
  for (const odd of [pipe, link]) await t.throwsAsync(findContainerUser("daemon", [odd]), { code: "invalid" });
});

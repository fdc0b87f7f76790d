import { appendFileSync, chownSync, linkSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { AttachedFiles } from "../../../src/api/host/attached-files.ts";
import { Root } from "../../support/prerequisites.ts";

const root = mkdtempSync(join(tmpdir(), "mesarch-files-"));
test.after.always(() => rmSync(root, { recursive: true, force: true }));

writeFileSync(join(root, "log"), "0123456789");
mkdirSync(join(root, "box/inner"), { recursive: true });
writeFileSync(join(root, "box/stdout"), "hello");
symlinkSync("/etc/passwd", join(root, "box/leak"));
symlinkSync("stdout", join(root, "box/alias"));

const files = new AttachedFiles();
files.attach("/master/log", join(root, "log"));
files.attach("/sandbox", join(root, "box"));

const textOf = async (path: string, offset = 0, length?: number) => {
  const { size, data } = await files.read(path, offset, length);
  return [size, Buffer.from(data).toString()];
};

test("a read starts at any offset and reports the file's size", async (t) => {
  t.deepEqual(await textOf("/master/log"), [10, "0123456789"]);
  t.deepEqual(await textOf("/master/log", 3, 4), [10, "3456"]);
  t.deepEqual(await textOf("/master/log/", 10), [10, ""]);
  t.deepEqual(await textOf("/master/log", 0, 0), [10, ""]);
  t.deepEqual(await textOf("/sandbox/stdout"), [5, "hello"]);
  await t.throwsAsync(files.read("/sandbox", 0, 1), { code: "invalid", message: /Cannot read a directory/ });
  await t.throwsAsync(files.open("/sandbox"), { code: "invalid", message: /Cannot download a directory/ });
  for (const path of ["/master/logs", "/master", "/sandbox/nothing", ""]) await t.throwsAsync(files.read(path, 0, 1), { code: "not_found" }, path);
});

test("a directory listing is sorted by name and has the fields of Mesos; listing a file returns nothing", async (t) => {
  const listed = await files.list("/sandbox");
  t.deepEqual(
    listed.map(({ path }) => path),
    ["/sandbox/alias", "/sandbox/inner", "/sandbox/leak", "/sandbox/stdout"],
  );
  t.like(listed[3], { nlink: 1, size: 5n });
  t.is(listed[3]!.mode! & 0o170000, 0o100000);
  t.deepEqual(await files.list("/master/log"), []);
});

test("13.10 a path cannot escape from an attached directory", async (t) => {
  t.deepEqual(await textOf("/sandbox/alias"), [5, "hello"]);
  for (const path of ["/sandbox/leak", "/sandbox/../log", "/sandbox/inner/../../log"]) {
    await t.throwsAsync(files.read(path, 0, 1), { code: "invalid", message: /is inaccessible/ }, path);
  }
});

test("13.10 a device is never opened, and a listing does not reveal the target of an escaping link", async (t) => {
  symlinkSync("/dev/zero", join(root, "box/inner/device"));
  files.attach("/device", "/dev/zero");
  await t.throwsAsync(files.read("/device", 0, 1), { code: "invalid", message: /not a regular file/ });
  await t.throwsAsync(files.read("/sandbox/inner/device", 0, 1), { code: "invalid", message: /is inaccessible/ });
  const byName = new Map((await files.list("/sandbox")).map((file) => [file.path, file]));
  t.like(byName.get("/sandbox/alias"), { size: 5n });
  t.like(byName.get("/sandbox/leak"), { size: BigInt("/etc/passwd".length) });
});

test.skipIf(Root.missing)("13.10 a task's user cannot read a protected file through a hard link", async (t) => {
  // Only root can read files on behalf of other users.
  mkdirSync(join(root, "his"));
  writeFileSync(join(root, "secret"), "x", { mode: 0o600 });
  writeFileSync(join(root, "public"), "x", { mode: 0o644 });
  for (const name of ["secret", "public"]) linkSync(join(root, name), join(root, "his", name));
  chownSync(join(root, "his"), 1234, 1234);
  files.attach("/his", join(root, "his"));
  t.deepEqual(await textOf("/his/public"), [1, "x"]);
  await t.throwsAsync(files.read("/his/secret", 0, 1), { code: "invalid", message: /is inaccessible/ });
});

test("a download keeps its initial size if the file grows, and fails if the file shrinks", async (t) => {
  const path = join(root, "growing");
  files.attach("/growing", path);
  writeFileSync(path, Buffer.alloc(100_000, "a"));
  await using file = await files.open("/growing");
  appendFileSync(path, "more");
  let length = 0;
  for await (const part of file.content()) length += part.length;
  t.deepEqual([file.size, length], [100_000, 100_000]);
  truncateSync(path, 10);
  await t.throwsAsync(
    async () => {
      for await (const part of file.content()) length += part.length;
    },
    { code: "unavailable", message: /became shorter/ },
  );
});

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import test from "ava";
import { nameOfSource, receiveTree } from "../../../src/util/files/tree/receive.ts";
import { encodeTreeRecord, recordsIn } from "../../../src/util/files/tree/records.ts";
import { sendTree } from "../../../src/util/files/tree/send.ts";
import { Linux } from "../../support/prerequisites.ts";

/** A value that starts with "->" is a link, and a name that ends with "/" is a directory. */
function tree(t, files = {}) {
  const root = fs.mkdtempSync(join(tmpdir(), "mesarch-tree-"));
  t.teardown(() => fs.rmSync(root, { recursive: true }));
  for (const [name, text] of Object.entries<string>(files)) {
    fs.mkdirSync(name.endsWith("/") ? join(root, name) : dirname(join(root, name)), { recursive: true });
    if (text.startsWith("->")) fs.symlinkSync(text.slice(2), join(root, name));
    else if (!name.endsWith("/")) fs.writeFileSync(join(root, name), text);
  }
  return { root, workingDirectory: "/" };
}

function contents({ root }, below = "") {
  const entries = fs.readdirSync(join(root, below), { withFileTypes: true }).flatMap((each) => {
    const name = join(below, each.name);
    if (each.isDirectory()) return Object.entries(contents({ root }, name));
    return [[name, each.isSymbolicLink() ? `->${fs.readlinkSync(join(root, name))}` : fs.readFileSync(join(root, name), "utf8")]];
  });
  return Object.fromEntries(entries);
}

const streamOf = (records) => recordsIn(Readable.from(records.flatMap(encodeTreeRecord)));
const file = (name, text = "new") => [
  { type: "file", name, mode: 0o644, modifiedMs: 0, size: text.length },
  { type: "content", data: Buffer.from(text) },
  { type: "end" },
];
const directory = (name, ...records) => [{ type: "directory", name, mode: 0o755 }, ...records.flat(), { type: "end" }];

async function recordsOf(from, source, onRecord = (_) => {}) {
  const records: any[] = [];
  await sendTree(from, source, async (record) => {
    records.push(record.type === "content" ? { ...record, data: Buffer.from(record.data) } : record);
    onRecord(record);
  });
  return records;
}
const copy = async (from, source, to, destination) => receiveTree(to, destination, nameOfSource(source), streamOf(await recordsOf(from, source)));

const SOURCE = { "a.txt": "a", "dir/b": "b", "dir/sub/empty": "", "dir/link": "->../a.txt", alias: "->/dir/b" };
const inside = (path) => ({ [`${path}/b`]: "b", [`${path}/sub/empty`]: "", [`${path}/link`]: "->../a.txt" });
for (const [source, destination, expected] of [
  ["a.txt", "new", { new: "a" }],
  ["a.txt", "old", { old: "a" }],
  ["/a.txt", "into", { "into/a.txt": "a" }],
  ["alias", "into/", { "into/alias": "b" }],
  ["dir", "new", inside("new")],
  ["dir/", "into", inside("into/dir")],
  ["dir/.", "into", inside("into")],
  ["dir/sub/..", "new/", inside("new")],
] as const) {
  test(`cp ${source} ${destination} puts the files where cp -r would`, async (t) => {
    const to = tree(t, { old: "old", "into/": "" });
    await copy(tree(t, SOURCE), source, to, destination);
    t.deepEqual(contents(to), { old: "old", ...expected });
  });
}

test("a wrong path is named in the error, and changes nothing", async (t) => {
  const [from, to] = [tree(t, { ...SOURCE, loop: "->loop" }), tree(t, { old: "old", "into/a.txt/": "" })];
  const fails = (source, destination, code, message) => t.throwsAsync(copy(from, source, to, destination), { code, message });
  await fails("missing", ".", "not_found", /^\/missing cannot be read: there is no such file/);
  await fails("a.txt/", ".", "not_found", /a part of the path is a file/);
  await fails("loop", ".", "conflict", /form a loop/);
  await fails("a.txt", "new/", "not_found", "there is no directory /new/");
  await fails("a.txt", "no/such", "not_found", /^\/no\/such cannot be written/);
  await fails("dir", "old", "conflict", "/old is a file, which cannot be replaced by a directory");
  await fails("a.txt", "into", "conflict", "/into/a.txt is a directory, which cannot be replaced by a file");
  t.deepEqual(contents(to), { old: "old" });
});

test("a new file keeps its time and permissions but no setuid bit, and a replaced one keeps its own permissions", async (t) => {
  const [from, to] = [tree(t, { tool: "x".repeat(700_000) }), tree(t, { secret: "old" })];
  fs.chmodSync(join(from.root, "tool"), 0o4700);
  fs.utimesSync(join(from.root, "tool"), 1_000, 2_000);
  fs.chmodSync(join(to.root, "secret"), 0o600);
  await copy(from, "tool", to, ".");
  await copy(from, "tool", to, "secret");
  t.like(fs.statSync(join(to.root, "tool")), { mode: 0o100700, mtimeMs: 2_000_000, size: 700_000 });
  t.like(fs.statSync(join(to.root, "secret")), { mode: 0o100600, size: 700_000 });
});

test("links and .. in a path stay below the root of the view", async (t) => {
  const outer = tree(t, { secret: "outside", "root/secret": "inside", "root/up": "->../../.." });
  const view = { root: join(outer.root, "root"), workingDirectory: "/" };
  fs.symlinkSync(outer.root, join(view.root, "absolute"));
  for (const path of ["../secret", "up/secret"]) t.is(String((await recordsOf(view, path))[1].data), "inside");
  await t.throwsAsync(recordsOf(view, "absolute/secret"), { code: "not_found" });
  await receiveTree(view, "up/../secret", "", streamOf(file("")));
  t.like(contents(outer), { secret: "outside", "root/secret": "new" });
});

test.skipIf(Linux.missing)("a directory that becomes a link during the copy redirects nothing", async (t) => {
  const outer = tree(t, { "other/name": "outside", "root/dir/name": "inside" });
  const root = join(outer.root, "root");
  const records = await recordsOf({ root, workingDirectory: "/" }, "dir", ({ type }) => {
    if (type !== "directory") return;
    fs.renameSync(join(root, "dir"), join(root, "moved"));
    fs.symlinkSync(join(outer.root, "other"), join(root, "dir"));
  });
  t.is(String(records[2].data), "inside");
});

test.skipIf(Linux.missing)("pipes are skipped, and the kernel's files are refused", async (t) => {
  const from = tree(t, { "dir/": "" });
  execFileSync("mkfifo", [join(from.root, "dir/pipe")]);
  t.like((await recordsOf(from, "dir"))[1], { type: "omitted", isError: false });
  await t.throwsAsync(recordsOf(from, "dir/pipe"), { message: "/dir/pipe is not a regular file or a directory" });
  await t.throwsAsync(recordsOf({ root: "/", workingDirectory: "/" }, "/proc/self/status"), { message: /file system of the kernel/ });
});

test("the sender cannot write outside the destination", async (t) => {
  const outer = tree(t, { "victim/file": "safe", "target/": "" });
  const victim = join(outer.root, "victim");
  const receive = (records) => receiveTree({ root: "/", workingDirectory: outer.root }, "target", "got", streamOf(records));
  const link = (name, target) => ({ type: "link", name, target });
  for (const name of ["..", "../../victim/file", `${victim}/file`, "", "."]) {
    await t.throwsAsync(receive(directory("", file(name))), { code: "invalid" });
    await t.throwsAsync(receive(directory("", directory(name, file("file")))), { code: "invalid" });
  }
  await t.throwsAsync(receive([link("", victim)]), { code: "invalid" });
  await t.throwsAsync(receive(directory("", link("a", victim), directory("a", file("file")))), { message: /is a symbolic link/ });
  await t.throwsAsync(receive([{ type: "directory", name: 1 }]), { code: "invalid" });
  await receive(directory("../victim", link("b", `${victim}/file`), file("b")));
  t.deepEqual(contents(outer), { "victim/file": "safe", "target/got/a": `->${victim}`, "target/got/b": "new" });
});

test("an interrupted copy leaves the old file, and no other", async (t) => {
  const to = tree(t, { old: "old" });
  const failed = { type: "failed", code: "exhausted", message: "a reason" };
  await t.throwsAsync(receiveTree(to, "old", "", streamOf(file("").slice(0, 2))), { message: "the copy was interrupted" });
  await t.throwsAsync(receiveTree(to, "new", "", streamOf([...file("").slice(0, 2), failed])), { code: "exhausted", message: "a reason" });
  t.deepEqual(contents(to), { old: "old" });
});

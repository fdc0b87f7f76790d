/** Updates filled directories from a plain directory that stands for an image. */
import { execFileSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { VolumeFiller } from "../../../src/agent/volumes/fill.ts";
import { isPrivateFile } from "../../../src/agent/volumes/private-files.ts";
import { AttachedFiles } from "../../../src/api/host/attached-files.ts";
import { Root } from "../../support/prerequisites.ts";

const FILES = "cd d; find . -type f | sort | xargs -r grep -H . | sed -E 's/kept-[0-9]+/kept/; s/^..//' | xargs";
const REMOVED = "cd .mesarch-fill/removed; grep -r . | cut -d/ -f2- | sort | xargs";

/** `sh` runs in the volume, and `edit` in the image. `onCheck` is called wherever the agent can be interrupted. */
function makeWorld(t) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-updated-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const [volume, source] = ["volume", "image"].map((name) => join(directory, name));
  const shell = (cwd: string) => (script: string) => execFileSync("sh", ["-ec", `umask 022; ${script}`], { cwd, encoding: "utf8" }).trim();
  shell(directory)("mkdir -p volume outside image/sub; echo one > image/a; echo two > image/sub/b");
  const fill = (tag: string, { onCheck = () => {}, service = "web", mountPoints = [], except = [], overwriteAtMs = Date.now(), ...more } = {}) => {
    const signal = Object.assign(new AbortController().signal, { throwIfAborted: onCheck });
    const updates = { reference: `files:${tag}@sha256:0`, service, mountPoints, except, ...(tag.endsWith("-overwrite") && { overwriteAtMs }) };
    const image = async () => [{ type: "none", source, options: ["bind"] }];
    return new VolumeFiller().fill({
      volume,
      path: ["d"],
      owner: { uid: 70, gid: 71 },
      keepsOwners: true,
      mode: "755",
      updates,
      image,
      signal,
      ...more,
    });
  };
  return { volume, fill, sh: shell(volume), edit: shell(source) };
}

test.skipIf(Root.missing)("a fill keeps owners, modes, links and empty directories, but no set-user-ID bit (24.5)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  edit("chown 5:6 a; chmod 400 a; mkdir -m 2777 empty; ln -s a link; chown -h 7 link; chmod 6755 sub/b");
  await fill("1", { mode: "1777" });
  t.is(sh("cd d; stat -c %a:%u:%g . a empty link sub/b | xargs"), "1777:70:71 400:5:6 2777:0:0 777:7:0 755:0:0");
});

test.skipIf(Root.missing)(
  "every kind of edit arrives in a directory that has only mount points and other owners from its tasks (24.9)",
  async (t) => {
    const { sh, edit, fill } = makeWorld(t);
    edit("echo x > mode; echo x > owner; echo x > gone; echo x > kind; ln -s a link");
    await fill("1", { mountPoints: ["etc/key"] });
    sh("mkdir -p d/modules d/etc; : > d/etc/key; chown 9 d/a");
    edit("echo ONE > a; chmod 600 mode; chown 5 owner; rm gone kind; mv sub kind; echo x > sub; ln -sf mode link; mkdir -m 777 new");
    t.is(await fill("2", { mode: "750" }), undefined);
    t.is(sh(FILES), "a:ONE kind/b:two mode:x owner:x sub:x");
    t.is(sh("cd d; echo $(stat -c %a:%u . a mode owner new) $(readlink link)"), "750:70 644:9 600:0 644:5 777:0 mode");
  },
);

test.skipIf(Root.missing)("only the files that a task has changed keep their edits back, until an image overwrites them (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  edit("for name in deleted dropped gone; do echo old > $name; done");
  await fill("1");
  sh("cp -p d/a a; echo own > d/a; touch -r a d/a; rm d/deleted; for name in dropped taken upload; do echo own > d/$name; done");
  edit("echo ONE > a; echo TWO > sub/b; rm dropped gone; for name in c deleted taken; do echo new > $name; done");
  const leftOut = await fill("2");
  t.deepEqual(leftOut, { names: ["a", "deleted", "dropped", "taken"], count: 4 });
  t.is(sh(FILES), "a:own c:new dropped:own sub/b:TWO taken:own upload:own");
  t.deepEqual(await fill("2", { service: "other", image: undefined }), leftOut);
  edit("echo newer > c");
  t.deepEqual([await fill("3"), sh("cat d/c")], [leftOut, "newer"]);
  t.is(await fill("3-overwrite"), undefined);
  t.is(sh(FILES), "a:ONE a.mesarch-kept:own c:newer deleted:new dropped:own sub/b:TWO taken:new taken.mesarch-kept:own upload:own");
});

test.skipIf(Root.missing)("a Git repository that a task has changed gets none of its edits (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  edit("mkdir .git; echo old > .git/HEAD; echo old > .git/object");
  await fill("1");
  sh("echo own > d/.git/HEAD");
  edit("rm .git/object; echo ONE > a");
  t.is(await fill("2"), undefined);
  t.is(sh(FILES), ".git/HEAD:own .git/object:old a:ONE sub/b:two");
});

test.skipIf(Root.missing)("--overwrite outlasts a crash, but applies to neither a rollback nor a restored backup (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  await fill("1");
  sh("echo own > d/a; cp -a . ../backup");
  edit("echo ONE > a");
  const given = { overwriteAtMs: Date.now() };
  const crash = () => void sh("! ls .mesarch-fill/*.updating/list 2>&1");
  await t.throwsAsync(fill("2-overwrite", { ...given, onCheck: crash }));
  t.is(await fill("2-overwrite", given), undefined);
  t.is(sh(FILES), "a:ONE a.mesarch-kept:own sub/b:two");

  sh("rm d/a.*");
  edit("echo three > a");
  await fill("3");
  sh("echo own > d/a");
  edit("echo ONE > a");
  t.like(await fill("2-overwrite", given), { names: ["a"] });
  t.is(sh(FILES), "a:own sub/b:two");

  sh("rm -r d .mesarch-fill; cp -a ../backup/. .");
  t.like(await fill("2-overwrite", given), { names: ["a"] });
  t.is(sh(FILES), "a:own sub/b:two");
  t.is(await fill("2-overwrite"), undefined);
  t.is(sh(FILES), "a:ONE a.mesarch-kept:own sub/b:two");
});

test.skipIf(Root.missing)("a task's data that was copied into one image is not removed by the next (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  await fill("1");
  sh("echo own > d/a; echo own > d/upload");
  edit("echo own > a; echo own > upload; echo TWO > sub/b");
  t.is(await fill("2"), undefined);
  edit("echo one > a; rm upload");
  await fill("3");
  t.is(sh(FILES), "a:own sub/b:TWO upload:own");
});

test.skipIf(Root.missing)("a file that was sent before an image brought it can be edited, and its sent version is kept (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  await fill("1");
  sh("echo sent > d/a; echo sent > d/new");
  edit("echo sent > a; echo sent > new");
  t.is(await fill("2"), undefined);
  edit("echo edited > a");
  t.is(await fill("3"), undefined);
  edit("echo edited > new; echo again > a");
  t.is(await fill("4"), undefined);
  t.deepEqual([sh(FILES), sh(REMOVED)], ["a:again new:edited sub/b:two", "d/a:sent d/new:sent"]);
});

test.skipIf(Root.missing)("the files that an update removes are kept beside the directory, also after later updates (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  edit("mkdir .git; echo x > .git/object; echo three > c");
  await fill("1");
  edit("rm -r sub c .git; mkdir c");
  t.is(await fill("2"), undefined);
  edit("echo ONE > a");
  t.is(await fill("3"), undefined);
  t.deepEqual([sh(FILES), sh(REMOVED)], ["a:ONE", "d/c:three d/sub/b:two"]);
});

test.skipIf(Root.missing)("a restart with an earlier image undoes no update, but a rollback does (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  for (const service of ["web", "idle"]) await fill("1", { service });
  edit("echo ONE > a");
  await fill("2");
  edit("echo one > a");
  await fill("1", { service: "idle" });
  t.is(sh("cat d/a"), "ONE");
  await fill("1");
  t.is(sh("cat d/a"), "one");
});

test.skipIf(Root.missing)("a file of a directory without a list counts as written if it differs, and keeps its owner (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  await fill("0", { updates: undefined, keepsOwners: false, mode: undefined });
  edit("echo ONE > a");
  for (const _ of ["update", "restart"]) t.deepEqual(await fill("1"), { names: ["a"], count: 1, includesWrites: true });
  await fill("1-overwrite");
  t.deepEqual([sh(FILES), sh("stat -c %u d/a d/sub | xargs")], ["a:ONE a.mesarch-kept:one sub/b:two", "70 70"]);
});

for (const write of ["rm d/a", ": > d/a"]) {
  test.skipIf(Root.missing)(`an update of a directory without a list does not undo a task's "${write}" (24.9)`, async (t) => {
    const { sh, fill } = makeWorld(t);
    await fill("0", { updates: undefined, keepsOwners: false, mode: undefined });
    sh(write);
    t.like(await fill("1"), { names: ["a"] });
    t.is(sh(FILES), "sub/b:two");
  });
}

test.skipIf(Root.missing)("writes to a directory with updates of its own do not hold back those around it (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  await fill("1", { except: ["sub"] });
  sh("echo own > d/sub/b");
  edit("echo ONE > a; echo TWO > sub/b");
  await fill("2", { except: ["sub"] });
  t.is(sh(FILES), "a:ONE sub/b:own");
});

test.skipIf(Root.missing)("a write or a crash in the middle of an update loses no data (24.9)", async (t) => {
  const { volume, sh, edit, fill } = makeWorld(t);
  await fill("1");
  const whenUpdating = (action: () => void) => () => void (sh("find .mesarch-fill -path '*.updating/list'") !== "" && action());
  edit("echo ONE > a; echo TWO > sub/b");
  const leftOut = await fill("2", { onCheck: whenUpdating(() => sh("echo own > d/a")) });
  t.deepEqual([leftOut.names, sh(FILES)], [["a"], "a:own sub/b:TWO"]);

  // This task has the file open from before the update.
  sh("echo one > d/a");
  const open = openSync(join(volume, "d/a"), "a");
  await fill("3");
  writeSync(open, "late\n");
  closeSync(open);
  await fill("3");
  t.is(sh(FILES), "a:ONE a.mesarch-kept:one a.mesarch-kept:late sub/b:TWO");

  // The agent ends after it has displaced a file, and before it has linked the successor.
  sh(
    "rm d/a.*; displaced=$(echo .mesarch-fill/*.displaced); mv d/a $displaced/$(printf a | sha256sum | cut -c-32); mv $displaced ${displaced%.*}.updating",
  );
  await fill("3");
  t.is(sh(FILES), "a:ONE sub/b:TWO");
});

test.skipIf(Root.missing)("an update follows no symbolic link, and gives a restricted task no file of another user (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  const restricted = { keepsOwners: false, isRestricted: true };
  await fill("1", restricted);
  sh("rm -r d/sub; ln -s ../../outside d/sub");
  edit("echo TWO > sub/b; echo x > c; chmod 4755 c");
  t.deepEqual((await fill("2", restricted)).names, ["sub/b"]);
  t.is(await fill("2-overwrite", restricted), undefined);
  t.is(sh("echo $(ls -A ../outside; stat -c %a:%u d/c; cat d/sub/b; readlink d/sub.mesarch-kept-*)"), "755:70 TWO ../../outside");
});

test.skipIf(Root.missing)("a task starts with the earlier files if an update does not fit (24.9)", async (t) => {
  const { sh, edit, fill } = makeWorld(t);
  sh('mount -t tmpfs -o size=1m small "$PWD"');
  t.teardown(() => sh('umount -l "$PWD"'));
  await fill("1");
  edit("head -c 2M /dev/zero > large; echo ONE > a");
  t.regex((await fill("2")).error, /cannot be copied/);
  t.is(sh(FILES), "a:one sub/b:two");
});

test.skipIf(Root.missing)("the files API does not send an uploaded file that only its owner may read (24.9)", async (t) => {
  const { volume, edit, fill } = makeWorld(t);
  edit("echo key > key; chmod 600 key; chmod 700 sub; ln -s key link");
  await fill("1");
  const shown = [{ path: "data", directory: volume, isSecret: (path) => isPrivateFile(volume, path) }];
  const files = new AttachedFiles(new Map([["/sandbox", tmpdir()]]), () => shown);
  t.is(String((await files.read("/sandbox/data/d/a", 0)).data), "one\n");
  for (const path of ["key", "link", "sub/b"]) await t.throwsAsync(files.read(`/sandbox/data/d/${path}`, 0), { code: "refused" });
});

test.skipIf(Root.missing)("the files API sends nothing from a directory that is too deep to be listed (24.9)", async (t) => {
  const { volume, edit, fill } = makeWorld(t);
  edit(`mkdir -p ${"x/".repeat(131)}; chmod 600 sub/b`);
  await fill("1");
  t.true(await isPrivateFile(volume, "d/sub/b"));
  t.false(await isPrivateFile(volume, "other/b"));
});

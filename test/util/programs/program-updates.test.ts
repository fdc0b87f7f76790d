import { copyFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { ProgramUpdates, REPEAT_MS, SETTLE_MS } from "../../../src/util/programs/program-updates.ts";
import { missingUnless } from "../../support/prerequisites.ts";

const { header, sharedObjects } = process.report.getReport();
const Glibc = { missing: missingUnless(header.glibcVersionRuntime !== undefined, "glibc") };

function openRig(t) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-updates-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const rig = {
    directory,
    program: join(directory, "daemon"),
    now: 0,
    updates: undefined,
    install(script = "exit 0") {
      writeFileSync(`${rig.program}.new`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      renameSync(`${rig.program}.new`, rig.program);
    },
    restartWatcher(recordFile = join(directory, "record.json")) {
      rig.updates = new ProgramUpdates({ recordFile, versionArgs: ["-v"], now: () => rig.now });
    },
    start: (work = async () => {}) => rig.updates.recordStart(rig.program, work),
    pollAfter(ms) {
      rig.now += ms;
      return rig.updates.replacedFiles(rig.program);
    },
    async settled() {
      t.deepEqual(await rig.pollAfter(0), []);
      return await rig.pollAfter(SETTLE_MS);
    },
  };
  rig.install();
  rig.restartWatcher();
  return rig;
}

test("a replaced program is reported once its files have settled, and not after the next start", async (t) => {
  const rig = openRig(t);
  await rig.start();
  t.deepEqual(await rig.settled(), []);
  rig.install("true");
  t.deepEqual(await rig.pollAfter(0), []);
  rig.install("true; true");
  t.deepEqual(await rig.pollAfter(SETTLE_MS), []);
  t.deepEqual(await rig.pollAfter(SETTLE_MS), [rig.program]);
  await rig.start();
  t.deepEqual(await rig.pollAfter(REPEAT_MS), []);
  t.deepEqual(await rig.settled(), []);
});

test.skipIf(Glibc.missing)("a replaced library is reported, also behind a wrapper script", async (t) => {
  const rig = openRig(t);
  const original = sharedObjects.find((path) => path.endsWith("/libc.so.6"));
  const library = join(rig.directory, "libc.so.6");
  copyFileSync(original, library);
  rig.install(`LD_LIBRARY_PATH=${rig.directory} exec /bin/true`);
  await rig.start();
  copyFileSync(original, `${library}.new`);
  renameSync(`${library}.new`, library);
  t.deepEqual(await rig.settled(), [library]);
});

test("a later run of the watcher uses the record, and treats a daemon without one as outdated", async (t) => {
  const rig = openRig(t);
  t.deepEqual(await rig.settled(), [rig.program]);
  await rig.start();
  rig.restartWatcher();
  t.deepEqual(await rig.settled(), []);
  rig.install("true");
  rig.restartWatcher();
  t.deepEqual(await rig.settled(), [rig.program]);
});

test("after a failed start, the change is reported again only after a long pause", async (t) => {
  const rig = openRig(t);
  await rig.start();
  rig.install("true");
  t.deepEqual(await rig.settled(), [rig.program]);
  await t.throwsAsync(rig.start(() => Promise.reject(new Error("rejected"))));
  t.deepEqual(await rig.pollAfter(REPEAT_MS - 1), []);
  t.deepEqual(await rig.pollAfter(1), [rig.program]);
});

test("a new program that does not run is an error, and its repair is reported", async (t) => {
  const rig = openRig(t);
  await rig.start();
  rig.install("echo a library is missing >&2; exit 127");
  await t.throwsAsync(rig.settled(), { message: /a library is missing/ });
  t.deepEqual(await rig.settled(), []);
  rig.install("true");
  t.deepEqual(await rig.settled(), [rig.program]);
});

test("a replacement during the start is noticed", async (t) => {
  const rig = openRig(t);
  await rig.start(async () => rig.install("true"));
  t.deepEqual(await rig.settled(), [rig.program]);
});

test("a record that cannot be written fails no start and causes no restart", async (t) => {
  const rig = openRig(t);
  rig.restartWatcher(join(rig.directory, "missing", "record.json"));
  t.is(await rig.start(async () => "started"), "started");
  t.deepEqual(await rig.settled(), []);
});

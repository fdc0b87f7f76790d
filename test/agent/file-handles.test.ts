/** Node ends the process when it collects an open FileHandle, so no failure after an `open` may leave one behind. */
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mock } from "node:test";
import ava from "ava";
import { openLog } from "../../src/agent/sandboxes/sandbox-logs.ts";
import { AttachedFiles } from "../../src/api/host/attached-files.ts";
import { Entry } from "../../src/util/files/tree/entries.ts";
import { Linux } from "../support/prerequisites.ts";

const test = ava.serial.skipIf(Linux.missing);

/** Calls `afterOpen` with each handle that is opened in a new directory, which has the file `stdout`. */
async function watchHandles(t, afterOpen) {
  const directory = await fs.mkdtemp(join(tmpdir(), "mesarch-handles-"));
  await fs.writeFile(join(directory, "stdout"), "a");
  const { open } = fs;
  const handles = [];
  const method = mock.method(fs, "open", async (...args) => {
    const handle = await open(...args);
    handles.push(handle);
    await afterOpen(handle, directory);
    return handle;
  });
  syncBuiltinESMExports();
  t.teardown(async () => {
    method.mock.restore();
    syncBuiltinESMExports();
    for (const handle of handles) await handle.close();
    await fs.rm(directory, { recursive: true, force: true });
  });
  return { directory, areClosed: () => handles.length > 0 && handles.every(({ fd }) => fd === -1) };
}

test("a log whose sandbox is removed while it is opened is missing, and is closed", async (t) => {
  const { directory, areClosed } = await watchHandles(t, (_handle, sandbox) => fs.rm(sandbox, { recursive: true }));
  t.is(await openLog(join(directory, "stdout")), undefined);
  t.true(areClosed());
});

for (const [name, open] of Object.entries({
  "a log": (directory) => openLog(join(directory, "stdout")),
  "a download": (directory) => new AttachedFiles(new Map([["/box", directory]])).open("/box/stdout"),
  "a file to copy": (directory) => Entry.open(join(directory, "stdout"), "stdout"),
})) {
  test(`${name} is closed whichever stat fails`, async (t) => {
    let successes;
    const { directory, areClosed } = await watchHandles(t, (handle) => {
      const stat = handle.stat.bind(handle);
      handle.stat = () => (successes-- > 0 ? stat() : Promise.reject(new Error("the disk has failed")));
    });
    for (let allowed = 0; ; allowed++) {
      successes = allowed;
      await using opened = await open(directory).catch(() => undefined);
      if (opened !== undefined) return t.true(allowed > 0);
      t.true(areClosed() && successes < 0);
      if (successes >= 0) return;
    }
  });
}

import { execFile } from "node:child_process";
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

import test from "ava";

import { LogFile } from "../../../src/telemetry/logs/log-file.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

function temporaryFile(t: { teardown(fn: () => void): void }): string {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-log-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  return join(directory, "log");
}

/** Runs a program that logs to `file` and returns once it has exited, which it must do with 0. */
async function runLogging(file: string, body: string): Promise<void> {
  const module = JSON.stringify(new URL("../../../src/telemetry/logs/logger.ts", import.meta.url));
  const program = `
    const { createLogger } = await import(${module});
    const log = createLogger({ service: "s", role: "r", name: "n", file: ${JSON.stringify(file)} });
    ${body}`;
  await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { timeout: WAIT_TIMEOUT_MS });
}

const messages = (file: string): unknown[] =>
  readFileSync(file, "utf8").trimEnd().split("\n").map((line) => (JSON.parse(line) as { msg: unknown }).msg);

test("nothing is lost when the process ends, by itself or by exit", async (t) => {
  const file = temporaryFile(t);
  await runLogging(file, `log.info("one"); setImmediate(() => log.info("two"));`);
  await runLogging(file, `log.info("three"); log.error("four"); process.exit(0);`);
  t.deepEqual(messages(file), ["one", "two", "three", "four"]);
});

test("a full disk costs lines, not the process", async (t) => {
  await t.notThrowsAsync(runLogging("/dev/full", `log.info("one"); setImmediate(() => log.info("two"));`));
});

test("a line that was cut short by a full disk spoils no other", async (t) => {
  const file = temporaryFile(t);
  const module = JSON.stringify(new URL("../../../src/telemetry/logs/log-file.ts", import.meta.url));
  const program = `
    import { stat, truncate } from "node:fs/promises";
    const { LogFile } = await import(${module});
    const file = ${JSON.stringify(file)};
    const log = new LogFile({ target: file, onDropped: () => {} });
    log.write("x".repeat(5_000) + "\\n");
    while ((await stat(file)).size === 0);
    // With one thread for all, the write of the rest has failed by the end of this.
    await stat(file);
    await truncate(file, 3);
    log.write("next\\n");`;
  // No file can become longer than a few blocks.
  await promisify(execFile)("/bin/sh", ["-c", 'ulimit -f 2; exec "$0" "$@"', process.execPath, "--input-type=module", "-e", program], {
    env: { ...process.env, UV_THREADPOOL_SIZE: "1" },
    timeout: WAIT_TIMEOUT_MS,
  });
  t.is(readFileSync(file, "utf8"), "xxx\nnext\n");
});

test("lines beyond the bound are dropped, counted and reported", async (t) => {
  const file = temporaryFile(t);
  const fd = openSync(file, "a");
  t.teardown(() => closeSync(fd));
  const { promise: dropped, resolve } = Promise.withResolvers<number>();
  const log = new LogFile({ target: fd, maxWaiting: 4, onDropped: resolve });
  for (const line of ["a\n", "b\n", "c\n", "d\n"]) log.write(line);
  t.is(await dropped, 2);
  t.is(readFileSync(file, "utf8"), "a\nb\n");
});

test("a file that cannot be opened is an error at once", (t) => {
  t.throws(() => new LogFile({ target: "/nowhere/log", onDropped: () => {} }), { code: "ENOENT" });
});

test("a file that was moved away is opened anew, and no line is lost", async (t) => {
  const file = temporaryFile(t);
  const { promise: moved, resolve } = Promise.withResolvers<void>();
  let reopen = (): void => {};
  const log = createLogger({ service: "s", role: "r", name: "n", file, onRotation: (act) => void (reopen = act) });
  log.info("one");
  // The line is on its way to the old file by then.
  setImmediate(() => {
    renameSync(file, `${file}.1`);
    reopen();
    log.info("two");
    resolve();
  });
  await moved;
  await eventually("the new file has the line", () => existsSync(file) && readFileSync(file, "utf8").includes("two"));
  t.deepEqual([messages(`${file}.1`), messages(file)], [["one"], ["two"]]);
});

import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { startLogRotator } from "../../../src/cli/dev/log-rotator.ts";
import { eventually } from "../../support/time/eventually.ts";

test("a log is rotated while its writer has it open, two parts are kept, and the rotator exits with its input", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-logs-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const log = join(directory, "a daemon.log");
  await using writer = await open(log, "a");
  const rotator = startLogRotator([join(directory, "missing.log"), log], "pipe", { bytes: 8, checkSeconds: 0.02 });
  t.teardown(() => void rotator.stdin.destroy());
  rotator.ref();
  for (const line of ["first line\n", "second line\n", "third line\n"]) {
    await writer.write(line);
    await eventually("the log is rotated", () => statSync(log).size === 0);
  }
  await writer.write("short\n");
  rotator.stdin.destroy();
  await once(rotator, "exit");
  t.deepEqual(
    ["", ".1", ".2"].map((suffix) => readFileSync(log + suffix, "utf8")),
    ["short\n", "third line\n", "second line\n"],
  );
  t.is(statSync(`${log}.1`).mode & 0o777, 0o600);
});

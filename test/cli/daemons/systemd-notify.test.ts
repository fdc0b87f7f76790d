import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { readinessNotifier } from "../../../src/cli/daemons/systemd-notify.ts";
import { eventually } from "../../support/time/eventually.ts";

function emptyDirectory(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-notify-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("readiness goes to the socket of systemd, which no other child process inherits", async (t) => {
  const directory = emptyDirectory(t);
  writeFileSync(join(directory, "systemd-notify"), '#!/bin/sh\necho "$*" > "$NOTIFY_SOCKET"\n', { mode: 0o755 });
  const env = { PATH: directory, NOTIFY_SOCKET: join(directory, "socket") };
  const notify = readinessNotifier({ warn: (message) => t.fail(message) }, env);
  t.deepEqual(env, { PATH: directory });
  notify();
  t.is(await eventually("the message", () => readFileSync(join(directory, "socket"), "utf8") || false), "--ready\n");
});

test("a missing systemd-notify is a warning", async (t) => {
  const warning = Promise.withResolvers<string>();
  readinessNotifier({ warn: warning.resolve }, { PATH: emptyDirectory(t), NOTIFY_SOCKET: "unused" })();
  t.is(await warning.promise, "cannot report readiness to systemd");
});

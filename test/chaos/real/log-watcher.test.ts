import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { LogWatcher } from "../../../chaos/real/actors/log-watcher.ts";

test("logged errors are recorded, except those that a correct process logs under faults", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-logs-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const logFile = join(directory, "master.log");
  const errors = ["stalled: etcd is out of space", "a bug"];
  writeFileSync(logFile, errors.map((msg) => `${JSON.stringify({ level: "error", msg })}\n`).join(""));
  const recorded: string[] = [];
  const record = ({ op, value }: { op: string; value: { message: string } }): void => void (op === "complaint" && recorded.push(value.message));
  new LogWatcher([{ name: "master/m1", logFile }] as never, { record } as never).stop();
  t.deepEqual(recorded, ["a bug {}"]);
});

import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";

test("the exit of a process is reported after the parent closes its IPC channel", async (t) => {
  const local = new LocalProcess();
  const script = 'process.on("disconnect", () => process.exit(3)); process.send("ready")';
  const child = local.spawn({
    command: [process.execPath, "-e", script],
    env: process.env,
    logFile: join(tmpdir(), "local-process.log"),
    channel: true,
  });
  await new Promise((resolve) => child.once("message", resolve));
  child.disconnect();
  t.deepEqual(await local.exited, { code: 3, signal: null });
});

test("all output of a process is read before its exit is reported", async (t) => {
  const local = new LocalProcess();
  const child = local.spawn({ command: [process.execPath, "-e", 'console.log("last words")'], env: process.env });
  let output = "";
  child.stdout!.on("data", (text: Buffer) => void (output += text.toString()));
  t.deepEqual(await local.exited, { code: 0, signal: null });
  t.is(output, "last words\n");
});

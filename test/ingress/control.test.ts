import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { Control, MASTER_SOCKET } from "../../src/ingress/haproxy/control.ts";

test("a query ends when its old worker exits, although the master does not respond", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-control-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const worker = spawn("cat");
  await using master = createServer((socket) => socket.on("data", () => worker.kill())).listen(join(directory, MASTER_SOCKET));
  await once(master, "listening");
  t.deepEqual(await new Control(directory).stats({ of: "servers", columns: [], oldWorker: worker.pid }), []);
});

test("large statistics are complete at their empty line, although the master keeps the connection open", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-control-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const response = `# pxname,svname,\n${"slot-0,server,\n".repeat(20_000)}\n`;
  await using master = createServer((socket) => socket.once("data", () => socket.write(response))).listen(join(directory, MASTER_SOCKET));
  await once(master, "listening");
  t.is((await new Control(directory).stats({ of: "servers", columns: [] })).length, 20_000);
});

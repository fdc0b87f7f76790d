/** A scripted master that behaves as HAProxy 3.1 and newer do: it lists a worker that has not read its configuration yet. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { COMMAND_TIMEOUT_MS, Control, MASTER_SOCKET } from "../../src/ingress/haproxy/control.ts";
import { Haproxy } from "../../src/ingress/haproxy/process.ts";
import { ManualClock } from "../support/time/manual-clock.ts";

const WORKER = process.pid;
const STARTING_REQUESTS = 4;

/** The worker starts, or fails, a few requests after the reload. */
async function slowHaproxy(t, { fails }) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-starting-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  let reloads = 0;
  let remaining = 0;
  function respond(socket, request) {
    const isStarting = remaining-- > 0;
    const hasStarted = reloads > 0 && !isStarting && !fails;
    if (request === "reload") {
      reloads++;
      remaining = STARTING_REQUESTS;
      socket.end();
    } else if (request === "show proc") {
      socket.end(`1 master ${reloads}\n# workers\n${isStarting || hasStarted ? `${WORKER} worker 0\n` : ""}`);
    } else if (hasStarted) {
      socket.end(request === "@1 show info" ? `Name: HAProxy\nPid: ${WORKER}\nStopping: 0\n` : "\n");
    } else {
      socket.write("Can't find the target PID matching the prefix '@1'\n");
    }
  }
  const master = createServer((socket) => socket.once("data", (data) => respond(socket, String(data).split("\n")[0])));
  await once(master.listen(join(directory, MASTER_SOCKET)), "listening");
  t.teardown(() => master.close());
  return new Haproxy(directory);
}

test("a reload ends only when the new worker accepts commands", async (t) => {
  const haproxy = await slowHaproxy(t, { fails: false });
  t.like(await haproxy.load("haproxy", []), { worker: WORKER });
  await t.notThrowsAsync(haproxy.control.run({ line: "enable server a/b" }));
});

test("a reload fails if the listed worker then rejects its configuration", async (t) => {
  const haproxy = await slowHaproxy(t, { fails: true });
  await t.throwsAsync(haproxy.load("haproxy", []), { message: /HAProxy did not start/ });
});

test("after a failed reload, an old worker that still accepts connections is the current one", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-starting-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const list = `1 master 3 [failed: 1]\n# workers\n# old workers\n${WORKER} worker 1\n2 worker 2\n`;
  await using master = createServer((socket) => {
    socket.once("data", (data) => socket.end(String(data).startsWith(`@!${WORKER} show info`) ? "Stopping: 0\n" : list));
  });
  await once(master.listen(join(directory, MASTER_SOCKET)), "listening");
  t.deepEqual(await new Control(directory).processes(), { reloads: 3, worker: WORKER, oldWorkers: [2] });
});

/** A master that lists `list(reloads)`. Its old worker lets one query time out, and then responds with each of `responses` in turn. */
async function withStalledWorker(t, list, responses) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-starting-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const clock = new ManualClock();
  let [reloads, isStalled] = [0, true];
  function respond(socket, request) {
    if (request === "reload") reloads++;
    if (!request.startsWith(`@!${WORKER} `))
      return socket.end(request === "show proc" ? list(reloads) : `Name: HAProxy\nPid: ${process.ppid}\nStopping: 0\n`);
    if (!isStalled) return socket.end(responses.shift());
    isStalled = false;
    clock.advance(COMMAND_TIMEOUT_MS);
  }
  const master = createServer((socket) => socket.once("data", (data) => respond(socket, String(data).split("\n")[0])));
  await once(master.listen(join(directory, MASTER_SOCKET)), "listening");
  t.teardown(() => master.close());
  return new Haproxy(directory, clock);
}

test("a reload ends only when the previous worker has stopped accepting, also if that was stalled", async (t) => {
  const responses = ["Stopping: 0\n", "Stopping: 1\n"];
  const list = (reloads) => `1 master ${reloads}\n# workers\n${reloads > 0 ? `${process.ppid} worker 0\n# old workers\n` : ""}${WORKER} worker 1\n`;
  const haproxy = await withStalledWorker(t, list, responses);
  t.like(await haproxy.load("haproxy", []), { worker: process.ppid });
  t.deepEqual(responses, []);
});

test("after a failed reload, a stalled worker is not taken for one that has given up its ports", async (t) => {
  const { control } = await withStalledWorker(t, () => `1 master 3 [failed: 1]\n# workers\n# old workers\n${WORKER} worker 1\n`, ["Stopping: 0\n"]);
  await t.throwsAsync(control.processes(), { name: "AbortError" });
  t.like(await control.processes(), { worker: WORKER });
});

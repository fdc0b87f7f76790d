/** How `service run` waits for the start of its command. */
import test from "ava";
import { awaitStart } from "../../../src/cli/services/run.ts";
import { dispatch, json } from "../../../src/frameworks/common/routes.ts";
import { serveApi } from "../../../src/sdk/index.ts";
import { userOf } from "../../frameworks/services/api/in-process.ts";

const DROPPED = { state: "ended", hasRun: false, isPortHeld: true, message: "Port 31000 belonged to another service" };

/** `viewsByTaskId` has the replies to successive polls. */
async function start(t, viewsByTaskId, waitMs = 60_000) {
  const routes = {
    "GET /mesarch/v1/runs/:task": (_context, _request, taskId) => json({ taskId, ...viewsByTaskId[taskId].shift() }),
    "DELETE /mesarch/v1/runs/:task": () => ({ status: 204 }),
  };
  const users = { authenticate: async () => userOf("") };
  const server = await serveApi({ ip: "127.0.0.1", port: 0, users, handle: (request) => dispatch(routes, undefined, request) });
  t.teardown(() => server[Symbol.asyncDispose]());
  const notes = [];
  const operator = { findFramework: async () => ({ url: server.url, principal: "" }) };
  const client = { operator, config: { timeout: 60_000 }, io: { env: {} }, note: (line) => notes.push(line) };
  const ids = Object.keys(viewsByTaskId);
  const result = await awaitStart(client, ids.shift(), waitMs, new AbortController().signal, async () => ids.shift()).catch((error) => error);
  return { result, notes, unused: ids };
}

test("28.3: a command is started again only if it was dropped for a held port or an invalid offer, and only within its wait", async (t) => {
  const running = () => [{ state: "running" }];
  t.like(await start(t, { first: [DROPPED], second: running() }), { result: { taskId: "second", state: "running" } });
  t.like(await start(t, { first: [DROPPED], second: running() }, 0), { result: { code: "timed_out" }, unused: ["second"] });
  t.like(await start(t, { first: [{ state: "ended", hasRun: false, isDropped: true }], second: running() }), { result: { taskId: "second" } });
  const failed = await start(t, { first: [{ state: "ended", hasRun: false, message: "no image" }], second: running() });
  t.like(failed, { notes: ["task first ended before its command was seen running: no image"], unused: ["second"] });
});

test("the notice about the volumes is printed once, and before the command has started", async (t) => {
  const starting = { state: "starting", notice: "the instance waits" };
  const { notes } = await start(t, { first: [starting, starting, { state: "running" }] });
  t.deepEqual(notes, ["the instance waits"]);
});

/** The commands for copies of volumes, against a framework whose responses the test chooses. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { chooseSnapshot } from "../../../src/cli/data/recover.ts";
import { protectionOf } from "../../../src/frameworks/services/protection.ts";
import { FrameworkAddress, Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { app } from "../../frameworks/services/definitions.ts";
import { runCliInProcess, runCliOnTerminal } from "../../support/cli-in-process.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";

const DEFINITION = {
  id: "db",
  cmd: "serve",
  container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] },
  durability: { copies: 1 },
};
const TAKEN = Date.parse("2026-01-01T10:00:00Z");
const MOVE = { id: "t1", kind: "move", stage: "copying", fromHost: "h1", toHost: "h2", startedAt: Date.now() };
const RECOVERY = { ...MOVE, kind: "recovery", stage: "starting", lost: { from: TAKEN, until: TAKEN + 42_000 } };

function service(volumes: object = {}, isReady: boolean = true) {
  const copies = [{ index: 0, host: "h1", hostState: "up", copies: [{ host: "h2", state: "current", takenAt: TAKEN }], ...volumes }];
  const view = { id: "/db", app: app(DEFINITION), desired: 1, waiting: [], instances: [{ index: 0, isReady }], copies };
  return { ...view, protection: protectionOf(view) };
}

/** Each request for the service gets the next of `views`, and then the last one. `changes` has the requests that are no dry run. */
async function start(t, views: readonly object[], respond: (url: URL) => unknown = () => undefined) {
  const changes: URL[] = [];
  let position = 0;
  const server = createServer((request, response) => {
    const url = new URL(request.url, "http://localhost");
    if (request.method !== "GET" && url.searchParams.get("dryRun") !== "true") changes.push(url);
    // Release 0.9.0 lacks this endpoint.
    if (/^\/mesarch\/v1\/kept-definitions/.test(url.pathname)) return void response.writeHead(404, { connection: "close" }).end();
    const body =
      url.pathname === "/mesarch/v1/services/db" ? views[Math.min(position++, views.length - 1)] : url.searchParams.has("group") ? [] : respond(url);
    response.writeHead(body?.code === "unavailable" ? 503 : body?.code ? 409 : 200, { connection: "close" }).end(JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const master = await FakeMaster.start("m1");
  t.teardown(() => server.close());
  t.teardown(() => master[Symbol.asyncDispose]());
  master.lead(5);
  const address = FrameworkAddress.fromPartial({ url: `http://127.0.0.1:${server.address().port}`, isConnected: true });
  master.onOperator = () =>
    master.operatorRequests.at(-1).call.$case === "getStatus"
      ? { $case: "status", value: Status.fromPartial({ leader: "m1", leaderAddress: master.address, requiresMemoryLimit: false }) }
      : { $case: "frameworkAddress", value: address };
  return {
    changes,
    run: (...args: string[]) => runCliInProcess([master.address], ...args),
    answer: (text: string, ...args: string[]) => runCliOnTerminal([master.address], text, ...args),
  };
}

function fileWith(t, name: string, content: object): string {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-copies-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, name), JSON.stringify(content));
  return join(directory, name);
}

test("a move is followed through a takeover until its instance is ready, and reports the downtime", async (t) => {
  const at = (stage: string, isReady: boolean) => service({ transfer: { ...MOVE, stage } }, isReady);
  const views = [service(), at("copying", true), { code: "unavailable" }, at("stopping", false), at("done", false), at("done", true)];
  const { run, changes } = await start(t, views, () => MOVE);
  const { code, out, err } = await run("data", "move", "db");
  t.is(code, 0, err);
  t.regex(err, /move from h1 to h2: copying\n.*: stopping\n.*: waiting until the instance is ready\n/);
  t.regex(out, /^instance 0 of \/db is on h2; no write was lost, and it was down for at most \w+\n$/);
  t.is(changes.length, 1);
});

test("a repeated move follows the one in progress, and one that has arrived changes nothing", async (t) => {
  const { run, changes } = await start(t, [service({ transfer: MOVE }), service({ host: "h2", transfer: { ...MOVE, stage: "done" } })]);
  t.like(JSON.parse((await run("data", "move", "db", "-o", "json")).out), { kind: "ServiceTransfer", index: 0, transfer: { stage: "done" } });
  t.like(JSON.parse((await run("data", "move", "db", "--to", "h2", "-o", "json")).out), { message: "instance 0 of /db is on h2 already" });
  t.deepEqual(changes, []);
});

test("a failed move fails the command with its cause", async (t) => {
  const { run } = await start(t, [service(), service({ transfer: { ...MOVE, stage: "failed", message: "h2 is full" } })], () => MOVE);
  const { code, err } = await run("data", "move", "db");
  t.is(code, 1);
  t.regex(err, /the move of \/db failed: h2 is full/);
});

test("recover shows the loss, and acts only with the statement and a confirmation", async (t) => {
  const silent = service({ hostState: "silent" }, false);
  const views = [silent, silent, silent, silent, silent, service({ host: "h2", transfer: { ...RECOVERY, stage: "done", startedAt: Date.now() } })];
  const { run, answer, changes } = await start(t, views, () => RECOVERY);
  t.regex((await run("data", "restore", "copy", "db", "--yes")).err, /following 42s[^]*h1 is silent[^]*--host-is-off/);
  t.regex((await run("data", "restore", "copy", "db", "--host-is-off")).err, /following 42s[^]*add --yes/);
  t.regex((await answer("n\n", "data", "restore", "copy", "db", "--host-is-off")).err, /following 42s[^]*\[y\/N\][^]*nothing was changed/);
  t.regex((await run("data", "restore", "copy", "db", "--dry-run")).out, /would continue on h2 with the data of 2026-01-01T10:00:00/);
  t.deepEqual(changes, []);
  const { code, out } = await answer("y\n", "data", "restore", "copy", "db", "--host-is-off");
  t.is(code, 0);
  t.regex(out, /is on h2, with the data of 2026-01-01T10:00:00.000Z; any writes of the following 42s are lost/);
  t.regex((await run("data", "restore", "copy", "db", "--yes")).out, /^already recovered/);
  t.is(changes.length, 1);
});

test("recover does not report an automatic recovery, a return to a snapshot or an instance that is down as its own success", async (t) => {
  const done = { ...RECOVERY, stage: "done", startedAt: Date.now() };
  const after = (cause: string, isReady: boolean = true) => service({ host: "h2", transfer: { ...done, cause } }, isReady);
  const { run, changes } = await start(t, [after("automatic"), after("automatic"), after("rewind"), after("declared", false)]);
  t.regex((await run("data", "restore", "copy", "db", "--yes")).out, /^nothing was changed: .*the recovery from h1 began automatically at/);
  t.true(JSON.parse((await run("data", "restore", "copy", "db", "--yes", "-o", "json")).out).isEarlier);
  t.regex((await run("data", "restore", "copy", "db", "--yes")).err, /is on h2, which is up; nothing was changed/);
  const { code, err } = await run("data", "restore", "copy", "db", "--yes");
  t.deepEqual([code, changes], [0, []]);
  t.regex(err, /warning: instance 0 of \/db is not ready on h2/);
});

test("the statement that the host is off takes the place of an automatic recovery that still waits for room", async (t) => {
  const waiting = service({ hostState: "silent", transfer: { ...RECOVERY, cause: "automatic", stage: "copying" } }, false);
  const { run, changes } = await start(t, [waiting], () => RECOVERY);
  t.regex((await run("data", "restore", "copy", "db", "--detach")).err, /began automatically .*; this command only follows it/);
  t.is((await run("data", "restore", "copy", "db", "--host-is-off", "--yes", "--detach")).code, 0);
  t.is(changes.length, 1);
});

test("recover leaves an instance alone whose host is up, unless it names a snapshot", async (t) => {
  const { run, changes } = await start(t, [service()]);
  const { code, err } = await run("data", "restore", "copy", "db", "--yes");
  t.is(code, 1);
  t.regex(err, /on h1, which is up[^]*data move \/db 0[^]*--from/);
  t.deepEqual(changes, []);
});

test("--from latest names no snapshot, because the next round would delete it", async (t) => {
  const { run, changes } = await start(t, [service()], () => RECOVERY);
  t.is((await run("data", "restore", "copy", "db", "--from", "latest", "--yes", "--detach")).code, 0);
  t.deepEqual([changes.length, changes[0].searchParams.get("from")], [1, null]);
});

test("--from selects by id, time or age, and a time never selects diverged data", (t) => {
  const snapshots = ["history", "history", "diverged"].map((kind, hour) => {
    const takenAt = TAKEN + hour * 3_600_000;
    return { id: `7-${takenAt}`, takenAt, host: "h2", kind };
  });
  const chosen = (from: string) => snapshots.indexOf(chooseSnapshot(snapshots, from, TAKEN + 3 * 3_600_000));
  const given = ["1min", "150min", "2026-01-01T10:59Z", "2026-01-01T11:00Z", snapshots[2].id, "4h", "7-100000"];
  t.deepEqual(given.map(chosen), [1, 0, 0, 1, 2, -1, -1]);
  for (const from of ["", "yesterday", "2026-01-02T00:00Z"]) t.throws(() => chosen(from), { message: /^--from / });
});

test("the index is required if several instances have volumes", async (t) => {
  const one = service();
  const { run } = await start(t, [{ ...one, copies: [...one.copies, { ...one.copies[0], index: 1 }] }]);
  t.is((await run("data", "move", "db")).code, 64);
  t.is((await run("data", "move", "db", "2")).code, 3);
});

test("copies lists each copy and snapshot, and warns of an old copy and of a missing image", async (t) => {
  const image = { state: "failed", message: "h2 cannot fetch an image: denied" };
  const view = service({ copies: [{ host: "h2", state: "old", takenAt: TAKEN, problem: "h2 is full", image }] });
  const snapshots = [{ id: `7-${TAKEN}`, takenAt: TAKEN, host: "h2", kind: "history" }];
  const { run } = await start(t, [view], () => [{ ...view.copies[0], snapshots }]);
  const { out, err } = await run("data", "copies", "db");
  t.regex(out, /0 +live +h1 +up.*\n +0 +copy +h2 +old +\w+ +2026-01-01T10.* failed\n +0 +snapshot +h2 .*7-\d+[ -]*\n/);
  t.regex(err, /its copy is old: h2 is full\nh2 cannot fetch an image: denied/);
});

test("apply recommends a copy with the line for its kind of file", async (t) => {
  const { run } = await start(t, [], () => ({ changes: [], warnings: [], uncopied: [{ id: "/db", size: 384 }] }));
  const plain = await run("service", "apply", "--dry-run", fileWith(t, "db.json", { ...DEFINITION, durability: undefined }));
  t.is(plain.code, 0);
  t.regex(plain.err, /\/db: its volumes have no copy.* 1GiB .*\n.*definition: durability: \{ copies: 1 \}\n/);
  const compose = await run("service", "apply", "--dry-run", fileWith(t, "compose.yaml", { name: "shop", services: { db: { image: "postgres" } } }));
  t.regex(compose.err, /service: x-mesarch: \{ durability: \{ copies: 1 \} \}\n/);
});

const SHARING = { holder: "/db", host: "h1", guests: ["/web", "/worker"] };

function guestView(id: string, ready: number = 1) {
  const container = { docker: { image: "app" }, volumes: [{ containerPath: "/files", sharedPath: "data/files" }] };
  const counts = { ready, updated: ready };
  const health = ready === 0 ? { state: "down", reason: "no room" } : { state: "healthy" };
  const waiting = ready === 0 ? [{ code: "offers", causes: [] }] : [];
  const definition = app({ id, volumesFrom: "/db", container });
  const common = { status: "running", owner: { principal: "" }, versions: [], instances: [], desired: 1, sharing: SHARING };
  return { id, app: definition, counts, health, waiting, protection: service().protection, ...common };
}

test("a guest's status names its holder and host, and shows their copy", async (t) => {
  const { run } = await start(t, [], () => guestView("/web"));
  t.regex((await run("service", "status", "web")).out, /\/web, \/worker share volumes on h1, which belong to \/db\nvolumes \(instance 0\): .*h2/);
});

test("a move of a guest moves its holder, and reports the guests that are not ready afterwards", async (t) => {
  const views = [service(), service({ transfer: { ...MOVE, stage: "done" } })].map((view) => ({ ...view, sharing: SHARING }));
  const guests = { "/mesarch/v1/services/web": guestView("/web"), "/mesarch/v1/services/worker": guestView("/worker", 0) };
  const { run, changes } = await start(t, views, ({ pathname }) => guests[pathname] ?? MOVE);
  const { code, out, err } = await run("data", "move", "web");
  t.is(code, 0, err);
  t.like(changes, [{ pathname: "/mesarch/v1/move/db" }]);
  t.regex(out, /instance 0 of \/db is on h2/);
  t.deepEqual(err.match(/warning: .*/g), ["warning: /worker is not ready: no room"]);
});

test("a command that discards writes must name the holder", async (t) => {
  const { run, changes } = await start(t, [service()], () => guestView("/web"));
  for (const args of [["backup"], ["copy", "--from", "latest"]]) {
    const { code, err } = await run("data", "restore", ...args, "web", "--yes");
    t.is(code, 1);
    t.regex(err, /All of them would return to earlier data[^]*with \/db in place of \/web/);
  }
  t.deepEqual(changes, []);
});

test("apply names the host of shared volumes once", async (t) => {
  const views = [guestView("/web"), guestView("/worker")];
  const report = { changes: views.map(({ id }) => ({ id, action: "start", differences: [] })), warnings: [], uncopied: [] };
  const { run } = await start(t, [], ({ searchParams }) => (searchParams.has("id") ? views : report));
  const { code, err } = await run("service", "apply", fileWith(t, "web.json", { id: "web", cmd: "serve" }));
  t.is(code, 0, err);
  t.deepEqual(err.match(/.*share volumes.*/g), ["/web, /worker share volumes on h1, which belong to /db"]);
});

/** Retries, status codes and revalidation, against a scripted HTTP server. */
import { once } from "node:events";
import { readdir, rm } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import test from "ava";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { isTemporary, parseTransfer } from "../../../src/agent/fetcher/transfer.ts";
import { Arrivals } from "../../support/arrivals.ts";
import { contentOf, FetchWorld } from "./fetch-world.ts";
import { Root } from "../../support/prerequisites.ts";
import { Downloads } from "../../support/hosts/host-programs.ts";

type Handler = (response: ServerResponse, request: IncomingMessage) => void;

const MONDAY = "Mon, 01 Jan 2024 00:00:00 GMT";
const TUESDAY = "Tue, 02 Jan 2024 00:00:00 GMT";
/** The interval of the fetcher's own watches. A pause between attempts is never exactly that long in these tests. */
const WATCH_MS = 1_000;

const reply =
  (status: number, body = "", headers: Record<string, string> = {}): Handler =>
  (response) =>
    void response.writeHead(status, headers).end(body);
const reset: Handler = (response) => void response.destroy();
const cut: Handler = (response) => void response.writeHead(200, { "content-length": "100" }).write("partial", () => response.destroy());

/** A fetcher whose pauses are recorded and skipped, or never end, and a server that responds with `script`, in order. */
async function setUp({ pausesEnd = true } = {}) {
  const pauses = new Arrivals<number>();
  const clock: Clock = {
    ...systemClock,
    after(ms, act) {
      if (ms === WATCH_MS) return systemClock.after(ms, act);
      pauses.push(ms);
      return pausesEnd ? systemClock.after(0, act) : () => {};
    },
  };
  const world = await FetchWorld.make({ clock });
  const script: Handler[] = [];
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request);
    (script.shift() ?? reply(410))(response, request);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const value = `http://127.0.0.1:${(server.address() as AddressInfo).port}/file`;
  const fetch = async (cache: boolean, ...responses: Handler[]): Promise<string | undefined> => {
    script.push(...responses);
    return (await world.fetch([{ value, cache }], Root.missing ? undefined : "nobody"))["file"];
  };
  const dispose = async (): Promise<void> => {
    server.close();
    await world[Symbol.asyncDispose]();
  };
  return { world, server, script, requests, pauses, value, fetch, [Symbol.asyncDispose]: dispose };
}

for (const cache of [false, true]) {
  test.skipIf(Downloads.missing)(`temporary failures are retried, and leave nothing in the file (cache: ${cache})`, async (t) => {
    await using s = await setUp();
    t.is(await s.fetch(cache, reply(503, "busy"), cut, reset, reply(429, "", { "Retry-After": "17" }), reply(200, "text")), "text");
    t.is(s.pauses.all.at(-1), 17_000);
  });

  test.skipIf(Downloads.missing)(`only status 200 is the file, and a permanent failure is not retried (cache: ${cache})`, async (t) => {
    await using s = await setUp();
    for (const status of [202, 204, 206, 300, 304, 403, 404, 501]) {
      await t.throwsAsync(s.fetch(cache, reply(status, "page")), { message: new RegExp(`(?:status|error:) ${status}`) });
    }
    t.deepEqual(s.pauses.all, []);
    t.is(await s.fetch(cache, reply(302, "moved", { location: "/blob.zip" }), reply(200, "text")), "text");
  });

  test.skipIf(Downloads.missing)(`an abort ends the pause between attempts (cache: ${cache})`, async (t) => {
    await using s = await setUp({ pausesEnd: false });
    s.script.push(cut);
    const controller = new AbortController();
    const order = s.world.order([{ value: s.value, cache }]);
    const fetching = s.world.fetcher.fetch(order, controller.signal);
    await s.pauses.next();
    controller.abort();
    await t.throwsAsync(fetching, { name: "AbortError" });
    t.deepEqual(await contentOf(order.sandbox), {});
    t.deepEqual(await readdir(join(s.world.directory, "fetched")).catch(() => []), []);
  });
}

test.skipIf(Downloads.missing)("retries are limited in number, and by the stall timeout", async (t) => {
  await using s = await setUp();
  await t.throwsAsync(s.fetch(false, reply(503, "", { "Retry-After": "3600" })), { message: /503/ });
  t.is(s.requests.length, 1);
  await t.throwsAsync(s.fetch(false, ...Array.from({ length: 9 }, () => reply(500))), { message: /500/ });
  t.is(s.requests.length, 1 + 6);
});

test("an FTP reply is temporary if it starts with 4", (t) => {
  t.true(isTemporary(parseTransfer("220 ready\r\n421 too many users\r\nexit 8\n")));
  t.false(isTemporary(parseTransfer("220 ready\r\n550 no such file\r\nexit 78\n")));
});

for (const [validator, condition, first, second] of [
  ["ETag", "if-none-match", 'W/"a\\b"', '"c"'],
  ["Last-Modified", "if-modified-since", MONDAY, TUESDAY],
] as const) {
  test.skipIf(Downloads.missing)(`a cached file is revalidated by its ${validator}`, async (t) => {
    await using s = await setUp();
    t.is(await s.fetch(true, reply(200, "old", { [validator]: first })), "old");
    t.is(await s.fetch(true, reply(304)), "old");
    t.is(await s.fetch(true, reply(200, "new", { [validator]: second })), "new");
    t.is(await s.fetch(true, reply(304)), "new");
    t.deepEqual(
      s.requests.map(({ headers }) => headers[condition]),
      [undefined, first, first, second],
    );
    t.is((await readdir(join(s.world.directory, "fetched"))).length, 1);
  });
}

test.skipIf(Downloads.missing)("a cached file is used without a pause while its server fails, but not once it is known to be outdated", async (t) => {
  await using s = await setUp();
  await s.fetch(true, reply(200, "old", { ETag: '"1"' }));
  for (const failure of [reply(503), reply(403), reset]) t.is(await s.fetch(true, failure), "old");
  t.deepEqual(s.pauses.all, []);
  await t.throwsAsync(s.fetch(true, cut, reply(404)), { message: /404/ });
  t.is(await s.fetch(true, cut, reply(200, "new", { ETag: '"2"' })), "new");
  s.server.close();
  t.is(await s.fetch(true), "new");
});

test.skipIf(Downloads.missing)("a 304 is not trusted after a rollback, for another redirect target, or for a date that was too recent", async (t) => {
  await using s = await setUp();
  const dated = (status: number, body: string, date: string): Handler => reply(status, body, { "Last-Modified": date });
  const redirect = (location: string): Handler => reply(302, "", { location });
  await s.fetch(true, dated(200, "second", TUESDAY));
  t.is(await s.fetch(true, dated(304, "", MONDAY), dated(200, "first", MONDAY)), "first");
  t.is(await s.fetch(true, redirect("/v3?sig=a"), reply(304), redirect("/v3?sig=b"), dated(200, "third", MONDAY)), "third");
  t.is(await s.fetch(true, redirect("/v3?sig=c"), reply(304)), "third");
  await s.fetch(true, reply(200, "fourth", { "Last-Modified": TUESDAY, Date: TUESDAY }));
  t.is(await s.fetch(true, dated(200, "fifth", TUESDAY)), "fifth");
  t.is(s.requests.at(-1)!.headers["if-modified-since"], undefined);
});

test("a cached local file is read again when it has changed, and is used while it is missing", async (t) => {
  await using w = await FetchWorld.make();
  const uris = [{ value: await w.put("file", "old"), cache: true }];
  for (const _ of [1, 2]) t.deepEqual(await w.fetch(uris), { file: "old" });
  await w.put("file", "new");
  t.deepEqual(await w.fetch(uris), { file: "new" });
  await rm(w.file("file"));
  t.deepEqual(await w.fetch(uris), { file: "new" });
});

/** Callers share the event loop and the writes of a framework. Time passes only when a test advances it. */
import { setImmediate as nextIteration } from "node:timers/promises";
import test from "ava";
import { parseDocumentInSteps } from "../../../src/frameworks/common/documents/parse.ts";
import { MachineRunner } from "../../../src/frameworks/common/machine-runner.ts";
import { inTurns, Turns } from "../../../src/frameworks/common/turns.ts";
import { type Clock, systemClock } from "../../../src/sdk/index.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const KIB = 1024;

function framework() {
  const time = new ManualClock();
  const clock: Clock = { now: () => time.now(), wall: () => 0, after: (ms, callback) => (ms > 0 ? time : systemClock).after(ms, callback) };
  const turns = new Turns(clock);
  const serve = (principal: string, handle: () => unknown, more: object = {}) =>
    turns.serve({ method: "PUT", user: { principal }, body: [], signal: new AbortController().signal, ...more }, async () => handle());
  const store = { gate: Promise.resolve(), usage: { bytes: 0, maxBytes: Infinity }, write: () => store.gate };
  const writes = [];
  const machine = { take: () => ({ writes: writes.splice(0), calls: [], events: [] }) };
  const runner = new MachineRunner({ store, signal: new AbortController().signal }, machine, { clock });
  /** The principal of each command, in the order of their writes. */
  const queued: string[] = [];
  const value = new Uint8Array(256 * KIB);
  const write = (principal: string) => serve(principal, () => runner.command(() => writes.push([{ key: `key${queued.push(principal)}`, value }])));
  return { turns, time, runner, serve, store, write, queued };
}

async function settle(): Promise<void> {
  for (let i = 0; i < 300; i += 1) await nextIteration();
}

test("a caller's request is served while the first of another caller's large documents is being parsed", async (t) => {
  const { time, serve } = framework();
  const body = Buffer.from(`list: [${"a,".repeat(500)}] # ${"x".repeat(100 * KIB)}`);
  const log: string[] = [];
  const begun = Promise.withResolvers<void>();
  function* parse() {
    log.push("begin");
    begun.resolve();
    for (const _ of parseDocumentInSteps(body)) yield time.advance(0.1);
    log.push("end");
  }
  const documents = [1, 2].map(() => serve("ads", () => inTurns(parse()), { body }));
  await begun.promise;
  await Promise.all([serve("pay", () => log.push("pay")), ...documents]);
  t.deepEqual(log, ["begin", "pay", "end", "begin", "end"]);
});

test("while a command is paused, reads get turns and changes do not, and its caller then pauses for as long", async (t) => {
  const { time, runner, serve } = framework();
  const log: string[] = [];
  const begun = Promise.withResolvers<void>();
  function* command() {
    begun.resolve();
    for (let i = 0; i < 100; i += 1) yield time.advance(1);
    log.push("end");
  }
  const long = serve("ads", () => runner.commandInSteps(command()));
  await begun.promise;
  const next = serve("ads", () => log.push("next"));
  await Promise.all([long, serve("pay", () => log.push("change")), serve("pay", () => log.push("read"), { method: "GET" })]);
  await settle();
  t.deepEqual(log, ["read", "end", "change"]);
  time.advance(100);
  await next;
  t.is(log.at(-1), "next");
});

test("many long responses to one caller get no more turns than one response to another", async (t) => {
  const { turns, time } = framework();
  const finished: string[] = [];
  async function* parts() {
    for (let i = 0; i < 5; i += 1) yield String(time.advance(1));
  }
  const read = async (principal: string): Promise<void> => {
    const request = { method: "GET", user: { principal }, signal: new AbortController().signal };
    await Array.fromAsync(turns.paced(request, { status: 200, body: parts() }).body);
    finished.push(principal);
  };
  await Promise.all([...Array(20).fill("ads"), "pay"].map(read));
  t.is(finished[0], "pay");
});

test("the deploy tokens of two projects are two callers, even if they have the same name", async (t) => {
  const { time, serve } = framework();
  const as = (id: string) => ({ user: { principal: "deployer:ci", project: { id, owner: "ads" } } });
  const log: string[] = [];
  await serve("", () => time.advance(100), as("/shop"));
  const served = ["/shop", "/blog"].map((id) => serve("", () => log.push(id), as(id)));
  await settle();
  t.deepEqual(log, ["/blog"]);
  time.advance(100);
  await Promise.all(served);
});

test("a caller pauses after a long turn, and others do not", async (t) => {
  const { time, serve } = framework();
  const log: string[] = [];
  await serve("ads", () => time.advance(100));
  const paused = serve("ads", () => log.push("ads"));
  for (let i = 0; i < 3; i += 1) await serve("pay", () => log.push("pay"));
  time.advance(100);
  await paused;
  t.deepEqual(log, ["pay", "pay", "pay", "ads"]);
});

test("only half a MiB of one caller is queued ahead of another's write, and the first caller can still read", async (t) => {
  const { serve, store, write, queued } = framework();
  const gate = Promise.withResolvers<void>();
  store.gate = gate.promise;
  const many = Array.from({ length: 50 }, () => write("ads"));
  await settle();
  const other = write("pay");
  t.is(await serve("ads", () => "list", { method: "GET" }), "list");
  t.deepEqual(queued, ["ads", "ads", "pay"]);
  gate.resolve();
  await Promise.all([...many, other]);
  t.is(queued.length, 51);
});

test("after a burst of 32 MiB a principal writes 1 MiB each second, except on a cluster without authentication", async (t) => {
  const { time, write, queued } = framework();
  for (let i = 0; i < 128; i += 1) await write("ads");
  await write("pay");
  for (let i = 0; i < 20; i += 1) void write("ads");
  await settle();
  t.is(queued.length, 129);
  time.advance(1_000);
  await settle();
  t.is(queued.length, 133);
  for (let i = 0; i < 200; i += 1) await write("");
});

test("a change is dropped if its client has gone before its turn, and the caller's next one begins", async (t) => {
  const { serve } = framework();
  const body = new Uint8Array(1024 * KIB);
  const client = new AbortController();
  const dropped = serve("ads", () => t.fail(), { body, signal: client.signal });
  client.abort();
  await t.throwsAsync(dropped, { code: "unavailable" });
  t.is(await serve("ads", () => "done", { body }), "done");
});

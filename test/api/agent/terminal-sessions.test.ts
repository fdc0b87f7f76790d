import { PassThrough } from "node:stream";
import test from "ava";
import { MAX_LIFE_MS, REPLAY_BYTES, TerminalSessions } from "../../../src/api/agent/terminal-sessions.ts";
import { TERMINAL_GRACE_MS } from "../../../src/core/model/browser/task-relay.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const BOB = { kind: "framework", principal: "bob" } as const;

async function opened() {
  const clock = new ManualClock();
  const sessions = new TerminalSessions(clock);
  const output = new PassThrough({ objectMode: true });
  let life!: AbortSignal;
  const session = await sessions.open("t", BOB, async (signal) => ((life = signal), output));
  const read = (from: number) => {
    const connection = new AbortController();
    const chunks = session.read(from, connection.signal);
    const next = () => chunks.next().then(({ value }) => value && [value.offset, Buffer.from(value.data).toString()]);
    return { next, leave: () => connection.abort() };
  };
  return { clock, sessions, session, life, read, output, print: (text: string) => output.write({ data: Buffer.from(text) }) };
}

test("a new reader replaces the old one, and continues at its offset with nothing lost", async (t) => {
  const { read, print, output } = await opened();
  const first = read(0);
  print("hello");
  t.deepEqual(await first.next(), [0, "hello"]);
  const waiting = first.next();
  const second = read(3);
  await t.throwsAsync(waiting, { any: true });
  print("world");
  output.end();
  t.deepEqual([await second.next(), await second.next(), await second.next()], [[3, "lo"], [5, "world"], undefined]);
});

test("only the latest output is kept for a resume", async (t) => {
  const { read, print } = await opened();
  const reader = read(0);
  for (let i = 0; i < 5; i++) {
    print("x".repeat(REPLAY_BYTES / 2));
    await reader.next();
  }
  t.is((await read(0).next())![0], 1.5 * REPLAY_BYTES);
});

test("input that is sent again is written once, and a gap is refused", async (t) => {
  const { session } = await opened();
  const take = (offset: number, text: string) => Buffer.from(session.takeInput(offset, Buffer.from(text))).toString();
  t.deepEqual([take(0, "ls"), take(0, "ls"), take(0, "ls -l"), take(1, "s")], ["ls", "", " -l", ""]);
  t.throws(() => take(6, "x"), { code: "invalid" });
});

test("a shell is killed when it has had no reader for the grace period", async (t) => {
  const { clock, sessions, life, read } = await opened();
  const first = read(0);
  const second = read(0);
  first.leave();
  clock.advance(2 * TERMINAL_GRACE_MS);
  second.leave();
  clock.advance(TERMINAL_GRACE_MS - 1);
  t.false(life.aborted);
  clock.advance(1);
  t.true(life.aborted);
  t.throws(() => sessions.find("t", BOB), { code: "not_found" });
});

test("a terminal belongs to the caller that opened it, and has a limited life", async (t) => {
  const { clock, sessions, session, life, read } = await opened();
  t.is(sessions.find("t", BOB), session);
  t.throws(() => sessions.find("t", { kind: "admin", principal: "ann" }), { code: "not_found" });
  const ended = t.throwsAsync(read(0).next(), { code: "not_found" });
  clock.advance(MAX_LIFE_MS);
  await ended;
  t.true(life.aborted);
});

/** A campaign against a scripted master, on a manual clock. */
import { setImmediate as turn } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { campaign, type Term } from "../../../src/sdk/index.ts";
import { Campaign, type CampaignOptions } from "../../../src/sdk/store/campaign.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { Reply } from "../../../src/wire/gen/mesarch/v1/scheduler.ts";
import { Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Rig as MasterRig } from "../../hostile/rig.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { type ScriptedStream, ScriptedTransport } from "../../support/fakes/scripted-transport.ts";

const TERM = { generation: 1, number: 7 };
const USAGE = { keys: 0, bytes: 0, maxBytes: 1_000 };
const CHANGE = [{ key: "k", value: "v" }];

class Rig {
  readonly clock = new ManualClock();
  readonly transport = new ScriptedTransport();
  readonly instance: Campaign;

  constructor(t: ExecutionContext, options: Partial<CampaignOptions> = {}) {
    const all = { masters: "m1", framework: { name: "web" }, address: "me", clock: this.clock, ...options };
    this.instance = new Campaign(all, { transport: this.transport, random: seededRandom(1) });
    t.teardown(() => this.instance.close());
  }

  get stream(): ScriptedStream {
    return this.transport.streams.at(-1)!;
  }

  next(): Promise<IteratorResult<Term>> {
    return this.instance[Symbol.asyncIterator]().next();
  }

  async advance(ms: number): Promise<void> {
    await turn();
    this.clock.advance(ms);
    await turn();
  }

  grantTerm(): void {
    this.stream.item({ $case: "instanceStatus", value: { term: TERM, frameworkId: "stored", activeAddress: "me", usage: USAGE } });
    this.stream.subscribed();
  }

  async term(): Promise<Term> {
    const next = this.next();
    await turn();
    this.grantTerm();
    return (await next).value as Term;
  }

  /** Answers the latest call. */
  reply(code: number, version = 0): void {
    const { number } = this.stream.sent.findLast(({ heartbeat }) => heartbeat !== true)!;
    this.stream.item({ $case: "reply", value: Reply.fromPartial({ number, code, store: { version } }) });
  }

  /** The sequence numbers of the writes on the current stream. */
  get writes(): number[] {
    return this.stream.sent.flatMap(({ store }) => (store?.call?.$case === "write" ? [store.call.value.sequence] : []));
  }
}

test("18.5 a standby waits on its stream indefinitely, and its term has the framework id that the master names", async (t) => {
  const standbyOf: string[] = [];
  const rig = new Rig(t, { onStandby: (address) => void standbyOf.push(address) });
  const next = rig.next();
  await turn();
  rig.stream.item({ $case: "instanceStatus", value: { frameworkId: "stored", activeAddress: "other" } });
  await rig.advance(3_600_000);
  t.deepEqual([rig.transport.streams.length, rig.instance.activeAddress, standbyOf], [1, "other", ["other"]]);
  rig.stream.end("woken", false);
  await rig.advance(10);
  rig.grantTerm();
  const term = (await next).value as Term;
  t.deepEqual([term.number, term.session.frameworkId, term.store.usage, rig.instance.activeAddress], [7, "stored", USAGE, "me"]);
  await rig.advance(4_000);
  t.is(rig.stream.sent.filter(({ heartbeat }) => heartbeat).length, 4);
});

test("18.2 one write is in flight at a time, and it is repeated with its sequence number until it is answered", async (t) => {
  const rig = new Rig(t);
  const { store } = await rig.term();
  const [first, second] = [store.write(CHANGE), store.write(CHANGE)];
  await rig.advance(3_600_000);
  t.deepEqual(rig.writes, [1]);
  rig.stream.end("the leader died", true);
  await rig.advance(100);
  t.like(rig.stream.sent[0]!.instance, { id: rig.transport.streams[0]!.sent[0]!.instance!.id, term: TERM });
  rig.grantTerm();
  rig.reply(503);
  await rig.advance(100);
  t.deepEqual(rig.writes, [1, 1]);
  rig.reply(200, 41);
  t.is(await first, 41);
  await turn();
  rig.reply(429);
  await t.throwsAsync(second, { code: "exhausted" });
  t.deepEqual(rig.writes, [1, 1, 2]);
});

test("18.7 after a takeover the calls of the term are rejected and never sent again, and the instance returns under a new id", async (t) => {
  const rig = new Rig(t);
  const term = await rig.term();
  const calls = [term.store.write(CHANGE), term.store.write(CHANGE), term.session.kill("t")];
  await turn();
  const old = rig.stream;
  old.events({ type: Event_Type.ERROR, error: { message: "Framework failed over" } });
  await Promise.all(calls.map((call) => t.throwsAsync(call, { name: "FrameworkFailedOverError" })));
  t.deepEqual([term.signal.aborted, rig.instance.activeAddress], [true, undefined]);
  const next = rig.next();
  await rig.advance(1_000);
  rig.grantTerm();
  await next;
  const [subscribe, ...others] = rig.stream.sent;
  t.not(subscribe!.instance!.id, old.sent[0]!.instance!.id);
  t.deepEqual([subscribe!.instance!.term, subscribe!.call!.frameworkId!.value, others], [undefined, "stored", []]);
});

test("18.2 a write that failed in the master ends the term, since its outcome is unknown", async (t) => {
  const rig = new Rig(t);
  const term = await rig.term();
  const write = term.store.write(CHANGE);
  await turn();
  rig.reply(500);
  await t.throwsAsync(write, { code: "internal" });
  t.true(term.signal.aborted);
});

test("the signal ends the loop of a standby without an error", async (t) => {
  const stop = new AbortController();
  const rig = new Rig(t, { signal: stop.signal });
  const next = rig.next();
  await turn();
  stop.abort();
  t.true((await next).done);
  t.true(rig.stream.cancelled);
});

test("invalid options are rejected before anything connects", (t) => {
  const options = { masters: "127.0.0.1:1", framework: { name: "web" } };
  t.throws(() => campaign({ ...options, masters: "http://127.0.0.1:1" }), { code: "invalid", message: /require gRPC/ });
  t.throws(() => campaign({ ...options, takeoverAfterMs: 10 }), { code: "invalid", message: /takeoverAfterMs/ });
  t.throws(() => campaign({ ...options, framework: {} as never }), { code: "invalid", message: /framework.name/ });
});

test("the cluster clock continues from one term to the next (11.3)", async (t) => {
  const begunAt = performance.now();
  await using rig = await MasterRig.start({ warmUpRounds: 0 });
  const readings: number[] = [];
  for await (const term of campaign({ masters: rig.address, framework: { name: "clock" } })) if (readings.push(term.clusterClockMs!()!) === 2) break;
  t.true(readings[0]! >= 0 && readings[1]! > readings[0]! && readings[1]! <= performance.now() - begunAt, readings.join());
});

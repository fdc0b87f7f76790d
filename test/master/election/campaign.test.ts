/** Whose turn it is when a leader dies, and what the next in line does when its fold is behind. */
import test from "ava";
import { delay } from "../../../src/util/async/abort.ts";
import { CandidateRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Masters, type Node, SchedulerClient } from "../masters.ts";

const keyOf = ({ server }: Masters, name: string): string | undefined => server.candidates().find(({ key }) => key.startsWith(`cand/${name}.`))?.key;

/** Holds back what that master's watch brings; returns what lets it through again. */
function holdFold({ store }: Node): () => void {
  const held: (() => void)[] = [];
  let holding = true;
  const { watch } = store;
  store.watch = (from, onChanges, signal) =>
    watch.call(store, from, (changes) => (holding ? void held.push(() => void onChanges(changes)) : onChanges(changes)), signal);
  return () => {
    holding = false;
    for (const bring of held.splice(0)) bring();
  };
}

/** m1 leads and m2 is next, its fold behind by a framework's row. */
async function behind(): Promise<{ masters: Masters; next: Node; letThrough: () => void; loads: () => number }> {
  const masters = new Masters();
  await masters.start(["m1"]);
  const next = masters.add("m2");
  const letThrough = holdFold(next);
  let loads = 0;
  const { load } = next.store;
  next.store.load = (...args) => ((loads += 1), load.apply(next.store, args));
  await masters.run(1_000);
  loads = 0;
  const framework = new SchedulerClient(masters.node("m1"), "f1");
  await masters.run(100);
  if (!framework.subscribed) throw new Error("the framework is not subscribed");
  return { masters, next, letThrough, loads: () => loads };
}

/** Which frameworks that master knows of. */
async function frameworks(masters: Masters, { master }: Node): Promise<string[]> {
  const asked = master.operators.call({ allowStale: true, call: { $case: "listFrameworks", value: {} } }, { principal: "" });
  await masters.run(50);
  const { answer } = await asked;
  return answer?.$case === "frameworks" ? answer.value.frameworks.map(({ id }) => id) : [];
}

test("2.5 with a fold that is behind the accused goes by itself, at once; promoted is who has caught up", async (t) => {
  const { masters, next, letThrough, loads } = await behind();
  await using _ = masters;
  masters.kill("m1");
  await masters.run(40);
  t.is(keyOf(masters, "m1"), undefined, "the next in line, if it were another, would not have to wait");
  await masters.run(100);
  t.false(next.master.leading);
  letThrough();
  await masters.calm();
  t.true(next.master.leading);
  t.is(loads(), 0);
  t.deepEqual(await frameworks(masters, next), ["f1"]);
});

test("2.5 a fold that stands still is watched anew, then loaded", async (t) => {
  const { masters, next, loads } = await behind();
  await using _ = masters;
  masters.kill("m1");
  // How long it has stood still by then is of no matter: a watch opened anew has its time.
  await masters.run(190);
  t.deepEqual([next.master.leading, loads()], [false, 0]);
  await masters.run(260);
  t.deepEqual([next.master.leading, loads()], [true, 1]);
  t.deepEqual(await frameworks(masters, next), ["f1"]);
});

test("3.15 a standby whose watch brings nothing notices it by what the leader says it has written, if the store answers", async (t) => {
  const { masters, next, loads } = await behind();
  await using _ = masters;
  next.store.link = "hung";
  new SchedulerClient(masters.node("m1"), "f2");
  await masters.run(3_000);
  t.is(loads(), 0);
  next.store.link = "up";
  await masters.run(6_000);
  t.is(loads(), 1);
  t.deepEqual(await frameworks(masters, next), ["f1", "f2"]);
});

/** Masters m1, m2 and so on, the first leading. What m2's watch brings comes `lateMs` late, and each load of its takes `loadMs`. */
async function lagging(names: readonly string[], { lateMs = 0, loadMs = 1_000 }) {
  const masters = new Masters();
  const loads = { begun: 0, done: 0 };
  for (const name of names) {
    const { store } = masters.add(name);
    if (name === "m2") {
      const { watch, load } = store;
      store.watch = (from, onChanges, signal) =>
        watch.call(store, from, (changes) => void masters.clock.after(lateMs, () => void (signal.aborted || onChanges(changes))), signal);
      store.load = async (onChunk, signal) => {
        loads.begun += 1;
        await delay(loadMs, signal, masters.clock);
        const loaded = await load.call(store, onChunk, signal);
        loads.done += 1;
        return loaded;
      };
    }
    await masters.run(name === "m2" ? loadMs + 50 : 50);
  }
  await masters.run(500);
  /** Milliseconds from now on until another one than m1 leads. */
  const untilNext = async (): Promise<number> => {
    for (let waited = 0; waited < 60_000; waited += 10) {
      if (masters.leaders().some((name) => name !== "m1")) return waited;
      await masters.run(10);
    }
    throw new Error("nobody leads");
  };
  return { masters, loads, untilNext };
}

/** A row each 30 ms, so that the fold always gets on and never is there. */
async function write(masters: Masters, rows = 20): Promise<void> {
  for (let i = 0; i < rows; i += 1) {
    new SchedulerClient(masters.node("m1"), `f${i}`);
    await masters.run(30);
  }
}

/** The host of m2 stands still for longer than history is kept. */
async function loseHistory(masters: Masters): Promise<void> {
  masters.freeze("m2");
  await write(masters, 5);
  masters.server.compact(masters.server.revision);
  masters.thaw("m2");
  await masters.run(300);
}

test("2.5 a fold that is behind and gets on is waited for, however long, where nobody could lead sooner", async (t) => {
  const { masters, loads, untilNext } = await lagging(["m1", "m2"], { lateMs: 700 });
  await using _ = masters;
  await write(masters);
  masters.kill("m1");
  const waited = await untilNext();
  t.true(waited >= 500 && waited <= 800, `${waited} ms`);
  t.is(loads.begun, 1);
  t.is((await frameworks(masters, masters.node("m2"))).length, 20);
});

test("2.5 who is far behind when its turn comes lets one lead that is not, and queues again: no deposal", async (t) => {
  const { masters, loads, untilNext } = await lagging(["m1", "m2", "m3"], { lateMs: 700 });
  await using _ = masters;
  await write(masters);
  masters.kill("m1");
  const waited = await untilNext();
  t.true(waited <= 250, `${waited} ms`);
  t.deepEqual(masters.leaders().filter((name) => name !== "m1"), ["m3"]);
  await masters.run(2_000);
  const [first, second] = masters.server.candidates().map(({ value }) => CandidateRecord.decode(value));
  t.deepEqual([first?.master, second?.master, second?.deposals], ["m3", "m2", 0]);
  t.is(loads.begun, 1);
});

test("2.5, 2.20 but not one of which nothing is known but what its row says", async (t) => {
  const { masters } = await behind();
  await using _ = masters;
  masters.add("m3");
  for (const name of ["m1", "m2"]) masters.cut(name, "m3");
  await masters.run(8_000);
  const told = masters.server.candidates().find(({ key }) => key.startsWith("cand/m3."));
  t.truthy(CandidateRecord.decode(told!.value).reach);
  holdFold(masters.node("m2"));
  new SchedulerClient(masters.node("m1"), "f2");
  await masters.run(50);
  for (const name of ["m1", "m3"]) masters.kill(name);
  await masters.run(1_500);
  t.true(masters.node("m2").master.leading);
});

test("2.5 nor does one that loads keep the others waiting: it goes on loading, once", async (t) => {
  const { masters, loads, untilNext } = await lagging(["m1", "m2", "m3"], { loadMs: 5_000 });
  await using _ = masters;
  await loseHistory(masters);
  t.deepEqual(loads, { begun: 2, done: 1 });
  masters.kill("m1");
  const waited = await untilNext();
  t.true(waited <= 150, `${waited} ms`);
  await masters.run(6_000);
  t.deepEqual(loads, { begun: 2, done: 2 });
  t.deepEqual(masters.server.candidates().map(({ key }) => key.slice(0, 7)), ["cand/m3", "cand/m2"]);
});

test("2.15 a handover waits for somebody who has the registry", async (t) => {
  const { masters, loads, untilNext } = await lagging(["m1", "m2"], { loadMs: 3_000 });
  await using _ = masters;
  await loseHistory(masters);
  const asked = masters.node("m1").master.operators.call({ allowStale: false, call: { $case: "stepDown", value: {} } }, { principal: "" }).catch(() => {});
  await masters.run(2_000);
  t.deepEqual([masters.leaders(), loads.done], [["m1"], 1]);
  await untilNext();
  await asked;
  await masters.run(50);
  t.deepEqual([masters.leaders(), loads.done], [["m2"], 2]);
});

test("2.10 another than the next in line waits for 100 ms, then only deletes the key of the accused", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2", "m3"]);
  await masters.run(1_000);
  const next = masters.node("m2");
  const last = masters.node("m3");
  // The next in line cannot take its turn.
  next.store.link = "hung";
  const killedAt = masters.clock.now();
  let deletedAt: number | undefined;
  const { remove } = last.store;
  last.store.remove = (...args) => ((deletedAt ??= masters.clock.now()), remove.apply(last.store, args));
  const promoted: string[] = [];
  const promoteLast = last.store.promote;
  last.store.promote = (...args) => (promoted.push("m3"), promoteLast.apply(last.store, args));
  masters.kill("m1");
  await masters.run(1_000);
  t.true(deletedAt !== undefined && deletedAt >= killedAt + 100 && deletedAt <= killedAt + 200, `${deletedAt! - killedAt} ms`);
  t.is(keyOf(masters, "m1"), undefined);
  t.deepEqual(promoted, []);
  t.false(last.master.leading || next.master.leading);
  next.store.link = "up";
  await masters.calm();
  t.true(next.master.leading);
});

test("2.10 where the next in line takes its turn, nobody else lays a hand on the key", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2", "m3"]);
  await masters.run(1_000);
  const removed: string[] = [];
  const { store } = masters.node("m3");
  const { remove } = store;
  store.remove = (...args) => (removed.push(args[0]), remove.apply(store, args));
  masters.kill("m1");
  await masters.run(1_000);
  t.true(masters.node("m2").master.leading);
  t.deepEqual(removed, []);
});

test("2.8 an election whose answer comes after the next leader's first batch begins no leadership", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2", "m3"]);
  const { master, store } = masters.node("m2");
  const answered = Promise.withResolvers<void>();
  const { promote } = store;
  let promotedAt: number | undefined;
  store.promote = async (...args) => {
    const result = await promote.apply(store, args);
    if (result.kind !== "leading") return result;
    promotedAt = result.revision;
    await answered.promise;
    return result;
  };
  masters.kill("m1");
  await masters.run(200);
  store.expireLease();
  await masters.run(500);
  t.true(masters.node("m3").master.leading);
  new SchedulerClient(masters.node("m3"), "f1");
  await masters.run(100);
  let ledAgain = false;
  master.views.follow({ send: ({ leading }) => (ledAgain ||= leading) });
  answered.resolve();
  const asked = master.operators.call({ allowStale: true, call: { $case: "listFrameworks", value: {} } }, { principal: "" });
  await masters.run(50);
  const { answer, revision } = await asked;
  t.deepEqual(answer?.$case === "frameworks" && answer.value.frameworks.map(({ id }) => id), ["f1"]);
  t.true(revision > promotedAt!, `what revision ${revision} says was written after ${promotedAt}`);
  t.false(ledAgain);
  await masters.run(1_000);
  t.is(masters.server.candidates().length, 2, "it waits in line again");
});

/** Standbys of an idle cluster send few heartbeats (2.24), and a failure of the leader is noticed as quickly as ever. */
import test from "ava";
import { Masters } from "../masters.ts";

class Overheard extends Masters {
  sent = new Map();
  /** The heartbeats of these masters have no pace. */
  unaware = new Set();

  linksOf(process, address) {
    const links = super.linksOf(process, address);
    const broadcast = links.broadcast.bind(links);
    links.broadcast = (beat) => {
      this.sent.set(beat.master, (this.sent.get(beat.master) ?? 0) + 1);
      broadcast(this.unaware.has(beat.master) ? { ...beat, pace: undefined } : beat);
    };
    return links;
  }

  /** Returns each master's heartbeats a second. */
  async rates() {
    this.sent.clear();
    await this.run(10_000);
    return ["m1", "m2", "m3"].map((name) => Math.round(this.sent.get(name) / 10));
  }

  async timeUntilLeading(name) {
    const from = this.clock.now();
    while (!this.node(name).master.leading && this.clock.now() - from < 10_000) await this.run(10);
    return this.clock.now() - from;
  }
}

async function idle(names = ["m1", "m2", "m3"], phaseMs = 0) {
  const masters = new Overheard();
  await masters.start(names);
  await masters.run(3_000 + phaseMs);
  return masters;
}

test("2.24 standbys rest, and keep their keys", async (t) => {
  await using masters = await idle();
  const keys = masters.server.candidates().map(({ key }) => key);
  t.deepEqual(await masters.rates(), [10, 1, 1]);
  t.deepEqual(
    masters.server.candidates().map(({ key }) => key),
    keys,
  );
});

test("2.24 no standby rests while a master does not state its pace", async (t) => {
  await using masters = await idle();
  masters.unaware.add("m1");
  await masters.run(200);
  t.deepEqual(await masters.rates(), [10, 10, 10]);
});

test("2.24 standbys stop resting while one misses another, and rest again afterwards", async (t) => {
  await using masters = await idle();
  masters.cut("m2", "m3");
  await masters.run(1_600);
  t.deepEqual(await masters.rates(), [10, 10, 10]);
  masters.heal("m2", "m3");
  await masters.run(2_000);
  t.deepEqual(await masters.rates(), [10, 1, 1]);
});

for (const phaseMs of [0, 230, 460, 690, 920]) {
  test(`2.24 a leader that hangs ${phaseMs} ms into a rest is replaced within 400 ms`, async (t) => {
    await using masters = await idle(undefined, phaseMs);
    masters.freeze("m1");
    t.true((await masters.timeUntilLeading("m2")) <= 400);
  });

  test(`2.24 the first two of five masters that hang ${phaseMs} ms into a rest are replaced within 500 ms`, async (t) => {
    await using masters = await idle(["m1", "m2", "m3", "m4", "m5"], phaseMs);
    masters.freeze("m1");
    masters.freeze("m2");
    t.true((await masters.timeUntilLeading("m3")) <= 500);
  });

  test(`2.24 a standby that hangs ${phaseMs} ms into its rest delays the failover after a crash by at most 400 ms`, async (t) => {
    await using masters = await idle(undefined, phaseMs);
    masters.freeze("m2");
    await masters.run(300);
    masters.kill("m1");
    t.true((await masters.timeUntilLeading("m3")) <= 400);
  });

  test(`2.24 a standby that hangs ${phaseMs} ms into its rest loses its key within 1.5 s`, async (t) => {
    await using masters = await idle(undefined, phaseMs);
    masters.freeze("m2");
    await masters.run(1_500);
    t.false(masters.server.candidates().some(({ key }) => key.startsWith("cand/m2")));
  });
}

test("2.24 a master that has rested, and has had to wake several times, is not given a longer timeout as the leader", async (t) => {
  await using masters = await idle(["m1", "m2", "m3", "m4"]);
  for (let count = 0; count < 4; count += 1) {
    masters.freeze("m1");
    await masters.run(200);
    masters.thaw("m1");
    await masters.run(2_000);
  }
  masters.kill("m1");
  await masters.run(2_000);
  masters.freeze("m2");
  t.true((await masters.timeUntilLeading("m3")) <= 400);
});

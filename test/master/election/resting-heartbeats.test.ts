/** Standbys of an idle cluster send few heartbeats (2.24), and a failure of the leader is noticed as quickly as ever. */
import test from "ava";
import { Verdict_Kind } from "../../../src/wire/gen/mesarch/v1/peers.ts";
import { Masters } from "../masters.ts";

class Overheard extends Masters {
  sent = new Map();
  /** The heartbeats of these masters have no pace. */
  unaware = new Set();
  /** The masters that any heartbeat has called silent. */
  accused = new Set();
  latencyMs = 0;

  linksOf(process, address) {
    const links = super.linksOf(process, address);
    const broadcast = links.broadcast.bind(links);
    links.broadcast = (beat) => {
      this.sent.set(beat.master, (this.sent.get(beat.master) ?? 0) + 1);
      for (const { candidateKey, kind } of beat.verdicts) if (kind === Verdict_Kind.KIND_SILENT) this.accused.add(/m\d/.exec(candidateKey)[0]);
      const send = () => broadcast(this.unaware.has(beat.master) ? { ...beat, pace: undefined } : beat);
      if (this.latencyMs === 0) send();
      else this.clock.after(this.latencyMs, send);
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

test("2.24 a standby that was slow before a long rest delays the failover after a crash by at most 400 ms", async (t) => {
  await using masters = await idle();
  masters.unaware.add("m1");
  for (let count = 0; count < 3; count += 1) {
    await masters.run(300);
    masters.freeze("m2");
    await masters.run(280);
    masters.thaw("m2");
  }
  masters.unaware.clear();
  await masters.run(15_000);
  masters.freeze("m2");
  masters.kill("m1");
  t.true((await masters.timeUntilLeading("m3")) <= 400);
});

for (const phaseMs of [0, 200, 400, 600, 800]) {
  test(`2.24 a distant standby wakes in time ${phaseMs} ms into a rest, although two intervals count as silence`, async (t) => {
    await using masters = new Overheard();
    masters.latencyMs = 60;
    await masters.start(["m1", "m2", "m3"], { heartbeatMs: 200 });
    await masters.run(5_000 + phaseMs);
    masters.cut("m1", "m2");
    masters.accused.clear();
    await masters.run(2_000);
    t.deepEqual([...masters.accused].sort(), ["m1", "m2"]);
  });
}

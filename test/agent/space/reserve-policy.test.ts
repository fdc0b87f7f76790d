import test from "ava";
import { ReservePolicy } from "../../../src/agent/space/reserve-policy.ts";

const MIB = 1024 ** 2;

/** An ext4 file system of 32 GiB, which keeps 5 % for root. All sizes are in MiB. */
class Disk {
  readonly total = 32_768;
  readonly forRoot = 1_632;
  used = 4_000;
  held = 0;
  promised = 2_048;
  missing = 0;
  isComplete = true;
  #now = 0;
  #policy = new ReservePolicy();

  get free(): number {
    return this.total - this.used - this.held;
  }

  get available(): number {
    return Math.max(0, this.free - this.forRoot);
  }

  /** Makes a check every 250 ms. Before each, root writes as much of `rate` as fits. */
  run(seconds: number, rate = 0): this {
    for (let check = 0; check < 4 * seconds; check += 1) {
      this.used += Math.min(this.free, rate / 4);
      this.#now += 250;
      const disk = { total: this.total * MIB, free: this.free * MIB, available: this.available * MIB };
      const facts = { disk, heldBytes: this.held * MIB, promisedBytes: this.promised * MIB, isComplete: this.isComplete, now: this.#now };
      const { bytes, missingBytes } = this.#policy.decide(facts);
      [this.held, this.missing] = [bytes / MIB, missingBytes / MIB];
    }
    return this;
  }

  /** Root writes until it gets an error. */
  fill(rate: number): this {
    while (this.free > 0) this.run(0.25, rate);
    return this;
  }

  restartAgent(): this {
    this.#policy = new ReservePolicy();
    return this;
  }
}

test("the reserve holds the promised space and root's share, and follows the promises", (t) => {
  const disk = new Disk().run(1);
  t.like(disk, { held: 2_048 + 1_632, missing: 0 });
  disk.promised = 1_024;
  t.is(disk.run(1).held, 1_024 + 1_632);
  disk.promised = 0;
  t.is(disk.run(1).held, 0);
});

test("a restarted agent keeps the reserve until it knows the promises", (t) => {
  const disk = Object.assign(new Disk().run(1).restartAgent(), { promised: 0, isComplete: false });
  t.is(disk.run(1).held, 2_048 + 1_632);
});

test("the reserve does not fill a disk that has less room than was promised", (t) => {
  const disk = Object.assign(new Disk(), { promised: 40_000 }).run(1);
  t.true(disk.available >= 0.15 * disk.total && disk.available < 0.15 * disk.total + 16);
  t.is(disk.held + disk.missing, 40_000 + 1_632);
});

test("after root has filled the disk, a volume can write all that it was promised", (t) => {
  for (const rate of [20, 500, 1e6]) {
    const disk = new Disk().run(1).fill(rate).run(0.5);
    while (disk.promised > 0) {
      t.true(disk.available >= 16, `${disk.promised} MiB are left after a fill at ${rate} MiB/s`);
      disk.used += 16;
      disk.promised -= 16;
      disk.run(0.25);
    }
  }
});

test("an agent that starts on a full disk releases enough for users other than root", (t) => {
  const disk = new Disk().run(1).fill(1e6).restartAgent().run(5);
  t.true(disk.available >= 96 && disk.available <= 128);
});

test("a slow writer meets no full disk while the reserve lasts", (t) => {
  const disk = new Disk().run(1);
  disk.used += disk.available - 200;
  disk.run(1);
  while (disk.held > 0) t.true(disk.run(1, 4).available > 64);
});

test("a fast writer that ignores errors gets the reserve ever more slowly, and the reserve returns with the room", (t) => {
  const disk = new Disk().run(1).fill(1e6).run(60, 1e6);
  t.true(disk.held >= 2_048 + 1_632 - 5 * 16, `${disk.held} MiB are left`);
  t.true(disk.missing > 0);
  t.true(disk.run(61).available >= 96, "the writer has stopped");
  disk.used = 4_000;
  t.like(disk.run(1), { held: 2_048 + 1_632, missing: 0 });
});

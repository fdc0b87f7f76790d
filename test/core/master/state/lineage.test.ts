import test from "ava";
import { seededRandom } from "../../../../src/util/base/random.ts";
import { lacks, newestMark, opening, whySetBack } from "../../../../src/core/master/state/lineage.ts";
import type { MasterState } from "../../../../src/core/master/state/state.ts";
import { Tables } from "../../../../src/core/registry/tables.ts";
import type { BatchMark } from "../../../../src/wire/gen/mesarch/v1/registry.ts";

/** A registry as its leaders leave it. */
class History {
  readonly tables = new Tables();
  readonly #random;

  constructor(seed = 1) {
    this.#random = seededRandom(seed);
    this.tables.apply({ table: "meta", id: "", record: { clusterId: "c", generation: 1, format: 1 } });
  }

  get generation(): number {
    return this.tables.meta!.generation;
  }

  /** A leadership writes so many batches more. `old`: by a master that keeps no lineage. */
  write(revision: number, batches: number, old = false): BatchMark | undefined {
    const epoch = { generation: this.generation, revision };
    const { head } = this.tables;
    const change = old ? undefined : opening({ tables: this.tables, epoch, reign: this.#random.hex(8), random: this.#random } as unknown as MasterState);
    if (change !== undefined) this.tables.apply(change);
    const n = (head?.epoch?.revision === revision ? head.n : 0) + batches;
    this.tables.head = { epoch, master: "m", n, ops: 1, clusterClock: 0 };
    return this.mark();
  }

  mark(): BatchMark | undefined {
    const mark = newestMark(this.tables);
    return mark && { ...mark, seal: new Uint8Array() };
  }

  copy(seed: number): History {
    const copy = new History(seed);
    copy.tables.apply({ table: "meta", id: "", record: this.tables.meta });
    copy.tables.head = this.tables.head;
    return copy;
  }

  restore(): void {
    this.tables.apply({ table: "meta", id: "", record: { ...this.tables.meta!, generation: this.generation + 1 } });
  }
}

test("9.6 every batch that was written is known, whoever leads by now", (t) => {
  const history = new History();
  const marks = [history.write(5, 3), history.write(5, 2), history.write(9, 1), history.write(12, 40)];
  t.is(new Set(marks.map((mark) => mark!.reign)).size, 3);
  for (const mark of marks) t.false(lacks(history.tables, mark!));
});

test("9.6 a registry that was set back lacks what came after, however many lead and write on it since", (t) => {
  const history = new History();
  const kept = history.write(5, 3)!;
  const backup = history.copy(2);
  const lost = [history.write(5, 1)!, history.write(9, 1)!, history.write(20, 7)!];
  for (const revision of [0, 7, 9, 12, 30]) {
    // The store gives out revisions anew: 9 names two leaderships.
    if (revision > 0) backup.write(revision, 50);
    t.false(lacks(backup.tables, kept));
    for (const mark of lost) t.true(lacks(backup.tables, mark), `${mark.epoch!.revision} on a store that ${revision} leads`);
  }
});

test("9.6 after a restore that was said to be one, what is of before counts as known; set back to before that, what is of since does not", (t) => {
  const history = new History();
  history.write(5, 3);
  const backup = history.copy(2);
  const lost = history.write(5, 1)!;
  const restored = backup.copy(3);
  restored.restore();
  t.false(lacks(restored.tables, lost));
  const since = restored.write(8, 1)!;
  t.false(lacks(restored.tables, lost));
  t.true(lacks(backup.tables, since));
});

test("9.6 masters that keep no lineage leave gaps, and nothing is concluded from those", (t) => {
  const history = new History();
  t.is(history.write(3, 9, true), undefined);
  const first = history.write(5, 3)!;
  t.is(history.write(7, 2, true), undefined, "its batches have no mark");
  const last = history.write(9, 1)!;
  for (const mark of [first, last]) t.false(lacks(history.tables, mark));
  // A backup from before there was a lineage.
  const backup = new History(4);
  backup.write(3, 8, true);
  t.true(lacks(backup.tables, first));
  backup.write(6, 1);
  t.true(lacks(backup.tables, first));
  t.is(whySetBack(backup.tables), "");
});

test("9.6, 3.5 a leadership whose first batch only tried whether there is room knows all that it writes after it", (t) => {
  const history = new History();
  const first = history.write(3, 4)!;
  t.is(history.write(5, 1, true), undefined);
  const marks = [first, history.write(5, 6)!, history.write(9, 1)!];
  for (const mark of marks) t.false(lacks(history.tables, mark));
  t.is(marks[1]!.n, 7);
});

test("9.6, 3.5 a leadership whose lineage never found room names a batch that is known all the same", (t) => {
  const history = new History();
  history.write(3, 4);
  history.write(5, 1, true);
  const next = history.copy(2);
  // There seemed to be room: the lineage was in its tables, and undone, while the batch was named.
  const mark = history.write(5, 0)!;
  t.is(mark.n, 1);
  t.false(lacks(next.tables, mark));
  next.write(9, 1);
  t.false(lacks(next.tables, mark));
  t.true(lacks(next.tables, { ...mark, n: 2 }), "no more than it wrote");
});

test("9.6 what a registry remembers of its leaderships is bounded", (t) => {
  const history = new History();
  for (let revision = 1; revision <= 300; revision += 1) history.write(revision, 1);
  t.is(history.tables.meta?.lineage?.reigns.length, 100);
  t.false(lacks(history.tables, { epoch: { generation: 1, revision: 50 }, reign: "long ago", n: 4, seal: new Uint8Array() }));
});

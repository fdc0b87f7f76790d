import test from "ava";
import * as fc from "fast-check";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { storeLimits } from "../../../../src/core/model/bounds/store-limits.ts";
import { decodeRow, encodeChange } from "../../../../src/master/registry-codec.ts";
import { KeyFileSeal } from "../../../../src/security/key-file-seal.ts";
import type { StoreChange } from "../../../../src/wire/gen/mesarch/v1/store.ts";
import { runs } from "../../../support/property-runs.ts";
import { InstanceDouble, put, remove } from "../kit/instance-double.ts";
import { Scenario } from "../kit/scenario.ts";

const MIB = 1024 * 1024;
const LARGEST = new Uint8Array(storeLimits.valueBytes);
const framework = (principal: string): Caller => ({ principal, kind: "framework" });

function active(): { s: Scenario; a: InstanceDouble } {
  const s = new Scenario();
  return { s, a: new InstanceDouble(s, "a") };
}

/** Writes the largest values until one is refused, slowly enough for the write allowance. Returns the refusal's code. */
function fill(s: Scenario, instance: InstanceDouble): number {
  for (let i = 0; ; i++) {
    s.now += 300;
    const { code } = instance.write([put(`fill/${i}`, LARGEST)]);
    if (code !== 200) return code;
  }
}

function bytesOf(instance: InstanceDouble): number {
  return instance.store({ $case: "get", value: { key: "none" } }).store!.usage!.bytes;
}

test("18.2 a write is one atom, and a version that differs in one key leaves all keys unchanged", (t) => {
  const { s, a } = active();
  t.is(a.write([put("x", "1", { ifVersion: 0 }), put("y", "1")]).store!.version, 1);
  t.is(s.steps.at(-1)!.atoms.length, 1);
  t.like(a.write([put("y", "2"), put("x", "2", { ifVersion: 0 })]), { code: 409, message: "the key 'x' is at version 1, not absent" });
  t.deepEqual([a.get("x"), a.get("y")], ["1", "1"]);
  t.is(a.write([remove("y"), put("x", "", { ifVersion: 1 })]).store!.version, 2);
  t.deepEqual([a.get("x"), a.get("y")], ["", undefined]);
});

test("18.2, I38 a write that is repeated under the next leader applies once, and an older one is refused", (t) => {
  const { s, a } = active();
  a.write([put("k", "1")]);
  const change = [put("k", "2", { ifVersion: 1 })];
  t.is(a.write(change, 2).store!.version, 2);
  s.failover();
  a.subscribe();
  t.is(a.write(change, 2).store!.version, 2);
  t.deepEqual(s.steps.at(-1)!.atoms, []);
  t.is(a.write([put("k", "1")], 1).code, 400);
  t.is(a.get("k"), "2");
});

test("18.2 sequence numbers begin again in each term, and versions keep rising", (t) => {
  const { s, a } = active();
  a.write([put("k", "a")]);
  a.disconnect();
  const b = new InstanceDouble(s, "b");
  t.is(b.write([put("k", "b")], 1).store!.version, 2);
  t.is(b.get("k"), "b");
});

test("18.2 the pages of a list contain exactly the keys with the prefix, in order, and none of another store", async (t) => {
  const text = (minLength: number): fc.Arbitrary<string> =>
    fc.string({ unit: fc.constantFrom("a", "b", "/", "\uffff", "😀"), minLength, maxLength: 3 });
  await fc.assert(
    fc.property(fc.uniqueArray(text(1), { maxLength: 40 }), text(0), fc.integer({ min: 1, max: 5 }), (keys, prefix, limit) => {
      const s = new Scenario();
      const stores = ["a", "b", "c"].map((name) => new InstanceDouble(s, name, { info: { name } }));
      for (const each of stores) each.write(keys.map((key) => put(key)));
      const listed: string[] = [];
      for (let after: string | undefined = ""; after !== undefined;) {
        const { entries, next } = stores[1]!.store({ $case: "list", value: { prefix, after, limit } }).store!;
        t.true(entries.length <= limit);
        listed.push(...entries.map(({ key }) => key));
        after = next;
      }
      t.deepEqual(listed, keys.filter((key) => key.startsWith(prefix)).sort());
    }),
    runs(50),
  );
});

test("18.4 a page is bounded in entries and in bytes", (t) => {
  const { a } = active();
  for (let i = 0; i < 11; i++) a.write(Array.from({ length: 100 }, (_, j) => put(`small/${i}/${j}`)));
  for (let i = 0; i < 3; i++) a.write([put(`large/${i}`, LARGEST)]);
  const page = (prefix: string): number => a.store({ $case: "list", value: { prefix, after: "", limit: 1_000_000 } }).store!.entries.length;
  t.deepEqual([page("small/"), page("large/")], [1_000, 2]);
});

test("18.4 the largest write fits one batch, encrypted too, and anything larger or malformed is refused", async (t) => {
  const { s, a } = active();
  const seal = await KeyFileSeal.of("key");
  const value = new Uint8Array(Math.floor(storeLimits.writeBytes / storeLimits.writeChanges) - storeLimits.keyBytes);
  const largest = Array.from({ length: storeLimits.writeChanges }, (_, i) => put(`${i}`.padEnd(storeLimits.keyBytes, "k"), value, { secret: true }));
  t.is(a.write(largest).code, 200);
  const rows = s.steps.at(-1)!.atoms[0]!.changes.map((change) => encodeChange({ ...change, record: { ...change.record } } as never, seal));
  t.true(rows.length <= limits.batchRows && rows.reduce((sum, row) => sum + row.key.length + row.value!.length + 16, 0) <= limits.batchBytes);
  const invalid: StoreChange[][] = [
    [...largest, remove("k")],
    [put("a", LARGEST), put("b", LARGEST)],
    [put("a", new Uint8Array(storeLimits.valueBytes + 1))],
    [put("a"), remove("a")],
    ...["", "é".repeat(257), "a\nb", "\ud800"].map((key) => [put(key)]),
  ];
  for (const changes of invalid) t.is(a.write(changes).code, 400);
  t.deepEqual([a.write([put("a")], 0).code, a.store(undefined).code], [400, 400]);
});

test("18.4 a full store refuses growth, and still takes writes that do not grow it", (t) => {
  const { s, a } = active();
  t.is(fill(s, a), 429);
  t.is(Math.round(bytesOf(a) / MIB), 128);
  t.is(a.write([put("fill/0", LARGEST)]).code, 200);
  t.is(a.write([remove("fill/0"), put("small")]).code, 200);
});

test("18.4, I27 a principal holds no more than it leaves free of a quarter of etcd's quota, however many stores it has", (t) => {
  const s = new Scenario();
  s.step({ kind: "etcdQuota", bytes: 128 * MIB });
  const sizes = ["ann", "ann", "bob", "eve"].map((principal, i) => {
    const instance = new InstanceDouble(s, `i${i}`, { caller: framework(principal), info: { name: `n${i}` } });
    t.is(fill(s, instance), 429);
    return Math.round(bytesOf(instance) / MIB);
  });
  t.deepEqual(sizes, [16, 0, 8, 4]);
});

test("18.4 a principal that writes too fast has to wait, and another one does not", (t) => {
  const s = new Scenario();
  const [ann, bob] = ["ann", "bob"].map((name) => new InstanceDouble(s, name, { caller: framework(name) }));
  const codes = Array.from({ length: 130 }, () => ann!.write([put("k", LARGEST)]).code);
  t.is(codes.indexOf(503), 127);
  t.is(bob!.write([put("k", LARGEST)]).code, 200);
  s.now += 1_000;
  t.is(ann!.write([put("k", LARGEST)]).code, 200);
});

test("13.3 while etcd is nearly full, only writes that grow a store have to wait", (t) => {
  const { s, a } = active();
  a.write([put("k", "long")]);
  s.step({ kind: "nearlyFull", reason: "nearly full" });
  t.deepEqual([a.write([put("new")]).code, a.write([put("k", "tiny")]).code, a.write([remove("k")]).code], [503, 200, 200]);
});

test("18.3 a secret value is encrypted in its row, and a master with another key refuses to serve it", async (t) => {
  const { s, a } = active();
  a.write([put("k", "hunter2", { secret: true })]);
  const change = s.steps.at(-1)!.atoms[0]!.changes.at(-1)!;
  const [seal, other] = [await KeyFileSeal.of("key"), await KeyFileSeal.of("another key")];
  const row = encodeChange({ ...change, record: { ...change.record } } as never, seal);
  t.false(Buffer.from(row.value!).includes("hunter2"));
  const load = (by: KeyFileSeal): void => {
    const decoded = decodeRow(row, by);
    if (decoded.kind === "change") s.tables.apply(decoded.change);
  };
  load(other);
  t.is(a.store({ $case: "get", value: { key: "k" } }).code, 500);
  t.regex(a.store({ $case: "list", value: { prefix: "", after: "", limit: 0 } }).message, /encrypted with another key/);
  load(seal);
  t.is(a.get("k"), "hunter2");
});

test("18.3 a secret value that was stored unencrypted is rewritten once all masters have the key, and keeps its version", (t) => {
  const { s, a } = active();
  a.write([put("k", "hunter2", { secret: true }), put("plain")]);
  const rewritten = (): string[] => {
    const from = s.steps.length;
    s.advance(20_000);
    const writes = s.steps.slice(from).flatMap(({ atoms }) => atoms.flatMap((atom) => atom.changes));
    return writes.filter(({ table }) => table === "storeEntries").map(({ id }) => id.split("/")[1]!);
  };
  t.deepEqual(rewritten(), []);
  s.step({ kind: "compatibility", compatibility: { format: 3, canSeal: true } });
  t.deepEqual([rewritten(), rewritten()], [["k"], []]);
  t.is(a.write([put("k", "new", { ifVersion: 1 })]).code, 200);
});

test("18.3 a dump of the registry shows keys and sizes, but no value, not even to an admin", (t) => {
  const { s, a } = active();
  a.write([put("k", "hunter2", { secret: true }), put("plain", "text")]);
  const output = s.operator({ $case: "dumpRegistry", value: { kinds: ["k"], after: "", limit: 0 } }, { principal: "root", kind: "admin" });
  const [id] = s.tables.stores.keys();
  t.like(output, {
    response: {
      answer: {
        value: {
          rows: [
            { key: `k/${id}/k`, json: '{"version":1,"secret":true,"bytes":7}' },
            { key: `k/${id}/plain`, json: '{"version":1,"secret":false,"bytes":4}' },
          ],
        },
      },
    },
  });
});

test("18.9 a store is deleted only when it is not in use, in bounded steps that the next leader continues", (t) => {
  const { s, a } = active();
  const other = new InstanceDouble(s, "o", { info: { name: "other" } });
  other.write([put("k", "kept")]);
  for (let i = 0; i < 10; i++) a.write(Array.from({ length: 100 }, (_, j) => put(`${i}/${j}`)));
  const storeId = s.tables.stores.idByName("", "web")!;
  const deleteStore = (): string => s.operator({ $case: "deleteStore", value: { storeId } }).kind;
  t.is(deleteStore(), "operatorRefusal");
  s.failover();
  t.is(deleteStore(), "operatorRefusal", "the instance may still be looking for the leader");
  s.advance(10_000);
  t.deepEqual([deleteStore(), deleteStore()], ["operatorReply", "operatorReply"]);
  s.settle();
  t.is(s.tables.storeEntries.sizeOf(storeId).keys, 900);
  s.failover();
  const b = new InstanceDouble(s, "b");
  t.deepEqual([b.role, b.get("9/9")], ["active 1", undefined]);
  s.advance(5_000);
  other.subscribe();
  t.deepEqual([s.tables.stores.has(storeId), s.tables.storeEntries.size, other.get("k")], [false, 1, "kept"]);
  t.is(s.tables.storeEntries.totalBytes, bytesOf(other));
  t.is(deleteStore(), "operatorReply");
});

/** The sizes that handlers measure before they write or offer. The layout of rows is tested in `state-rows.test.ts`. */
import test from "ava";
import type { Change } from "../../src/core/registry/change.ts";
import { sizeOfWrite } from "../../src/core/registry/row-encoder.ts";
import { RegistryWriter } from "../../src/master/registry-writer.ts";
import { AgentRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";

function agentRow(id: string, hostname: string): Change {
  return { table: "agents", id, record: AgentRecord.fromPartial({ info: { hostname } }) };
}

function writtenSize(change: Change): number {
  const [{ key, value }] = new RegistryWriter().encode([change], [undefined]);
  return sizeOfWrite(key, value);
}

test("an agent's row is encoded once, however often it is measured between other rows", (t) => {
  const [row, other] = [agentRow("a1", "host"), agentRow("a2", "another-host")];
  const expected = [writtenSize(row), writtenSize(other)];
  let reads = 0;
  const watched = { ...row, record: new Proxy(row.record, { get: (record, field) => ((reads += 1), record[field]) }) };
  const writer = new RegistryWriter();
  const measure = (): number[] => [writer.sizeOf(watched), writer.sizeOf(other)];
  t.deepEqual(measure(), expected);
  const readsOfOneEncoding = reads;
  t.true(readsOfOneEncoding > 0);
  t.deepEqual(measure(), expected);
  t.is(reads, readsOfOneEncoding);
});

test("a changed or deleted row of an agent does not get the size of its earlier row", (t) => {
  const writer = new RegistryWriter();
  const rows = [agentRow("a1", "host"), agentRow("a1", "a-much-longer-host-name"), { table: "agents", id: "a1", record: undefined }];
  const sizes = rows.map((row) => writer.sizeOf(row));
  t.deepEqual(sizes, rows.map(writtenSize));
  t.is(new Set(sizes).size, rows.length);
});

/** A client reads a job, changes one field, and sends all of it back. */
import test from "ava";
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { chronosJob } from "../../../src/frameworks/cron/api/chronos-json.ts";
import { readJob, readJobs } from "../../../src/frameworks/cron/jobs/read-job.ts";

const read = (fields, stored?) => readJob(documentOf({ name: "a", command: "true", ...fields }), () => stored);
const response = (spec) => chronosJob({ spec, owner: { principal: "" }, successCount: 0 });
const [a, b] = [{ uri: "/a", executable: true }, { uri: "/b" }];
const networked = { image: "i", network: "USER", networkInfos: [{ name: "n" }] };

for (const [before, change, meant] of [
  [{ overlap: "queue", fetch: [a, { ...a, destPath: "x" }], container: networked }, {}, {}],
  [{ overlap: "queue" }, { concurrent: true }, { overlap: "allow" }],
  [{ overlap: "allow" }, { concurrent: false }, { overlap: "skip" }],
  [{ overlap: "allow" }, { overlap: "queue" }],
  [{ overlap: "skip" }, { overlap: "allow" }],
  [{ fetch: [a] }, { fetch: [b] }],
  [{ fetch: [a] }, { fetch: [] }],
  [{ fetch: [a] }, { fetch: [{ ...a, cache: true }] }],
  [{ fetch: [a, b] }, { uris: ["/c", "/a"] }, { fetch: ["/c", a] }],
  [{ fetch: [a] }, { uris: [] }, { fetch: [] }],
  [{ fetch: [a] }, { uris: undefined }, {}],
  [{}, { uris: ["/b"] }],
  [{ container: networked }, { container: { ...networked, network: "HOST" } }, { container: { image: "i" } }],
  [{ container: networked }, { container: { ...networked, networkInfos: [] } }, { container: { image: "i" } }],
]) {
  test(`the change ${JSON.stringify(change)} of ${JSON.stringify(before)} is stored, also when it is repeated`, (t) => {
    const stored = read(before).spec;
    const sent = { ...response(stored), ...change };
    const expected = read({ ...before, ...(meant ?? change) }).spec;
    for (const current of [stored, expected, undefined]) t.deepEqual(read(sent, current), { spec: expected, disabled: undefined, warnings: [] });
  });
}

test("cron apply accepts the list of jobs that Chronos' API returns", (t) => {
  const { spec } = read({
    schedule: "R//PT1H",
    overlap: "queue",
    fetch: [a],
    container: networked,
    environmentVariables: [{ name: "A", value: "b" }],
  });
  t.deepEqual(readJobs(documentOf([response(spec)])), { jobs: [{ spec, disabled: undefined }], warnings: [] });
});

test("a client that keeps only Chronos' fields can replace an artifact", (t) => {
  const stored = read({ fetch: [a] }).spec;
  t.deepEqual(read({ successCount: 0, fetch: [a], uris: ["/b"] }, stored).spec, read({ fetch: [b] }).spec);
});

test("a job file with both lists means the same each time that it is applied", (t) => {
  for (const file of [
    { fetch: [a], uris: [], successCount: 0 },
    { fetch: [a], uris: ["/a", "/b"] },
  ]) {
    t.deepEqual(read(file, read(file).spec), read(file));
  }
});

test("the placeholders in a response do not replace a job's secrets", (t) => {
  for (const hidden of [
    { environmentVariables: [{ name: "PASSWORD", value: "(hidden)" }] },
    { container: { image: "i", parameters: [{ key: "env", value: "(hidden)" }] } },
    { fetch: ["https://example.com/a?…"] },
    { command: "https://example.com/a?…" },
    { command: "dump (hidden)" },
    { fetch: ["https://(hidden)@example.com/a"] },
  ]) {
    t.throws(() => read(hidden), { message: /placeholder/ });
  }
});

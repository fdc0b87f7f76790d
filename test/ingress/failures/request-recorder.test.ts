/** The bounds on the records of failed requests. */
import { randomUUID } from "node:crypto";
import test from "ava";
import { OWNER_BURST, OWNER_RATE, SERVICE_BURST, SERVICE_RATE } from "../../../src/ingress/failures/failure-budget.ts";
import { FailureLog, MAX_PER_OWNER, MAX_RECORDS } from "../../../src/ingress/failures/failure-log.ts";
import { RequestRecorder } from "../../../src/ingress/failures/request-recorder.ts";

const OWNERS = { "/flood": "ann", "/neighbour": "ann", "/other": "bob" };
const backend = { id: "a", address: "192.0.2.1", port: 80, host: "h1", taskId: "task", version: "v1" };
const tableOf = (owners) => ({
  services: new Map(Object.entries(owners).map(([id, owner]) => [id, { owner, pools: [{ backends: [backend] }] }])),
});

function recording(t) {
  const [failures, spanIds] = [new FailureLog(0), new Set()];
  const startSpan = (_, { attributes }) => (spanIds.add(attributes["mesarch.request.id"]), { fail() {}, end() {} });
  const recorder = new RequestRecorder({ telemetry: { startSpan }, failures, onDropped: () => t.fail("a span was dropped") });
  recorder.setTable(tableOf(OWNERS), 0);
  function fail(service, now, fields = {}) {
    const context = { traceId: "", spanId: "", flags: "01" };
    const line = { kind: "request", id: randomUUID(), service, status: 500, state: "--", retries: 0, context, endTime: now, ...fields };
    recorder.add(line, now);
    return line.id;
  }
  return { failures, spanIds, recorder, fail, finish: (now) => void [...recorder.finishDue(now)] };
}

test("a flood is counted and thinned, and neither delays nor pushes out the records of another service or owner", (t) => {
  const { failures, spanIds, fail, finish } = recording(t);
  const seconds = 30;
  const others = [];
  for (let now = 0; now < seconds * 1_000; now++) {
    for (let count = 0; count < 5; count++) fail("/flood", now);
    if (now % 200 !== 0) continue;
    others.push(fail("/neighbour", now), fail("/other", now));
    finish(now);
  }
  finish(Infinity);
  t.true(others.every((requestId) => failures.find({ requestId }).requests.length === 1 && spanIds.has(requestId)));
  const { thinned, requests } = failures.find({ service: "/flood", owner: "ann" });
  const recorded = spanIds.size - others.length;
  t.is(thinned + recorded, 5_000 * seconds);
  t.true(recorded > MAX_PER_OWNER && recorded <= OWNER_BURST + SERVICE_BURST + seconds * (OWNER_RATE + SERVICE_RATE));
  t.true(requests[0].endTime > (seconds - 1) * 1_000);
});

test("a failure is found before its lines are joined, and has one record afterwards", (t) => {
  const { failures, fail, finish } = recording(t);
  const id = fail(undefined, 0, { isHandedOn: true, status: 502 });
  t.like(failures.find({ requestId: id }).requests, [{ id, service: undefined }]);
  fail("/other", 1, { id, instance: "192.0.2.1:80", state: "SH" });
  finish(Infinity);
  const { requests } = failures.find({ requestId: id });
  t.is(requests.length, 1);
  t.like(requests, [{ service: "/other", owner: "bob", status: 502, state: "SH", instance: { host: "h1" } }]);
});

test("a record keeps its owner when another takes the id of the service", (t) => {
  const { failures, recorder, fail, finish } = recording(t);
  fail("/other", 0);
  recorder.setTable(tableOf({ "/other": "eve" }), 1);
  finish(Infinity);
  const countFor = (owner) => failures.find({ service: "/other", owner }).requests.length;
  t.deepEqual(["bob", "eve"].map(countFor), [1, 0]);
});

test("the records of all owners have one bound, at which the largest owners lose their oldest", (t) => {
  const failures = new FailureLog(0);
  const add = (owner, index) => failures.add({ id: `${owner} ${index}`, owner, service: "/web", endTime: index });
  const has = (owner, index) => failures.find({ requestId: `${owner} ${index}` }).requests.length === 1;
  const owners = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
  add("small", 0);
  for (const owner of owners) for (let index = 0; index < MAX_PER_OWNER; index++) add(owner, index);
  const share = MAX_RECORDS / owners.length;
  t.true(has("small", 0));
  for (const owner of owners) t.deepEqual([has(owner, MAX_PER_OWNER - share + 5), has(owner, MAX_PER_OWNER - share - 5)], [true, false]);
});

test("a request's own id comes before any number of requests that sent it as theirs", (t) => {
  const failures = new FailureLog(0);
  failures.add({ id: "wanted", endTime: 0 });
  for (let endTime = 1; endTime < 500; endTime++) failures.add({ id: String(endTime), clientId: "wanted", endTime });
  t.like(failures.find({ requestId: "wanted" }).requests, [{ id: "wanted" }, { id: "499" }]);
});

test("the examples for a canary are the latest of each version", (t) => {
  const failures = new FailureLog(0);
  for (const [index, version] of "nnnnoooo".split("").entries()) {
    failures.add({ id: String(index), owner: "ann", service: "/web", instance: { version, taskId: version } });
  }
  const examples = failures.examples("ann", "/web").map(({ id, taskId }) => taskId + id);
  t.deepEqual(examples, ["n1", "n2", "n3", "o5", "o6", "o7"]);
});

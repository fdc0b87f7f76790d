import test from "ava";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { clusterStoreLimits } from "../../../../src/core/model/bounds/store-limits.ts";
import { bundledFrameworkUrls } from "../../../../src/core/views/framework-address.ts";
import { Call_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { task } from "../kit/framework-double.ts";
import { InstanceDouble, put, TAKEOVER_MS } from "../kit/instance-double.ts";
import { Scenario } from "../kit/scenario.ts";

const FAILED_OVER = "Framework failed over";
const framework = (principal: string): Caller => ({ principal, kind: "framework" });

function pair(options: ConstructorParameters<typeof InstanceDouble>[2] = {}): { s: Scenario; a: InstanceDouble; b: InstanceDouble } {
  const s = new Scenario();
  return { s, a: new InstanceDouble(s, "a", options), b: new InstanceDouble(s, "b", options) };
}

test("18.5 the first instance becomes active, and the next one waits and learns its address and the framework id", (t) => {
  const { s, a, b } = pair();
  t.deepEqual([a.role, b.role], ["active 1", "standby of a:80"]);
  t.is(b.status!.frameworkId, "f-a");
  t.deepEqual([...s.tables.frameworks.keys()], ["f-a"]);
  t.deepEqual(b.events, []);
  t.is(b.write([put("k")]).code, 403);
});

test("18.5 the store's row is written before the framework's, and a store without its framework is taken over immediately", (t) => {
  const s = new Scenario();
  t.is(new InstanceDouble(s, "a").role, "active 1");
  const tables = s.steps.flatMap(({ atoms }) => atoms.flatMap(({ changes }) => changes.map(({ table }) => table)));
  t.deepEqual(tables.slice(-2), ["stores", "frameworks"]);
  // The leader died between the two writes.
  s.tables.apply({ table: "frameworks", id: "f-a", record: undefined });
  s.failover();
  t.is(new InstanceDouble(s, "b").role, "active 2");
  t.deepEqual([...s.tables.frameworks.keys()], ["f-b"]);
});

test("18.5 an instance that did not receive its term gets the same one when it subscribes again", (t) => {
  const { s, a } = pair();
  s.failover();
  a.forgetTerm();
  a.subscribe();
  t.is(a.role, "active 1");
});

test("18.6 when the active instance's stream closes, a standby takes over without waiting, with the same framework and entries", (t) => {
  const { s, a, b } = pair();
  a.write([put("k", "1")]);
  a.disconnect();
  t.is(b.role, "disconnected");
  b.subscribe();
  t.deepEqual([b.role, b.id, b.get("k")], ["active 2", "f-a", "1"]);
  t.is(s.tables.frameworks.size, 1);
});

test("18.6 an instance whose stream broke keeps its term if no other instance has taken over", (t) => {
  const s = new Scenario();
  const a = new InstanceDouble(s, "a");
  a.disconnect();
  s.advance(60_000);
  a.subscribe();
  t.is(a.role, "active 1");
  t.is(new InstanceDouble(s, "b").role, "standby of a:80");
});

test("18.6 a stop is remembered across a failover, so the next instance does not wait", (t) => {
  const s = new Scenario();
  new InstanceDouble(s, "a").closeExplicitly();
  s.failover();
  t.is(new InstanceDouble(s, "b").role, "active 2");
});

test("18.6 a silent instance is replaced after its timeout, and not before", (t) => {
  const { s, a, b } = pair();
  for (let second = 0; second < 30; second++) {
    s.advance(1_000);
    a.heartbeat();
  }
  s.advance(TAKEOVER_MS - 1);
  t.is(b.role, "standby of a:80");
  s.advance(100);
  t.is(b.role, "disconnected");
  b.subscribe();
  t.deepEqual([a.role, b.role], [FAILED_OVER, "active 2"]);
});

test("18.6 a heartbeat that arrives before the standby has subscribed again prevents the takeover", (t) => {
  const { s, a, b } = pair();
  s.advance(TAKEOVER_MS);
  a.heartbeat();
  b.subscribe();
  t.deepEqual([a.role, b.role], ["active 1", "standby of a:80"]);
});

test("18.6 silence does not count while etcd does not answer, or while the leader does not read the stream", (t) => {
  const { s, a, b } = pair();
  s.step({ kind: "stalled", on: true });
  s.advance(60_000);
  s.step({ kind: "stalled", on: false });
  a.heartbeat(true);
  s.advance(60_000);
  a.heartbeat(false);
  s.advance(TAKEOVER_MS - 1);
  t.is(b.role, "standby of a:80");
  s.advance(100);
  b.subscribe();
  t.is(b.role, "active 2");
});

test("18.6 a stream that the master closed gives the active instance its whole timeout to come back", (t) => {
  const { s, a, b } = pair();
  a.disconnect(true);
  s.advance(TAKEOVER_MS - 1);
  a.subscribe();
  s.advance(TAKEOVER_MS - 1);
  t.deepEqual([a.role, b.role], ["active 1", "standby of a:80"]);
});

test("18.6 a standby that reaches a new leader first waits for the active instance, and takes over if it does not come", (t) => {
  const { s, a, b } = pair();
  s.failover({ leaderlessMs: 60_000 });
  b.subscribe();
  s.advance(TAKEOVER_MS + 1_000);
  a.subscribe();
  t.deepEqual([a.role, b.role], ["active 1", "standby of a:80"]);
  s.failover();
  b.subscribe();
  s.advance(TAKEOVER_MS + 2_000);
  b.subscribe();
  t.is(b.role, "active 2");
});

test("18.6 of several standbys the first to subscribe takes over, and the others learn its address", (t) => {
  const { s, a, b } = pair();
  const c = new InstanceDouble(s, "c");
  a.disconnect();
  c.subscribe();
  b.subscribe();
  t.deepEqual([b.role, c.role], ["standby of c:80", "active 2"]);
});

test("18.6 a graceful stop hands over and kills no task, even with a failover timeout of 0", (t) => {
  const { s, a, b } = pair({ info: { failoverTimeout: 0 } });
  const agent = s.agent();
  t.is(a.accept([task("t1", agent.id)]).code, 202);
  a.closeExplicitly();
  b.subscribe();
  t.deepEqual([b.role, b.id], ["active 2", "f-a"]);
  t.true(s.tables.frameworks.present.has("f-a"));
  t.is(s.tables.taskById("f-a", "t1")!.kill, undefined);
});

test("18.7, I37 after a takeover the old instance cannot write, launch, kill or subscribe again, also under the next leader", (t) => {
  const { s, a, b } = pair();
  const agent = s.agent();
  const offerId = a.offer().id!.value!;
  s.advance(TAKEOVER_MS);
  b.subscribe();
  t.is(b.accept([task("new", agent.id)]).code, 202);
  t.is(a.write([put("k")]).code, 403);
  t.is(a.accept([task("old", agent.id)], [offerId]).code, 400);
  t.is(a.kill("new").code, 400);
  a.subscribe();
  t.deepEqual([a.role, b.role, b.get("k")], [FAILED_OVER, "active 2", undefined]);
  t.deepEqual([s.tables.taskById("f-a", "old"), s.tables.taskById("f-a", "new")!.kill], [undefined, undefined]);
  s.failover();
  s.advance(60_000);
  a.subscribe();
  t.is(a.role, FAILED_OVER);
});

test("18.7 a plain SUBSCRIBE cannot take a framework that has a store, and the framework cannot be renamed", (t) => {
  const { s, a } = pair();
  t.regex(s.subscribe({ id: { value: "f-a" }, user: "nobody" }).events.at(-1)!.error!.message!, /has a store/);
  t.regex(a.updateInfo({ name: "other" }).message, /name of a framework with a store/);
  t.is(a.updateInfo({ webuiUrl: "http://a" }).code, 200);
  t.is(new InstanceDouble(s, "c", { info: { name: "other", id: { value: "f-a" } } }).role, "The framework with this id belongs to another store");
});

test("18.5 the first instance can take over an existing framework with its tasks", (t) => {
  const s = new Scenario();
  const plain = s.subscribe({ id: { value: "old" }, user: "nobody" });
  const a = new InstanceDouble(s, "a", { info: { id: { value: "old" } } });
  t.deepEqual([a.role, a.id, plain.open], ["active 1", "old", false]);
});

test("18.8 a restore ends the term although the backup names its instance, and any instance may begin the next one immediately", (t) => {
  const { s, a, b } = pair();
  s.failover({ generation: 2 });
  a.subscribe();
  b.subscribe();
  t.is(a.role, `${FAILED_OVER}: the registry was restored`);
  t.deepEqual([b.status!.term, b.id], [{ generation: 2, number: 2 }, "f-a"]);
});

test("18.1 a store outlives its framework, and the next term gets a new framework", (t) => {
  const { s, a, b } = pair();
  a.write([put("k", "1")]);
  t.is(a.call({ type: Call_Type.TEARDOWN }).code, 202);
  a.subscribe();
  t.is(a.role, "Framework has been removed");
  b.subscribe();
  t.deepEqual([b.role, b.id, b.get("k")], ["active 2", "f-b", "1"]);
  b.disconnect();
  s.advance(30 * 3600_000);
  t.false(s.tables.frameworks.present.has("f-b"));
  const c = new InstanceDouble(s, "c", { info: { id: { value: "f-b" } } });
  t.deepEqual([c.role, c.get("k")], ["active 3", "1"]);
  t.true(c.id !== "f-b" && s.tables.frameworks.present.has(c.id));
});

test("18.1, I26 principals have separate stores under one name, and cannot reach each other's", (t) => {
  const s = new Scenario();
  const ann = new InstanceDouble(s, "a", { caller: framework("ann") });
  const bob = new InstanceDouble(s, "b", { caller: framework("bob") });
  ann.write([put("k", "ann's")]);
  t.deepEqual([ann.role, bob.role, bob.get("k")], ["active 1", "active 1", undefined]);
  t.regex(new InstanceDouble(s, "c", { caller: framework("eve"), info: { principal: "ann" } }).role, /does not match/);
  t.regex(new InstanceDouble(s, "d", { caller: framework("eve"), info: { id: { value: "f-a" } } }).role, /another store/);
  t.regex(new InstanceDouble(s, "e", { caller: { principal: "ann", kind: "viewer" } }).role, /^Not authorized/);
  // Even with the id of the subscription.
  ann.caller = framework("bob");
  t.is(ann.store({ $case: "get", value: { key: "k" } }).code, 403);
});

test("18.1 a store from before authentication goes to the principal that takes its framework over, and not to one that only knows its name", (t) => {
  const s = new Scenario();
  const a = new InstanceDouble(s, "a");
  a.write([put("k", "1")]);
  s.failover();
  t.is(new InstanceDouble(s, "e", { caller: framework("eve") }).get("k"), undefined);
  a.caller = framework("ann");
  a.subscribe();
  t.deepEqual([a.role, a.get("k")], ["active 1", "1"]);
  t.is(new InstanceDouble(s, "b", { caller: framework("ann") }).role, "standby of a:80");
});

test("18.1, 6.12 a trusted framework that is restarted with credentials gets the store and the framework that it had without them", (t) => {
  const policy = {};
  const s = new Scenario({ settings: { policy } });
  const a = new InstanceDouble(s, "a");
  a.write([put("k", "1")]);
  a.disconnect();
  Object.assign(policy, { trustedFrameworks: new Map([[[...s.tables.stores.values()][0]!.name, "ann"]]) });
  s.failover();
  t.regex(new InstanceDouble(s, "e", { caller: framework("eve") }).role, /reserved for another principal/);
  const b = new InstanceDouble(s, "b", { caller: framework("ann") });
  t.deepEqual([b.role, b.id, b.get("k")], ["active 2", "f-a", "1"]);
  t.is(new InstanceDouble(s, "c", { caller: framework("ann") }).role, "standby of b:80");
});

test("3.5 a read-only leader lets the active instance continue and read, and defers takeovers", (t) => {
  const { s, a, b } = pair();
  a.write([put("k", "1")]);
  s.failover();
  s.step({ kind: "readOnly", on: true, reason: "full" });
  a.subscribe();
  t.deepEqual([a.role, a.get("k"), a.write([put("k", "2")]).code], ["active 1", "1", 503]);
  a.disconnect();
  b.subscribe();
  s.advance(1_000);
  t.is(b.role, "disconnected");
  s.step({ kind: "readOnly", on: false, reason: "" });
  b.subscribe();
  t.is(b.role, "active 2");
});

test("18.4 the numbers of standbys and of stores are bounded, and so is each field of an instance", (t) => {
  const { s, b } = pair();
  const more = Array.from({ length: clusterStoreLimits.standbys }, (_, i) => new InstanceDouble(s, `s${i}`).role);
  t.deepEqual(more.slice(-2), ["standby of a:80", "A framework may have at most 32 standby instances"]);
  b.subscribe();
  t.is(b.role, "standby of a:80");
  const stores = Array.from(
    { length: clusterStoreLimits.storesPerPrincipal },
    (_, i) => new InstanceDouble(s, `n${i}`, { info: { name: `n${i}` } }).role,
  );
  t.is(stores.at(-2), "active 1");
  t.regex(stores.at(-1)!, /at most 100 stores/);
  t.regex(new InstanceDouble(s, "x", { instance: { id: "" } }).role, /id of an instance/);
  t.regex(new InstanceDouble(s, "x", { instance: { address: "x".repeat(513) } }).role, /address of an instance/);
  t.regex(new InstanceDouble(s, "x", { instance: { takeoverAfterMs: 0 } }).role, /takeover timeout/);
  t.regex(new InstanceDouble(s, "x", { info: { name: "" } }).role, /must not be empty/);
});

test("the API addresses of the latest standbys are stored once, so that pages of any master may follow a takeover", (t) => {
  const s = new Scenario();
  const join = (id: string) => new InstanceDouble(s, id, { info: { name: "cron", webuiUrl: `http://${id}` }, instance: { address: `http://${id}` } });
  const [a, b] = [join("a"), join("b")];
  a.write([put("k")]);
  s.failover();
  const row = [...s.tables.stores.values()][0];
  b.subscribe();
  t.is([...s.tables.stores.values()][0], row);
  t.deepEqual(bundledFrameworkUrls(s.tables, {}, false), ["http://a", "http://b"]);
  for (const id of "cdef") join(id);
  t.deepEqual(bundledFrameworkUrls(s.tables, {}, false), ["http://a", "http://c", "http://d", "http://e", "http://f"]);
});

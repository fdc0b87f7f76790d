import test from "ava";
import { campaign, connectScheduler, SilentHosts } from "../../../src/sdk/index.ts";
import { schedulerEvent } from "../../../src/sdk/scheduler/events.ts";
import { Event_Hosts_State as State, Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Rig } from "../../hostile/rig.ts";
import { nextEvent } from "../../support/fakes/fake-session.ts";

function report(states: Record<string, State>, complete: boolean = false) {
  const hosts = Object.entries(states).map(([value, state]) => ({ agentId: { value }, state, seconds: 2 }));
  return schedulerEvent({ type: Event_Type.HOSTS, hosts: { hosts, complete } })!;
}

test("a host is silent from its report until it responds or is removed (10.11)", (t) => {
  const hosts = new SilentHosts();
  t.deepEqual(hosts.handle(report({ a: State.SILENT, b: State.OVERDUE, c: State.RESPONDING }, true), 5_000), ["a", "b"]);
  t.deepEqual([hosts.get("a"), hosts.get("b")?.state, hosts.isResponding("a")], [{ state: "silent", since: 3_000 }, "overdue", false]);
  t.deepEqual(hosts.handle(report({ a: State.RESPONDING, b: State.REMOVED }), 6_000), ["a", "b"]);
  t.deepEqual([hosts.get("a"), hosts.get("b"), hosts.isResponding("a")], [undefined, undefined, true]);
});

test("after a failover a host stays silent unless the complete list omits it (10.11)", (t) => {
  const hosts = new SilentHosts();
  hosts.handle(report({ a: State.SILENT, b: State.SILENT, c: State.SILENT, d: State.SILENT }, true), 0);
  hosts.handle({ type: "subscribed" }, 0);
  hosts.handle(report({ a: State.SILENT, b: State.UNCONFIRMED, d: 99, e: State.UNCONFIRMED }), 5_000);
  t.deepEqual([hosts.get("c"), hosts.isResponding("f")], [{ state: "silent", since: undefined }, false]);
  t.deepEqual(hosts.handle(report({}, true), 5_000), ["c"]);
  t.deepEqual(
    ["a", "b", "c", "d", "e", "f"].filter((id) => hosts.isResponding(id)),
    ["c", "f"],
  );
  t.deepEqual(hosts.expire(60_000), []);
});

test("silence expires under a leader that reports no hosts, but not without a leader", (t) => {
  const hosts = new SilentHosts();
  hosts.adopt("a", "silent");
  hosts.handle({ type: "subscribed" }, 0);
  hosts.handle({ type: "disconnected" }, 0);
  t.deepEqual(hosts.expire(60_000), []);
  hosts.handle({ type: "subscribed" }, 60_000);
  t.deepEqual([hosts.expiresAt, hosts.expire(69_999), hosts.expire(70_000)], [70_000, [], ["a"]]);
});

test("watchHosts gets the list of hosts over gRPC and HTTP", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  for (const masters of [rig.address, `http://127.0.0.1:${rig.http}`]) {
    await using session = await connectScheduler({ masters, framework: { name: "watcher" }, watchHosts: true });
    t.deepEqual(await nextEvent(session, "hosts"), { type: "hosts", hosts: [], isComplete: true });
  }
});

test("a standby with watchHosts gets the list when it becomes active", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  const options = { masters: rig.address, framework: { name: "watcher" }, takeoverAfterMs: 600_000 };
  await using first = campaign(options);
  await first[Symbol.asyncIterator]().next();
  await using second = campaign({ ...options, watchHosts: true, onStandby: () => void first.close() });
  const { value: term } = await second[Symbol.asyncIterator]().next();
  t.like(await nextEvent(term.session, "hosts"), { isComplete: true });
});

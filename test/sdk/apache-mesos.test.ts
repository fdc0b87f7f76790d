/** The SDK against Apache Mesos masters, which have neither epochs nor call numbers. */
import { credentials } from "@grpc/grpc-js";
import test from "ava";
import { commandTask, connectScheduler, FrameworkFailedOverError, type SchedulerSession } from "../../src/sdk/index.ts";
import { Call_Type, Event_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { MesosMaster } from "../support/fakes/apache-mesos.ts";
import { nextEvent } from "../support/fakes/fake-session.ts";

const { SUBSCRIBE, ACCEPT, DECLINE, KILL, RECONCILE } = Call_Type;
const connect = (...masters: readonly MesosMaster[]): Promise<SchedulerSession> =>
  connectScheduler({ masters: masters.map(({ address }) => `http://${address}`), framework: { id: "f", name: "test", user: "nobody" } });

test("a session finds the leader through a standby, and its calls arrive in order with its stream id", async (t) => {
  using leader = await MesosMaster.start();
  using standby = await MesosMaster.start();
  standby.leader = leader.leader = leader.address;
  await using session = await connect(standby);
  t.is(session.leader!.address, leader.address);
  await Promise.all([session.launch("o1", [commandTask({ id: "t", command: "true" })]), session.decline("o2"), session.reconcile()]);
  const calls = leader.received.all;
  t.deepEqual(
    calls.map(({ call }) => call.type),
    [SUBSCRIBE, ACCEPT, DECLINE, RECONCILE],
  );
  t.deepEqual(
    calls.map(({ stream }) => stream),
    [undefined, "stream-1", "stream-1", "stream-1"],
  );
  t.deepEqual(standby.received.all, []);
});

test("a launch whose response was lost is not resent, as Mesos would report its tasks as never started; other calls are", async (t) => {
  using leader = await MesosMaster.start();
  leader.leader = leader.address;
  await using session = await connect(leader);
  leader.drops.add(ACCEPT);
  const error = await t.throwsAsync(session.launch("o1", [commandTask({ id: "t", command: "true" })]));
  t.like(error, { code: "internal" });
  t.regex((error as Error & { remedy: string }).remedy, /reconcile/);
  leader.drops.add(DECLINE);
  await session.decline("o2");
  t.deepEqual(
    leader.received.all.map(({ call }) => call.type),
    [SUBSCRIBE, ACCEPT, SUBSCRIBE, DECLINE, SUBSCRIBE, DECLINE],
  );
  t.true(leader.received.all.every(({ call }) => call.frameworkId?.value === "f"));
});

test("a session disconnects from a leader that misses its heartbeats, and finds the next leader", async (t) => {
  using first = await MesosMaster.start();
  using second = await MesosMaster.start();
  first.leader = second.leader = first.address;
  first.heartbeatSeconds = 0.1;
  await using session = await connect(first, second);
  const lost = nextEvent(session, "disconnected");
  t.regex((await lost).reason, /silent/);
  first.leader = second.leader = second.address;
  while ((await nextEvent(session, "subscribed")).leader.address !== second.address);
  await session.kill("t");
  t.is(second.received.all.at(-1)!.call.type, KILL);
});

test("a session reconnects to the next leader after the leader dies", async (t) => {
  using first = await MesosMaster.start();
  using second = await MesosMaster.start();
  first.leader = second.leader = first.address;
  await using session = await connect(first, second);
  first[Symbol.dispose]();
  second.leader = undefined;
  await nextEvent(session, "disconnected");
  const declined = session.decline("o1");
  second.leader = second.address;
  await declined;
  t.is(session.leader!.address, second.address);
});

test("a temporarily rejected call is retried, and later calls do not overtake it", async (t) => {
  using leader = await MesosMaster.start();
  leader.leader = leader.address;
  await using session = await connect(leader);
  leader.refusals.set(ACCEPT, [503, "Master has not finished recovery"]);
  await Promise.all([session.launch("o1", []), session.decline("o2"), session.reconcile()]);
  t.deepEqual(
    leader.received.all.map(({ call }) => call.type),
    [SUBSCRIBE, ACCEPT, ACCEPT, DECLINE, RECONCILE],
  );
});

test("a call follows a redirect independently of the subscription", async (t) => {
  using front = await MesosMaster.start();
  using other = await MesosMaster.start();
  front.leader = front.address;
  await using session = await connect(front);
  front.leader = other.leader = other.address;
  await session.decline("o1");
  t.is((await other.received.next(({ call }) => call.type === DECLINE)).stream, "stream-1");
});

test("a session ends without resubscribing after a framework failover, even if a call is rejected before the error event", async (t) => {
  using leader = await MesosMaster.start();
  leader.leader = leader.address;
  await using session = await connect(leader);
  leader.refusals.set(DECLINE, [400, "The stream ID 'stream-1' included in this request didn't match"]);
  const declined = t.throwsAsync(session.decline("o1"));
  await leader.received.next(({ call }) => call.type === DECLINE);
  leader.send({ type: Event_Type.ERROR, error: { message: "Framework failed over" } });
  t.true((await declined) instanceof FrameworkFailedOverError);
  t.is(leader.received.all.length, 2);
});

test("a 401 fails the first subscription or a call with its reason, but a resubscription is retried", async (t) => {
  using leader = await MesosMaster.start();
  leader.leader = leader.address;
  leader.refusals.set(SUBSCRIBE, [401, "a password is missing"]);
  t.like(await t.throwsAsync(connect(leader)), { code: "unauthenticated", message: `the master at ${leader.address}: a password is missing` });
  await using session = await connect(leader);
  leader.refusals.set(SUBSCRIBE, [401, "not yet"]);
  leader.drops.add(DECLINE);
  await session.decline("o1");
  leader.refusals.set(DECLINE, [401, "a password is missing"]);
  t.like(await t.throwsAsync(session.decline("o2")), { code: "unauthenticated" });
});

for (const { masters, ...options } of [
  { masters: "m1.example", authorization: "Bearer x" },
  { masters: "http://m1.example", identity: "/nowhere" },
  { masters: "https://m1.example", credentials: credentials.createInsecure() },
]) {
  test(`a credential option that cannot be used with ${masters} is rejected: ${Object.keys(options).join()}`, async (t) => {
    const connecting = connectScheduler({ masters, ...options, framework: { name: "test" }, connectTimeoutMs: 1 });
    t.like(await t.throwsAsync(connecting, { message: /option (requires|applies)/ }), { code: "invalid" });
  });
}

for (const masters of ["http://m1.example,m2.example", "http://m1.example,https://m2.example"]) {
  test(`a list of masters with mixed schemes is rejected: ${masters}`, async (t) => {
    t.like(await t.throwsAsync(connectScheduler({ masters, framework: { name: "test" } }), { message: /use different schemes/ }), {
      code: "invalid",
    });
  });
}

/** The leader distinguishes sessions that are closed from connections that are lost (10.5). */
import test from "ava";
import { SchedulerSessions } from "../../../src/api/master/scheduler-sessions.ts";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { connectScheduler, type SchedulerOptions, type SchedulerSession } from "../../../src/sdk/index.ts";
import { CLOSE_TIMEOUT_MS } from "../../../src/sdk/scheduler/subscription.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { FrameworkRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Rig } from "../../hostile/rig.ts";
import { eventually } from "../../support/time/eventually.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { connect } from "../../support/fakes/fake-session.ts";
import { TcpProxy } from "../../support/fakes/tcp-proxy.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const IDS = ["a", "b", "c", "d"];

function connectAll(masters: string, options: Partial<SchedulerOptions> = {}): Promise<SchedulerSession[]> {
  return Promise.all(IDS.map((id) => connectScheduler({ masters, framework: { id, name: id, failoverTimeoutSeconds: 0 }, ...options })));
}

const records = (rig: Rig): FrameworkRecord[] => IDS.map((id) => FrameworkRecord.decode(rig.rows().get(`f/${id}`)!));

for (const scheme of ["", "http://"]) {
  const transport = scheme === "" ? "gRPC" : "HTTP";
  const portOf = (rig: Rig): number => (scheme === "" ? Number(rig.address.split(":")[1]) : rig.http);

  for (const how of ["close()", "a signal"]) {
    test.serial(`10.5 frameworks with timeout 0 that are closed together by ${how} over ${transport} are removed`, async (t) => {
      await using rig = await Rig.start();
      const abort = new AbortController();
      const sessions = await connectAll(`${scheme}127.0.0.1:${portOf(rig)}`, { signal: abort.signal });
      if (how === "a signal") abort.abort();
      await Promise.all(sessions.map((session) => session.close()));
      await eventually("none is subscribed", () => records(rig).every(({ standing }) => standing?.$case !== "subscribed"));
      t.deepEqual(
        records(rig).map(({ standing }) => standing?.$case),
        IDS.map(() => "removedAt"),
      );
    });
  }

  test.serial(`10.5 frameworks with timeout 0 keep their grace when their ${transport} proxy dies`, async (t) => {
    await using rig = await Rig.start();
    await using proxy = await TcpProxy.start(portOf(rig));
    const sessions = await connectAll(`${scheme}127.0.0.1:${proxy.port}`);
    proxy.cut();
    await Promise.all(sessions.map((session) => session.close()));
    await eventually("all have the grace", () => records(rig).every(({ lostByMaster }) => lostByMaster));
    t.deepEqual(
      records(rig).map(({ standing }) => standing?.$case),
      IDS.map(() => "disconnectedAt"),
    );
  });

  test.serial(`10.5 a close over ${transport} times out if the master's response does not arrive`, async (t) => {
    await using rig = await Rig.start();
    await using proxy = await TcpProxy.start(portOf(rig));
    const sessions = await connectAll(`${scheme}127.0.0.1:${proxy.port}`);
    proxy.delayAnswers(2 * WAIT_TIMEOUT_MS);
    const startedAt = performance.now();
    await Promise.all(sessions.map((session) => session.close()));
    t.true(performance.now() - startedAt >= CLOSE_TIMEOUT_MS);
  });
}

test("10.5 a master that does not know the notice of a close receives an empty REQUEST", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await (await connect([master])).close();
  t.like(await master.calls.next(({ kind }) => kind !== "SUBSCRIBE"), { kind: "REQUEST", call: { request: { requests: [] } } });
});

test("10.5 only the principal that subscribed can close a subscription explicitly", (t) => {
  const schedulers = new SchedulerSessions(new Numbers(), new ManualClock(), seededRandom(1), new TelemetryRecorder());
  const owner = { principal: "web", kind: "framework" } as const;
  let closes = 0;
  const { id } = schedulers.subscribe({ call: {} }, owner, {
    event: () => {},
    notLeading: () => {},
    abort: () => {},
    close: () => void (closes += 1),
  });
  t.like(schedulers.closeExplicitly(id, { ...owner, principal: "other" }), { code: 403 });
  t.like(schedulers.closeExplicitly("unknown", owner), { code: 403 });
  t.is(closes, 0);
  t.like(schedulers.closeExplicitly(id, owner), { code: 202 });
  t.is(closes, 1);
});

import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { LeaderViews } from "../../../src/api/master/leader-views.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { LeaseKeeper } from "../../../src/master/election/lease-keeper.ts";
import type { MasterDeps } from "../../../src/master/master.ts";
import { tellOutages } from "../../../src/master/standby/store-outage.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

test("who waits for a leader hears that the store has no quorum, once it was silent for longer than an election, and until it answers", async (t) => {
  const clock = new ManualClock();
  const views = new LeaderViews("m1", clock);
  const telemetry = new TelemetryRecorder();
  const lease = { answeredUntil: clock.now() };
  const over = new AbortController();
  const pass = async (seconds: number, answers: boolean): Promise<string | undefined> => {
    for (let i = 0; i < seconds; i++) {
      clock.advance(1_000);
      if (answers) lease.answeredUntil = clock.now();
      await turn();
    }
    return views.view.obstacle;
  };
  const deps = { clock, telemetry, storeTrouble: () => "no quorum" } as unknown as MasterDeps;
  const telling = tellOutages(deps, views, lease as LeaseKeeper, over.signal);
  t.is(await pass(5, true), undefined, "a member in trouble is no outage");
  t.is(await pass(2, false), undefined);
  t.is(await pass(4, false), "no quorum");
  views.obstacleIs("");
  t.is(views.view.obstacle, "no quorum", "the registry has no say in it");
  t.is(await pass(2, true), undefined);
  over.abort();
  await telling;
  views.close();
});

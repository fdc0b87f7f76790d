/** Tests the inputs that the scheduler stream of an instance produces for the leader. */
import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { SchedulerStream } from "../../../src/api/grpc/scheduler-stream.ts";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { SchedulerSessions } from "../../../src/api/master/scheduler-sessions.ts";
import type { Input } from "../../../src/core/master/step/input.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { telemetryOff } from "../../../src/telemetry/off.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { NumberedCall } from "../../../src/wire/gen/mesarch/v1/scheduler.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const HEARTBEAT = NumberedCall.fromPartial({ heartbeat: true });

test("18.6 a flood of heartbeats becomes one input, and the leader learns when it stops and resumes reading the stream", async (t) => {
  const clock = new ManualClock();
  const sessions = new SchedulerSessions(
    new Numbers(),
    clock,
    seededRandom(1),
    telemetryOff(createLogger({ service: "m", role: "master", name: "m", level: "silent" })),
  );
  const inputs: Input[] = [];
  const submit = (input: Input): boolean => inputs.push(input) > 0;
  let room: Promise<void> | undefined;
  sessions.begin({ epoch: { generation: 1, revision: 1 }, clusterId: "c", submit, deliver: submit, room: () => room });
  const stream = new SchedulerStream(sessions, { send: () => {}, close: () => {} }, ANONYMOUS);
  const pauses = (): boolean[] => inputs.flatMap((input) => (input.kind === "instanceAlive" ? [input.isPaused] : []));

  void stream.calls([NumberedCall.fromPartial({ call: { type: Call_Type.SUBSCRIBE }, instance: { id: "a" } })]);
  void stream.calls(Array.from({ length: 1_000 }, () => HEARTBEAT));
  t.deepEqual(pauses(), [false]);
  const resumed = Promise.withResolvers<void>();
  room = resumed.promise;
  void stream.calls([NumberedCall.fromPartial({ store: {} })]);
  // A message that was already decoded must not end the pause.
  clock.advance(1_000);
  void stream.calls([HEARTBEAT]);
  t.deepEqual(pauses(), [false, true, true]);
  resumed.resolve();
  await turn();
  t.deepEqual(pauses(), [false, true, true, false]);
});

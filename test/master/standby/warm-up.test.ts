import test from "ava";
import type { Tables } from "../../../src/core/registry/tables.ts";
import { defaultMasterOptions } from "../../../src/master/options.ts";
import { warmUp } from "../../../src/master/standby/warm-up.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

function run(warmUpRounds: number, signal = new AbortController().signal): Promise<Tables> {
  return warmUp({ ...defaultMasterOptions, warmUpRounds }, seededRandom(1), signal);
}

test("D8 each leadership of the warm-up takes over the agents, and replaces the task on each", async (t) => {
  const { agents, leaders, tasks, history } = await run(defaultMasterOptions.warmUpRounds);
  t.is(agents.size, 5);
  t.is(leaders.size, defaultMasterOptions.warmUpRounds);
  t.deepEqual(
    [...tasks.values()].map(({ state }) => state),
    Array(5).fill(TaskState.TASK_RUNNING),
  );
  t.is(history.size, 5 * (defaultMasterOptions.warmUpRounds - 1));
});

test("D8 the warm-up stops in the middle of a leadership when it is aborted", async (t) => {
  const stop = new AbortController();
  const warmingUp = run(1_000, stop.signal);
  stop.abort();
  t.is((await warmingUp).taskCount, 0);
});

test("D8 the event loop has a turn after each action of the warm-up", async (t) => {
  let over = false;
  let turns = 0;
  const count = (): void => void (!over && setImmediate(() => ((turns += 1), count())));
  count();
  await run(1);
  over = true;
  t.true(turns >= 20, `${turns} turns`);
});

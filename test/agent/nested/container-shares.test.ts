/** The containers and sessions of an agent's API have a share for each caller (13.17). */
import test from "ava";
import { NestedContainers, type NestedOptions } from "../../../src/agent/nested/nested-containers.ts";
import { PermittedContainers } from "../../../src/api/agent/permitted-containers.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { systemRandom } from "../../../src/util/async/system-random.ts";
import type { MesarchError } from "../../../src/util/base/errors.ts";
import { ANONYMOUS, type Caller } from "../../../src/core/model/access/caller.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import type { RunSpec, RunState } from "../../../src/core/interfaces/containers.ts";
import { CommandInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

/** The owners of the running tasks. */
const OWNERS: Readonly<Record<string, string>> = { ads1: "ads", ads2: "ads", web1: "web" };

/** Opens an agent whose containers exist only as the notes in `runs`. */
async function openAgent(runs = new Map<string, string | undefined>()) {
  let changed: (runId: string, state: RunState) => void;
  const nested = await NestedContainers.open({
    containers: {
      list: async () => [...runs.keys()],
      watch: (listener: typeof changed) => (changed = listener),
      start: async ({ runId, note, command }: RunSpec) => {
        if (JSON.stringify(command).includes("broken")) throw new Error("cannot start");
        runs.set(runId, note);
      },
      remove: async (runId: string) => runs.delete(runId),
    },
    streams: { note: async (runId: string) => runs.get(runId) },
    taskOf: (runId: string) => (runId in OWNERS ? { isRunning: true, sandbox: runId, environment: {} } : undefined),
    sandboxes: { path: (runId: string) => runId, show: async () => {}, forgotten: async () => {} },
    signal: new AbortController().signal,
    clock: systemClock,
    random: systemRandom,
  } as unknown as NestedOptions);
  const launch = (caller: Caller, task: string, value = "true"): Promise<string> =>
    new PermittedContainers(nested, { policy: {}, caller, ownerOf: (run) => ({ owner: OWNERS[run] }) })
      .launch({
        name: `${task}.${systemRandom.hex(8)}`,
        command: CommandInfo.fromPartial({ value }),
        container: undefined,
        resources: [],
        limits: {},
      })
      .then(String, (error: MesarchError) => error.code ?? error.message);
  const fill = async (caller: Caller, task: string): Promise<number> => {
    let count = 0;
    while (count <= limits.launchedContainers && (await launch(caller, task)) === "true") count += 1;
    return count;
  };
  return { runs, launch, fill, endOne: (): void => changed([...runs.keys()][0]!, { kind: "neverRan" }) };
}

const executorOf = (task: string): Caller => ({ kind: "executor", principal: task, frameworkId: `framework of ${task}` });

test("13.17 the executors of one principal use one share, also after a restart, and leave room for others", async (t) => {
  const first = await openAgent();
  t.true((await first.fill(executorOf("ads1"), "ads1")) > 500);
  for (const { launch } of [first, await openAgent(first.runs)]) {
    t.is(await launch(executorOf("ads1"), "ads1"), "exhausted");
    t.is(await launch(executorOf("ads2"), "ads2"), "exhausted");
    t.is(await launch(executorOf("web1"), "web1"), "true");
    t.is(await launch({ kind: "admin", principal: "ann" }, "ads1"), "true");
  }
});

test("13.17 a container that ends or fails to start returns its place", async (t) => {
  const { launch, fill, endOne } = await openAgent();
  await fill(executorOf("ads1"), "ads1");
  endOne();
  t.is(await launch(executorOf("ads1"), "ads1", "broken"), "cannot start");
  t.is(await launch(executorOf("ads1"), "ads1"), "true");
  t.is(await launch(executorOf("ads1"), "ads1"), "exhausted");
});

test("13.17 on an open cluster one task may have the whole capacity, and another still finds room", async (t) => {
  const { launch, fill } = await openAgent();
  t.is(await fill(ANONYMOUS, "ads1"), limits.launchedContainers);
  t.is(await launch(ANONYMOUS, "web1"), "true");
});

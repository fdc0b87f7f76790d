/** The machine alone, loaded from records, so that a large cluster is cheap. */
import test from "ava";
import { features } from "../../../../../src/frameworks/services/assembly/features.ts";
import { ServicesMachine } from "../../../../../src/frameworks/services/machine/machine.ts";
import { defaultSettings } from "../../../../../src/frameworks/services/machine/settings.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { definitions } from "../../definitions.ts";

const VERSION = "2030-01-01T00:00:00.000Z";
const START = Date.parse(VERSION) + 60_000;
const INSTANCES = 10;

/** As many agents as services, with ten running instances on each. */
function loaded(count: number): ServicesMachine {
  const machine = new ServicesMachine({ ...defaultSettings, idPrefix: "lineage1-", principal: "services" }, features, START);
  const load = (key: string, record: object): void => machine.load(key, Buffer.from(JSON.stringify(record)));
  const [app] = definitions({ id: "web", cmd: "serve", instances: INSTANCES }).apps;
  const indexes = [...Array(INSTANCES).keys()];
  const versions = { version: VERSION, runVersion: VERSION };
  const taskIds = [];
  for (let number = 0; number < count; number++) {
    const id = `/web${number}`;
    load(`service${id}`, { id, owner: { principal: "" }, version: VERSION, indexes, proven: [VERSION] });
    load(`version${id}@${VERSION}`, { ...versions, app: { ...app, id } });
    for (const index of indexes) {
      const [taskId, agentId] = [`web${number}.${index}`, `agent${(number + index) % count}`];
      const launch = { agentId, host: agentId, fields: {}, hostPorts: [], stagedAt: 0 };
      load(`instance/${taskId}`, { ...versions, taskId, serviceId: id, index, launch, startedAt: 0 });
      taskIds.push(taskId);
    }
  }
  machine.finishLoading();
  for (const value of taskIds) machine.handle({ type: "update", status: { taskId: { value }, state: TaskState.TASK_RUNNING } }, START);
  run(machine, START, START);
  return machine;
}

/** Calls `take` only when the machine asks for it. */
function run(machine: ServicesMachine, from: number, until: number) {
  const outputs = [];
  for (let now = from; now <= until; now = outputs.at(-1).wakeAt ?? Infinity) outputs.push(machine.take(now));
  return outputs;
}

function silence(machine: ServicesMachine, numbers: readonly number[]): void {
  const hosts = numbers.map((number) => ({ agentId: `agent${number}`, state: "silent", seconds: 0 }));
  machine.handle({ type: "hosts", hosts, isComplete: true }, START);
}

test("a silent host takes the same steps, writes and events in a small cluster and a large one", (t) => {
  const [small, large] = [20, 160].map((count) => {
    const machine = loaded(count);
    silence(machine, [0]);
    return run(machine, START, START + 20_000).map(({ writes, events }) => [writes.length, events.length]);
  });
  t.deepEqual(large, small);
});

test("half of a large cluster leaves discovery in several steps, and is replaced within 110 s", (t) => {
  const count = 600;
  const machine = loaded(count);
  const instances = () => Object.fromEntries(machine.queries.counts().map(([, state, number]) => [state, number]));
  silence(
    machine,
    Array.from({ length: count / 2 }, (_, number) => 2 * number),
  );
  machine.take(START);
  t.true(instances().silent <= 1_000);
  run(machine, START, START);
  t.like(instances(), { silent: count * 5, ready: count * 5, waiting: 0 });
  run(machine, START, START + 110_000);
  t.is(instances().waiting, count * 5);
});

/** The machine alone, loaded from records, so that a large cluster is cheap. */
import test from "ava";
import { features } from "../../../../../src/frameworks/services/assembly/features.ts";
import { ServicesMachine } from "../../../../../src/frameworks/services/machine/machine.ts";
import { defaultSettings } from "../../../../../src/frameworks/services/machine/settings.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { definitions } from "../../definitions.ts";

const VERSION = "2030-01-01T00:00:00.000Z";
const START = Date.parse(VERSION) + 60_000;

/** As many agents as services. Each service has two instances on its own agent, and its constraint rejects all others. */
function crowded(count: number): ServicesMachine {
  const machine = new ServicesMachine({ ...defaultSettings, idPrefix: "lineage1-", principal: "services" }, features, START);
  const load = (key: string, record: object): void => machine.load(key, Buffer.from(JSON.stringify(record)));
  const versions = { version: VERSION, runVersion: VERSION };
  const agents = Array.from({ length: count }, (_, n) => ({ agentId: `a${n}`, hostname: `a${n}`, attributes: [], state: "active" }));
  const taskIds = agents.flatMap(({ agentId }) => {
    const id = `/${agentId}`;
    const [app] = definitions({ id, cmd: "serve", instances: 2, constraints: [["hostname", "IS", agentId]] }).apps;
    load(`service${id}`, { id, owner: { principal: "" }, version: VERSION, indexes: [0, 1], proven: [VERSION] });
    load(`version${id}@${VERSION}`, { ...versions, app });
    return [0, 1].map((index) => {
      const [taskId, launch] = [`${agentId}.${index}`, { agentId, host: agentId, fields: {}, hostPorts: [], stagedAt: 0 }];
      load(`instance/${taskId}`, { ...versions, taskId, serviceId: id, index, launch, startedAt: 0, isMovable: true });
      return taskId;
    });
  });
  machine.finishLoading();
  machine.handle({ type: "agents", agents, beginsList: true, endsList: true }, START);
  for (const value of taskIds) machine.handle({ type: "update", status: { taskId: { value }, state: TaskState.TASK_RUNNING } }, START);
  return machine;
}

/** Runs the machine until it sleeps. Returns the number of agents that each step compared with constraints. */
function comparisonsPerStep(machine: ServicesMachine): number[] {
  const checker = machine.command(START, (state) => state.placement.constraints);
  const violated = checker.violated.bind(checker);
  const counts = [];
  checker.violated = (...parameters) => ((counts[counts.length - 1] += 1), violated(...parameters));
  for (let now = START; now !== undefined; now = machine.take(now).wakeAt) counts.push(0);
  return counts;
}

test("the search for moves takes steps of the same size in a small cluster and a large one, and runs once", (t) => {
  const [small, large] = [100, 300].map((count) => comparisonsPerStep(crowded(count)));
  t.true(Math.max(...large) <= 1.1 * Math.max(...small), `${Math.max(...small)} and ${Math.max(...large)} comparisons`);
  t.is(
    large.reduce((sum, count) => sum + count),
    300 * 299,
  );
});

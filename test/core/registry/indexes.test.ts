import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { isConsumptionCounted } from "../../../src/core/registry/recount-consumption.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { AgentRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { runs } from "../../support/property-runs.ts";
import { parsed } from "../model/resources/messages.ts";

const AGENTS = ["a", "b"];
const FRAMEWORKS = ["f", "g"];
const launchIdOf = (number: number): string => String(number).repeat(32);
const HOSTS = [launchIdOf(9), "group"];

/** Fields that stay the same during a launch. They change here too, but rarely. */
const launch = fc.record({
  agentId: fc.constantFrom(...AGENTS),
  frameworkId: fc.constantFrom(...FRAMEWORKS),
  role: fc.constantFrom("*", "web"),
  runId: fc.constantFrom(undefined, HOSTS[0]),
  group: fc.constantFrom(undefined, { id: HOSTS[1] }),
  cpus: fc.integer({ min: 1, max: 2 }),
  isExecutor: fc.boolean(),
});
const progress = fc.record({
  latestState: fc.constantFrom(TaskState.TASK_STAGING, TaskState.TASK_RUNNING, TaskState.TASK_FINISHED, TaskState.TASK_KILLED),
  settled: fc.boolean(),
  agentTerm: fc.integer({ min: 1, max: 2 }),
  kill: fc.constantFrom(undefined, { graceMs: 1 }),
});
const number = fc.integer({ min: 1, max: 3 });
const action = fc.oneof(
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("put"), number, launch, progress }) },
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("update"), number, progress }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("delete", "undo"), number }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("agent"), id: fc.constantFrom(...AGENTS), standing: fc.constantFrom("in", "unreachableAt") }),
  },
);

function changeFor(tables: Tables, { kind, number, launch, progress, id, standing }): Change {
  if (kind === "agent") {
    const info = { id: { value: id }, resources: parsed("cpus:8").toMesos() };
    return { table: "agents", id, record: AgentRecord.fromPartial({ info, standing: { $case: standing, value: standing === "in" || 1 } }) };
  }
  const launchId = launchIdOf(number);
  const before = tables.tasks.get(launchId);
  if (kind !== "put") return { table: "tasks", id: launchId, record: kind === "update" && before ? { ...before, ...progress } : undefined };
  const name = { value: `name-${number}` };
  const info = { resources: parsed(`cpus:${launch.cpus}`).toMesos(), ...(launch.isExecutor ? { executor: { executorId: name } } : { taskId: name }) };
  return { table: "tasks", id: launchId, record: TaskRecord.fromPartial({ launchId, info, ...launch, ...progress }) };
}

/** Returns everything that the tables derive from their rows, in a form that does not depend on the order of changes. */
function derived(tables: Tables): unknown {
  const entries = (map) => Object.fromEntries([...map].map(([key, value]) => [key, value instanceof Map ? entries(value) : value]));
  const sorted = (ids: Iterable<string>) => [...ids].sort();
  const agents = AGENTS.map((id) => {
    const index = tables.agentIndex(id);
    const holdings = [...index.holdings].map(
      ({ frameworkId, role, used, clashing }) => `${frameworkId} ${role} ${Resources.sum([used, ...clashing])}`,
    );
    const sets = [index.launches, index.executors, index.settled, holdings, ...HOSTS.map((host) => index.membersOf(host))];
    return [sets.map(sorted), [index.states, index.runningIn].map(entries), String(index.digest), index.orders, index.anyBefore(2)];
  });
  const frameworks = FRAMEWORKS.map((id) => {
    const { live, executors, agents: rows, tasksOn, activeStates, usedIn, running } = tables.frameworkIndex(id);
    return [[live, executors, rows, tasksOn, activeStates, usedIn].map(entries), running, [...tables.tasks.launches.newest("frameworkId", id)]];
  });
  return [agents, frameworks, Object.values(tables.states).map(entries), entries(tables.used), tables.tasks.idsAfter("", 10)];
}

test("3.12 after any changes and rollbacks, the indexes equal those of tables that loaded the same rows", async (t) => {
  const property = fc.property(fc.array(action, { minLength: 10, maxLength: 40 }), (actions) => {
    const tables = new Tables();
    const undo: Change[] = [];
    for (const each of actions) {
      if (each.kind !== "undo") undo.push(tables.apply(changeFor(tables, each)));
      else if (undo.length > 0) tables.apply(undo.pop()!);
      const loaded = new Tables();
      for (const [id, record] of tables.agents) loaded.apply({ table: "agents", id, record });
      for (const [id, record] of tables.tasks) loaded.apply({ table: "tasks", id, record });
      assert.deepEqual(derived(tables), derived(loaded));
      assert(isConsumptionCounted(tables));
    }
  });
  await t.notThrowsAsync(fc.assert(property, runs(50)));
});

test("the resources in use cover the same agents as the capacity", (t) => {
  const tables = new Tables();
  const amountsWith = (standing: string) => {
    tables.apply(changeFor(tables, { kind: "agent", id: "a", standing }));
    return [tables.used.get("cpus"), tables.agents.capacity.get("cpus")];
  };
  const task = { launch: { agentId: "a", frameworkId: "f", role: "*", cpus: 2 }, progress: { latestState: TaskState.TASK_RUNNING } };
  tables.apply(changeFor(tables, { kind: "put", number: 1, ...task }));
  t.deepEqual(["in", "unreachableAt", "in"].map(amountsWith), [
    [2_000, 8_000],
    [undefined, undefined],
    [2_000, 8_000],
  ]);
});

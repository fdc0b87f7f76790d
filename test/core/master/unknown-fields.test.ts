/** Rows written by a newer version, and written again by this one (13.1). */
import test from "ava";
import { AgentRecord, FrameworkRecord, HistoryRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { running, type Scene } from "./kit/scenes.ts";

/** Field 100, two bytes long. */
const NEWER = Uint8Array.of(0xa2, 0x06, 2, 7, 9);

interface Codec<T> {
  encode(record: T): { finish(): Uint8Array };
  decode(bytes: Uint8Array): T;
}

/** The row as this version reads it after a newer one wrote it. */
function fromNewer<T>(codec: Codec<T>, record: T): T {
  return codec.decode(Buffer.concat([codec.encode(record).finish(), NEWER]));
}

function keeps<T>(codec: Codec<T>, record: T | undefined): boolean {
  return record !== undefined && Buffer.from(codec.encode(record).finish()).includes(Buffer.from(NEWER));
}

/** A task that runs; its row, its agent's and its framework's were written by a newer version. */
function withNewerRows(): Scene {
  const { s, agent, framework } = running();
  const { tables } = s;
  for (const [id, record] of [...tables.agents]) tables.apply({ table: "agents", id, record: fromNewer(AgentRecord, record) });
  for (const [id, record] of [...tables.frameworks]) tables.apply({ table: "frameworks", id, record: fromNewer(FrameworkRecord, record) });
  for (const [id, record] of [...tables.tasks]) tables.apply({ table: "tasks", id, record: fromNewer(TaskRecord, record) });
  return { s, agent, framework };
}

const deeds: readonly (readonly [string, (scene: Scene) => void])[] = [
  ["a failover, after which all come back", backAfterFailover],
  ["a framework that is lost, and comes back", ({ s, framework }) => (framework.disconnect(), s.advance(60_000), framework.resubscribe())],
  ["a framework that is torn down", ({ framework }) => framework.teardown()],
  ["an agent's new process", ({ agent }) => agent.restartAndList()],
  ["an agent that is given up", ({ s, agent }) => (agent.disconnect(), s.advance(80_000))],
  ["an agent that is given up, and returns", ({ s, agent }) => (agent.disconnect(), s.advance(80_000), agent.connectAndReport())],
  ["a kill", ({ framework }) => framework.kill("t1")],
  ["an end", ({ agent }) => void agent.update("t1", TaskState.TASK_FINISHED)],
  ["a task that its agent lacks", ({ agent }) => (agent.held.clear(), agent.restartAndList())],
];

for (const [what, happen] of deeds) {
  test(`13.1 what a newer version wrote into rows stays in them: ${what}`, (t) => {
    const scene = withNewerRows();
    const { tables } = scene.s;
    const before = [...tables.agents.values(), ...tables.frameworks.values(), ...tables.tasks.values()];
    happen(scene);
    scene.s.settle();
    const after = [...tables.agents.values(), ...tables.frameworks.values(), ...tables.tasks.values()];
    t.true(after.some((row) => !before.includes(row)), "something was written again");
    for (const row of tables.agents.values()) t.true(keeps(AgentRecord, row), "agent");
    for (const row of tables.frameworks.values()) t.true(keeps(FrameworkRecord, row), "framework");
    for (const row of tables.tasks.values()) t.true(keeps(TaskRecord, row), "task");
  });
}

test("13.1 nor is it lost on the way to history", (t) => {
  const { s, agent, framework } = withNewerRows();
  const status = agent.update("t1", TaskState.TASK_FINISHED);
  framework.acknowledge(status);
  agent.forget("t1");
  const [entry] = [...s.tables.history.values()];
  t.true(keeps(TaskRecord, HistoryRecord.decode(HistoryRecord.encode(entry!).finish()).task));
});

function backAfterFailover({ s, agent, framework }: Scene): void {
  s.failover();
  agent.connectAndReport();
  framework.resubscribe();
}

import test from "ava";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

/** Launches the tasks. The history keeps only the last task that has finished. */
function launched(...ids: string[]) {
  const s = new Scenario({ settings: { historyPerFramework: 1 } });
  const agent = s.agent();
  const framework = s.subscribe({ failoverTimeout: 60 });
  framework.accept(ids.map((id) => task(id, agent.id)));
  const kill = (id: string) => s.operator({ $case: "killTask", value: { id } });
  const killed = () => ids.filter((id) => agent.of("kill").some(({ launchId }) => launchId === s.taskRow(id)?.launchId));
  return { s, agent, framework, kill, killed };
}

test("I11 the id of a task that has left the history does not select a task with a longer number", (t) => {
  const { s, agent, framework, kill, killed } = launched("web-1", "web-2", "web-14");
  for (const id of ["web-1", "web-2"]) {
    agent.update(id, TaskState.TASK_FINISHED);
    framework.acknowledge();
  }
  t.is(s.historyRow("web-1"), undefined);
  t.like(kill("web-1"), { code: "notFound" });
  t.like(s.operator({ $case: "getTask", value: { id: "web-1" } }), { code: "notFound" });
  t.deepEqual(killed(), []);
  kill("web-14");
  t.deepEqual(killed(), ["web-14"]);
});

test("I11 a number does not select a task with another number through its launch id", (t) => {
  const { s, kill } = launched("12");
  const record = { ...s.taskRow("12")!, launchId: "70123456".padEnd(32, "c") };
  s.checking = false;
  s.tables.apply({ table: "tasks", id: s.taskRow("12")!.launchId, record: undefined });
  s.tables.apply({ table: "tasks", id: record.launchId, record });
  t.like(kill("7"), { code: "notFound" });
  t.is(s.taskRow("12")!.kill, undefined);
  kill("70123456");
  t.truthy(s.taskRow("12")!.kill);
});

test("a prefix stays ambiguous if one of its tasks has a longer number", (t) => {
  const { kill, killed } = launched("web-14", "web-1a");
  t.like(kill("web-1"), { code: "invalid" });
  t.deepEqual(killed(), []);
});

test("a unique prefix may omit a whole number, or cut a random suffix or a time", (t) => {
  const prefixes = { "web-14": "web", "api-3fa85264": "api-3fa8", "job-1736000000": "job-1736", "shard-1-leader": "shard-1" };
  const { kill, killed } = launched(...Object.keys(prefixes));
  for (const prefix of Object.values(prefixes)) kill(prefix);
  t.deepEqual(killed(), Object.keys(prefixes));
});

test("the id of an unknown framework does not tear down a framework with a longer number", (t) => {
  const s = new Scenario();
  const framework = s.subscribe({ id: { value: "app-14" }, failoverTimeout: 60 });
  const teardown = (frameworkId: string) => s.operator({ $case: "teardownFramework", value: { frameworkId } });
  t.like(teardown("app-1"), { code: "notFound" });
  t.true(framework.open);
  teardown("app");
  t.false(framework.open);
});

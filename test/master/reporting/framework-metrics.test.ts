import test from "ava";
import { frameworkMetrics } from "../../../src/master/reporting/framework-metrics.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { task } from "../../core/master/kit/framework-double.ts";
import { Scenario } from "../../core/master/kit/scenario.ts";

test("a framework's calls, events, offers and tasks are reported under its encoded name and its id", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe({ name: "a/b c", id: { value: "f1" }, role: "web" });
  framework.accept([task("t1", agent.id), task("t2", agent.id)]);
  agent.update("t1", TaskState.TASK_RUNNING);
  agent.update("t2", TaskState.TASK_FINISHED);
  const metrics = new Map(frameworkMetrics(s.state, ANONYMOUS));
  const expected = {
    subscribed: 1,
    calls: 2,
    "calls/subscribe": 1,
    "calls/accept": 1,
    "events/subscribed": 1,
    "events/update": 2,
    "operations/launch": 1,
    // The second offer has the resources of the finished task.
    "offers/sent": 2,
    "offers/accepted": 1,
    "offers/declined": 0,
    "tasks/active/task_running": 1,
    "tasks/active/task_staging": undefined,
    "tasks/terminal/task_finished": 1,
    "roles/web/suppressed": 0,
  };
  t.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, metrics.get(`master/frameworks/a%2Fb%20c/f1/${name}`)])), expected);
  t.true(metrics.get("allocator/mesos/roles/web/shares/dominant")! > 0);
});

test("a caller gets no metrics of frameworks and roles that it may not see", (t) => {
  const s = new Scenario();
  for (const name of ["ads", "web"]) s.subscribe({ name, id: { value: name }, principal: name, role: name });
  const names = [...new Map(frameworkMetrics(s.state, { principal: "ads", kind: "framework", roles: ["ads"] })).keys()];
  t.true(names.includes("master/frameworks/ads/ads/subscribed") && names.includes("allocator/mesos/roles/ads/shares/dominant"));
  t.deepEqual(
    names.filter((name) => name.includes("web")),
    [],
  );
});

test("at most 100 frameworks are reported", (t) => {
  const s = new Scenario();
  for (let i = 0; i < 101; i++) s.subscribe({ name: "f", id: { value: `f${i}` } });
  t.is([...frameworkMetrics(s.state, ANONYMOUS)].filter(([name]) => /\/f\d+\/subscribed$/.test(name)).length, 100);
});

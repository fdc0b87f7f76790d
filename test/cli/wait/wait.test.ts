import { status as grpc } from "@grpc/grpc-js";
import test from "ava";
import { runCli } from "../../../src/cli/program.ts";
import { agentProgress, frameworkProgress, taskProgress } from "../../../src/cli/wait/conditions.ts";
import { Agents, Tasks, TaskView } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

const task = (state: string, finished = false, record = {}) => TaskView.fromPartial({ shownState: TaskState[`TASK_${state}`], finished, record });

test("a task's condition is met, pending, or impossible", (t) => {
  const checked = (healthy?: boolean) => ({ info: { healthCheck: {} }, status: { healthy } });
  // For running, healthy, finished and ended.
  const cases = [
    [task("STAGING"), "pending pending pending pending"],
    [task("RUNNING"), "met impossible pending pending"],
    [task("RUNNING", false, checked()), "met pending pending pending"],
    [task("RUNNING", false, checked(false)), "met pending pending pending"],
    [task("RUNNING", false, checked(true)), "met met pending pending"],
    [task("UNREACHABLE", false, checked(true)), "pending pending pending pending"],
    [task("FINISHED", true), "impossible impossible met met"],
    [task("FAILED", true), "impossible impossible impossible met"],
    [undefined, "impossible impossible impossible met"],
  ] as const;
  for (const [view, outcomes] of cases)
    t.is(["running", "healthy", "finished", "ended"].map((each) => taskProgress(view, each).outcome).join(" "), outcomes);
});

test("a host or a name may get a new agent or framework, but an id does not", (t) => {
  const gone = { state: "gone", active: true, maintenance: [] };
  t.deepEqual(
    [true, false].map((byHost) => agentProgress(gone, "ready", byHost).outcome),
    ["pending", "impossible"],
  );
  t.is(agentProgress({ state: "confirmed", active: false, maintenance: ["drained"] }, "drained", true).outcome, "met");
  t.is(agentProgress({ state: "confirmed", active: false, maintenance: [] }, "ready", true).outcome, "pending");
  t.deepEqual(
    [true, false].map((byName) => frameworkProgress({ state: "removed" }, "active", byName).outcome),
    ["pending", "impossible"],
  );
});

/** The master gives these answers in turn, and then repeats the last one. */
async function wait(line: string, ...answers) {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  master.onOperator = () => (answers.length > 1 ? answers.shift() : answers[0]);
  const io = memoryIo({ MESARCH_MASTERS: master.address });
  const code = await runCli(["wait", ...line.split(" ")], io);
  return { code, out: io.out(), ids: master.operatorRequests.map(({ call }) => call!.value.id) };
}
const found = (view) => ({ $case: "tasks", value: Tasks.fromPartial({ tasks: [view] }) });
const missing = { refuse: grpc.NOT_FOUND, details: "no such task" };

test("wait follows one launch through refusals of the master", async (t) => {
  const busy = { refuse: grpc.RESOURCE_EXHAUSTED, details: "busy" };
  const { code, out, ids } = await wait("task web -o json", found(task("STAGING", false, { launchId: "l1" })), busy, found(task("RUNNING")));
  t.like({ code, ...JSON.parse(out) }, { code: 0, met: true, items: [{ name: "task web", state: "TASK_RUNNING" }] });
  t.deepEqual([...new Set(ids)], ["web", "l1"]);
});

test("wait exits with 1, 3 or 124 if the condition is impossible, the task unknown, or the time over", async (t) => {
  t.like(await wait("task web", found(task("FAILED", true))), { code: 1 });
  t.like(await wait("task web --for ended", missing), { code: 3 });
  t.like(await wait("task web --timeout 200ms", found(task("STAGING", false, { launchId: "l1" }))), { code: 124 });
});

test("an agent may register after the wait has begun", async (t) => {
  const agents = (...views) => ({ $case: "agents", value: Agents.fromPartial({ agents: views }) });
  t.like(await wait("agent host1", agents(), agents({ id: "S1", confirmed: true, record: { info: { hostname: "host1" } } })), { code: 0 });
  t.like(await wait("agent host1 --for drained", agents()), { code: 3 });
});

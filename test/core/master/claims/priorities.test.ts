import test from "ava";
import { canView } from "../../../../src/core/views/view-filter.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { scalar, task } from "../kit/framework-double.ts";
import { claim, inRole, needs, Rig } from "./rig.ts";

const setPriority = ({ s }: Rig, role: string, priority: string) => s.operator({ $case: "setRolePriority", value: { role, priority } });
const tenant = (principal: string, more = {}) => ({ kind: "framework", principal, users: ["u"], ...more });

test("20.1: a new task has the priority of its nearest role, and keeps it", (t) => {
  const rig = new Rig(inRole("work/spark"));
  const agent = rig.agent({ before: {} });
  setPriority(rig, "work", "batch");
  rig.launch(agent, "inherits", {});
  setPriority(rig, "work/spark", "normal");
  rig.launch(agent, "nearest", {});
  setPriority(rig, "work/spark", "");
  rig.launch(agent, "own", { priority: "normal" });
  t.deepEqual(
    agent.of("launch").map((launch) => launch.task.priority),
    [undefined, "batch", undefined, "normal"],
  );
  setPriority(rig, "work", "");
  rig.work.accept([task("inherits", agent.id, { resources: [scalar("cpus", 1)] })], ["used"]);
  t.is(rig.work.update().state, TaskState.TASK_RUNNING);
  rig.wait(2, needs(1));
  t.deepEqual(rig.victims, ["inherits"]);
});

for (const [ofRole, priority, roles, isAllowed] of [
  ["", "batch", undefined, true],
  ["", "critical", undefined, false],
  ["", "critical", ["%"], true],
  ["critical", "critical", undefined, true],
  ["batch", "normal", undefined, false],
]) {
  test(`20.1: ${priority} in a ${ofRole || "default"} role is ${isAllowed ? "allowed" : "refused"} with the roles ${roles ?? "of a tenant"}`, (t) => {
    const rig = new Rig({ principal: "work" }, { caller: tenant("work", { roles }) });
    const agent = rig.agent({});
    setPriority(rig, "work", ofRole);
    t.is(claim(rig.work, needs(8, { priority })).code, isAllowed ? 202 : 403);
    rig.work.accept([task("t", agent.id, { priority, resources: [scalar("cpus", 1)] })]);
    t.deepEqual([agent.of("launch").length, rig.work.updates[0]?.reason], isAllowed ? [1, undefined] : [0, Reason.REASON_TASK_UNAUTHORIZED]);
  });
}

test("20.4: only a caller that sees both tasks learns the beneficiary", (t) => {
  const rig = new Rig({ principal: "work" }, { caller: tenant("work") });
  rig.agent({ a: 4 });
  const prod = rig.s.subscribe({ ...inRole("prod"), principal: "prod" }, { caller: tenant("prod") });
  t.is(claim(prod, needs(1, { onBehalfOf: "admin" })).code, 403);
  claim(prod, needs(1));
  rig.end("a");
  t.is(rig.work.update().message, "Preempted for a task with the priority normal");
  const { event, seen } = rig.s.said("notice").find((notice) => notice.event.event.$case === "preemption");
  t.like(event.event.value, { taskId: "a", claimIds: ["web"], claimantFrameworkId: prod.id });
  t.deepEqual(
    [tenant("work"), tenant("prod"), { kind: "viewer", principal: "v" }].map((caller) => canView({}, caller, seen)),
    [false, false, true],
  );
});

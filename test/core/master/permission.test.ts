/** Authorization by the masters' options in a cluster without authentication (Mesos 20). */
import test from "ava";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import type { ClusterQuery } from "../../../src/core/views/mesos/queries.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as OrderType } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { type FrameworkDouble, task } from "./kit/framework-double.ts";
import { queryLeader, list } from "./operator/mesos-queries.ts";
import { Scenario } from "./kit/scenario.ts";

const errorOf = ({ events }: FrameworkDouble): string => events[0]?.error?.message ?? "";

test("Mesos 20.2: ACLs for roles and users apply to the principal that a framework claims", (t) => {
  const acls = readAcls({
    register_frameworks: [
      { principals: { values: ["ads"] }, roles: { values: ["ads"] } },
      { principals: { type: "NONE" }, roles: { values: ["ads"] } },
    ],
    run_tasks: [
      { principals: { values: ["ads"] }, users: { values: ["web"] } },
      { principals: { type: "ANY" }, users: { type: "NONE" } },
    ],
  });
  const s = new Scenario({ settings: { policy: { acls: acls.ok ? acls.value : undefined } } });
  const agent = s.agent();
  t.regex(errorOf(s.subscribe({ principal: "web", role: "ads" })), /^Not authorized: principal 'web' may not subscribe in these roles \(ads\)/);
  t.regex(errorOf(s.subscribe({ role: "ads" })), /^Not authorized: an unauthenticated caller/);
  const framework = s.subscribe({ principal: "ads", role: "ads", user: "web" });
  t.is(errorOf(framework), "");
  const command = { value: "true", shell: true, arguments: [], uris: [] };
  framework.accept([task("own", agent.id), task("other", agent.id, { command: { ...command, user: "root" } })]);
  t.truthy(s.tables.taskById(framework.id, "own"));
  const status = framework.events.find(({ update }) => update?.status?.taskId?.value === "other")?.update?.status;
  t.is(status?.state, TaskState.TASK_ERROR);
  t.is(status?.reason, Reason.REASON_TASK_UNAUTHORIZED);
});

test("Mesos 20.2: operators can run and see only what the ACLs grant their principal", (t) => {
  const some = (...values: string[]) => ({ values });
  const acls = readAcls({
    permissive: false,
    register_frameworks: [{ principals: { type: "ANY" }, roles: { type: "ANY" } }],
    run_tasks: [{ principals: { type: "ANY" }, users: { type: "ANY" } }],
    register_agents: [{ principals: { type: "ANY" }, agents: { type: "ANY" } }],
    view_frameworks: [{ principals: some("ops"), users: { type: "ANY" } }],
    view_tasks: [{ principals: some("ops"), users: some("web") }],
    teardown_frameworks: [{ principals: some("ops"), framework_principals: some("ads") }],
    update_weights: [{ principals: some("ops"), roles: some("ads/%") }],
  });
  const s = new Scenario({ settings: { policy: { acls: acls.ok ? acls.value : undefined } } });
  const agent = s.agent();
  const command = { value: "true", shell: true, arguments: [], uris: [] };
  const ads = s.subscribe({ principal: "ads", user: "web" });
  ads.accept([task("shown", agent.id), task("hidden", agent.id, { command: { ...command, user: "ads" } })]);
  const web = s.subscribe({ principal: "web" });
  const [ops, anonymous] = ["ops", ""].map((principal) => ({ principal }));

  t.deepEqual(
    list(queryLeader(s, { about: "tasks" }, undefined, ops), "tasks").map(({ taskId }) => taskId?.value),
    ["shown"],
  );
  t.deepEqual(queryLeader(s, { about: "tasks" }, undefined, anonymous), []);
  t.is(list(queryLeader(s, { about: "frameworks" }, undefined, ops), "frameworks").length, 2);
  const order = (caller = anonymous!, call: object): number | undefined => {
    const response = s.step({ kind: "mesosOrder", token: s.token(), caller, call: call as never }).find((output) => output.kind === "mesosAnswer");
    return response?.code;
  };
  const weight = (role: string) => ({ type: OrderType.UPDATE_WEIGHTS, updateWeights: { weightInfos: [{ role, weight: 2 }] } });
  const teardown = ({ id }: FrameworkDouble) => ({ type: OrderType.TEARDOWN, teardown: { frameworkId: { value: id } } });
  t.deepEqual([order(ops, weight("ads/a")), order(ops, weight("ads")), order(anonymous, weight("ads/a"))], [200, 403, 403]);
  t.deepEqual([order(anonymous, teardown(ads)), order(ops, teardown(web)), order(ops, teardown(ads))], [403, 403, 200]);
  t.is(order(ops, { type: OrderType.MARK_AGENT_GONE, markAgentGone: { agentId: { value: agent.id } } }), 403);
});

test("Mesos 20.2: a hidden framework's tasks are hidden too, and do not count for paging", (t) => {
  const acls = readAcls({
    view_frameworks: [
      { principals: { values: ["web"] }, users: { values: ["web"] } },
      { principals: { values: ["web"] }, users: { type: "NONE" } },
    ],
  });
  const s = new Scenario({ settings: { policy: { acls: acls.ok ? acls.value : undefined } } });
  const agent = s.agent();
  const [web, ads] = ["web", "ads"].map((principal) => s.subscribe({ principal, user: principal }));
  web!.accept([task("first", agent.id), task("second", agent.id)]);
  s.advance(1_000);
  s.settle();
  ads!.accept([task("other", agent.id)]);
  const names = (question: ClusterQuery): unknown[] =>
    queryLeader(s, question, undefined, { principal: "web" }).map(({ list: name, value }) => ("taskId" in value ? value.taskId?.value : name));
  t.deepEqual(names({ about: "tasksByFramework" }), ["frameworks", "first", "second"]);
  t.deepEqual(names({ about: "tasks" }), ["first", "second"]);
  t.deepEqual(names({ about: "launches", isOldestFirst: false, offset: 0, limit: 1 }).length, 1);
  t.deepEqual(names({ about: "launches", isOldestFirst: false, offset: 1, limit: 5 }).length, 1);
});

test("Mesos 20.4: --no-root-submissions rejects root, including an empty or numeric user", (t) => {
  const s = new Scenario({ settings: { policy: { rootSubmissions: false } } });
  const agent = s.agent();
  t.regex(errorOf(s.subscribe({ user: "root" })), /--no-root-submissions/);
  const framework = s.subscribe({ user: "" });
  t.is(errorOf(framework), "");
  const command = { value: "true", shell: true, arguments: [], uris: [] };
  framework.accept([
    task("nobody", agent.id),
    task("zero", agent.id, { command: { ...command, user: "0" } }),
    task("web", agent.id, { command: { ...command, user: "web" } }),
  ]);
  t.deepEqual(
    ["nobody", "zero", "web"].map((id) => s.tables.taskById(framework.id, id) !== undefined),
    [false, false, true],
  );
});

test("1.7: reloaded ACLs close the subscriptions that they forbid, and the tasks keep running", (t) => {
  const allowing = (...names: string[]) => {
    const acls = readAcls({
      register_frameworks: [
        ...names.map((name) => ({ principals: { values: [name] }, roles: { values: [name] } })),
        { principals: { type: "ANY" }, roles: { type: "NONE" } },
      ],
    });
    if (!acls.ok) throw new Error(acls.error);
    return acls.value;
  };
  const s = new Scenario({ settings: { policy: { acls: allowing("ads", "web") } } });
  const agent = s.agent();
  const ads = s.subscribe({ principal: "ads", role: "ads", failoverTimeout: 0 });
  ads.accept([task("service", agent.id)]);
  const web = s.subscribe({ principal: "web", role: "web" });
  s.step({ kind: "acls", acls: allowing("web", "ads") });
  t.deepEqual([ads.open, web.open], [true, true]);

  s.step({ kind: "acls", acls: allowing("web") });
  t.deepEqual([ads.open, web.open], [false, true]);
  ads.disconnect(true);
  ads.subscribe();
  t.regex(ads.events.at(-1)?.error?.message ?? "", /^Not authorized/);
  s.advance(60_000);

  s.step({ kind: "acls", acls: allowing("ads", "web") });
  ads.subscribe();
  t.true(ads.open);
  t.truthy(s.tables.taskById(ads.id, "service"));
  t.false(s.said("agent").some(({ message }) => message.body?.$case === "kill"));
});

/** The master's legacy (v0) state endpoints, in the formats that existing clients expect. */
import test from "ava";
import { compile } from "../../../src/cli/config/compile.ts";
import { masterOptions } from "../../../src/cli/config/master-options.ts";
import { mesosFlags } from "../../../src/cli/config/mesos-flags.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { accept, pair, Rig, task, until } from "../../hostile/rig.ts";

async function get(rig: Rig, path: string, init?: RequestInit) {
  const response = await fetch(`http://127.0.0.1:${rig.http}${path}`, init);
  const text = await response.text();
  return { status: response.status, type: response.headers.get("content-type"), text };
}
const json = async (rig: Rig, path: string, init?: RequestInit) => JSON.parse((await get(rig, path, init)).text);

async function launch(all: Awaited<ReturnType<typeof pair>>, taskId: string) {
  const { scheduler, agent } = all;
  const offer = scheduler.offers.findLast(({ agentId }) => agentId!.value === agent.agentId)!;
  scheduler.call(accept([offer.id!.value!], [task(taskId, agent.agentId)]));
  await until(() => agent.said("launch").some((one) => one.task?.taskId?.value === taskId), "a launch");
  const { launchId } = agent.said("launch").find((one) => one.task?.taskId?.value === taskId)!;
  agent.update(launchId, 1, { state: TaskState.TASK_RUNNING, containerStatus: { containerId: { value: "c1" } } }, TaskState.TASK_RUNNING);
  await until(() => scheduler.updates.length > 0, "an update");
}

test("Mesos 14.3: an empty cluster reports empty lists", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  const state = await json(rig, "/master/state");
  const lists = ["slaves", "recovered_slaves", "frameworks", "completed_frameworks", "orphan_tasks", "unregistered_frameworks"];
  for (const list of lists) t.deepEqual(state[list], [], list);
  t.is(state.version, "1.11.0");
  t.is(state.leader, state.pid);
  t.regex(state.leader, /^master@127\.0\.0\.1:\d+$/);
  t.is(state.leader_info.port, rig.http);
  t.deepEqual([state.activated_slaves, state.unreachable_slaves], [0, 0]);
  t.deepEqual(await json(rig, "/frameworks"), { frameworks: [], completed_frameworks: [], unregistered_frameworks: [] });
  t.deepEqual(await json(rig, "/slaves"), { slaves: [], recovered_slaves: [] });
  t.deepEqual(await json(rig, "/tasks"), { tasks: [] });
  t.deepEqual(await json(rig, "/roles"), { roles: [] });
  t.deepEqual(await json(rig, "/weights"), []);
  const summary = await json(rig, "/state-summary");
  t.deepEqual([summary.slaves, summary.frameworks], [[], []]);
  for (const path of ["/quota", "/maintenance/schedule", "/maintenance/status"]) t.deepEqual(await json(rig, path), {}, path);
  t.is(await rig.trouble(), undefined);
});

test("Mesos 14.3: the endpoints report a framework's tasks, an agent's resources and the task counts", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  const all = await pair(rig, "web");
  await launch(all, "t1");
  const id = all.agent.agentId;
  const metrics = await json(rig, "/metrics/snapshot");
  t.true(metrics["allocator/mesos/allocation_runs"] > 0 && metrics["allocator/mesos/allocation_run_ms/max"] > 0);
  t.true(metrics["registrar/state_store_ms"] > 0 && metrics["registrar/state_store_ms/count"] > 0 && metrics["registrar/state_fetch_ms"] > 0);
  t.like(metrics, { "master/messages_launch_tasks": 1, "master/frameworks/web/web/calls/accept": 1, "registrar/log/recovered": 1 });
  const { slaves, frameworks, activated_slaves } = await json(rig, "/state");
  t.is(activated_slaves, 1);
  t.is(slaves[0].id, id);
  t.regex(slaves[0].pid, /^slave\(1\)@.+:\d+$/);
  t.deepEqual([slaves[0].resources.cpus, slaves[0].used_resources.cpus, slaves[0].used_resources.gpus], [8, 0.1, 0]);
  const [framework] = frameworks;
  t.deepEqual([framework.id, framework.active, framework.used_resources.cpus], ["web", true, 0.1]);
  t.false("reregistered_time" in framework, "the framework subscribed only once");
  t.deepEqual([framework.unreachable_tasks, framework.completed_tasks, framework.executors], [[], [], []]);
  const [one] = framework.tasks;
  t.deepEqual([one.id, one.framework_id, one.slave_id, one.state], ["t1", "web", id, "TASK_RUNNING"]);
  t.is(one.statuses[0].container_status.container_id.value, "c1");
  t.deepEqual((await json(rig, "/tasks?task_id=t1&framework_id=web&order=asc&limit=-1")).tasks, [one]);
  t.deepEqual((await json(rig, "/tasks?offset=1")).tasks, []);
  t.deepEqual((await json(rig, "/tasks?task_id=other")).tasks, []);
  t.deepEqual((await json(rig, "/frameworks?framework_id=web", { method: "POST" })).frameworks[0].tasks, [one]);
  t.deepEqual((await json(rig, "/frameworks?framework_id=other")).frameworks, []);
  t.is((await json(rig, `/slaves?slave_id=${id}`)).slaves[0].used_resources_full[0].allocation_info.role, "*");
  t.deepEqual((await json(rig, "/slaves?slave_id=other")).slaves, []);
  const summary = await json(rig, "/state-summary");
  t.deepEqual([summary.slaves[0].TASK_RUNNING, summary.slaves[0].TASK_FINISHED, summary.slaves[0].framework_ids], [1, 0, ["web"]]);
  t.deepEqual([summary.frameworks[0].TASK_RUNNING, summary.frameworks[0].slave_ids], [1, [id]]);
  const [role] = (await json(rig, "/roles")).roles;
  t.deepEqual([role.name, role.frameworks, role.allocated.cpus, role.quota.consumed.cpus, role.reserved.cpus], ["*", ["web"], 0.1, 0.1, 0]);
  t.is(await rig.trouble(), undefined);
});

test("Mesos 14.3: /state reports the master's log file only if there is one", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  t.false("external_log_file" in (await json(rig, "/state")));
  const { values } = compile(masterOptions, { flags: { logFile: "/var/log/mesarch.log" } });
  rig.flags.push(...mesosFlags(values));
  const { external_log_file, flags } = await json(rig, "/state");
  t.deepEqual([external_log_file, flags.external_log_file], ["/var/log/mesarch.log", "/var/log/mesarch.log"]);
});

test("Mesos 14.4: /state and /state-summary report the configured cluster name", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  t.false("cluster" in (await json(rig, "/state")));
  rig.flags.push(...mesosFlags(compile(masterOptions, { flags: { cluster: "west" } }).values));
  for (const path of ["/state", "/state-summary"]) t.is((await json(rig, path)).cluster, "west", path);
});

test("R6: jsonp wraps the response in the named callback, and rejects anything but a function name", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  const { text, type } = await get(rig, "/tasks?jsonp=angular.callbacks._0");
  t.deepEqual([text, type], ['angular.callbacks._0({"tasks":[]});', "text/javascript"]);
  t.is((await get(rig, "/state?jsonp=alert(1)//")).status, 400);
});

test("Mesos 14.1: /teardown and /weights work, and invalid operations are rejected with a message", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  await pair(rig, "web");
  const post = (path: string, body: string, method = "POST") => get(rig, path, { method, body });
  t.is((await post("/weights", '[{"role":"ads","weight":2.5}]', "PUT")).status, 200);
  t.deepEqual(await json(rig, "/weights"), [{ role: "ads", weight: 2.5 }]);
  t.is((await post("/weights", '[{"role":"ads","weight":-1}]', "PUT")).status, 400);
  t.is((await post("/weights", "[", "PUT")).status, 400);
  t.is((await post("/teardown", "")).status, 400);
  t.is((await post("/teardown", "frameworkId=other")).status, 400);
  t.is((await post("/master/teardown", "frameworkId=web")).status, 200);
  const { frameworks, completed_frameworks } = await json(rig, "/frameworks");
  t.deepEqual([frameworks, completed_frameworks[0].id], [[], "web"]);
  t.deepEqual(await post("/reserve", "slaveId=1&resources=[]"), {
    status: 400,
    type: "text/plain; charset=utf-8",
    text: "'reserve.resources' must not be empty or zero",
  });
  t.is((await post("/quota", "{}")).status, 400);
  t.is((await get(rig, "/teardown")).status, 405);
});

/** What the leader authorizes for a launch, and the grant that it sends to the agent (6.10). */
import test from "ava";
import { readAcls } from "../../../../src/core/authorization/read-acls.ts";
import { readTaskPrivileges } from "../../../../src/core/authorization/task-privileges.ts";
import { CommandInfo, ContainerInfo, Offer_Operation_Type, TaskStatus_Reason as Reason } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { scalar, task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

const command = (user) => CommandInfo.fromPartial({ value: "true", user });
const docker = (info, more) => ContainerInfo.fromPartial({ type: 1, docker: { image: "app", ...info }, ...more });
const mounting = (hostPath, mode) => docker({}, { volumes: [{ hostPath, containerPath: "/data", mode }] });
const PRIVILEGED = docker({ privileged: true });
const NOTHING = { privileges: [], capabilities: [], hostPaths: [] };

function start({ policy = {}, caller = { kind: "framework", principal: "ads" } } = {}) {
  const s = new Scenario({ settings: { policy } });
  const agent = s.agent({ resources: "cpus:8;mem:4096;disk:1000" });
  const framework = s.subscribe({ user: "nobody", principal: caller.principal }, { principal: caller.principal, caller });
  /** Returns the launches that the agent received, or the message of the refusal. */
  const operate = (operation) => {
    s.advance(10_000);
    const before = agent.of("launch").length;
    framework.operate([operation], [framework.offer().id.value], 0);
    const launches = agent.of("launch").slice(before);
    return launches.length > 0 ? launches : framework.update().message;
  };
  let count = 0;
  const info = (more) => task(`t${(count += 1)}`, agent.id, { cpus: 0.1, ...more });
  const launch = (more) => operate({ type: Offer_Operation_Type.LAUNCH, launch: { taskInfos: [info(more)] } });
  return { s, agent, framework, operate, info, launch };
}

test("6.10: the runs of an open cluster and of a framework that may run as root are unrestricted", (t) => {
  for (const caller of [{ principal: "" }, { kind: "framework", principal: "ads", users: ["nobody", "root"] }]) {
    const [launch] = start({ caller }).launch({ container: PRIVILEGED });
    t.true(launch.task.container.docker.privileged);
    t.is(launch.grant, undefined);
  }
});

test("6.10: a token, an ACL and --no-root-submissions each restrict a framework", (t) => {
  const { value: acls } = readAcls({ run_tasks: [{ principals: { type: "NONE" }, users: { values: ["root"] } }] });
  const open = { principal: "ads" };
  for (const options of [{}, { policy: { acls }, caller: open }, { policy: { rootSubmissions: false }, caller: open }]) {
    const { launch, framework } = start(options);
    t.deepEqual(launch({ container: docker() })[0].grant, { ...NOTHING, users: ["nobody", "ads"] });
    t.regex(launch({ container: PRIVILEGED }), /'ads' may not run a privileged container: an operator can allow it with --task-privileges/);
    t.is(framework.update().reason, Reason.REASON_TASK_UNAUTHORIZED);
    t.regex(launch({ container: docker(), command: command("root:nogroup") }), /^Not authorized/);
    t.regex(launch({ container: docker({ parameters: [{ key: "-u", value: "0" }] }) }), /^Not authorized/);
  }
});

test("6.10: the name of a principal grants no group", (t) => {
  const [launch] = start({ caller: { kind: "framework", principal: "nobody:disk" } }).launch();
  t.deepEqual(launch.grant.users, ["nobody"]);
});

test("6.10: a grant carries only the host paths that the task mounts", (t) => {
  const grants = [
    { principals: ["*"], host_paths: ["/etc/ssl:ro"] },
    { principals: ["ads"], host_paths: ["/srv//ads/"] },
    { principals: ["web"], host_paths: ["/srv/web"] },
  ];
  const { launch } = start({ policy: { taskPrivileges: readTaskPrivileges({ grants }).value } });
  t.deepEqual(launch({ container: mounting("/srv/ads/logs", 1) })[0].grant.hostPaths, [{ path: "/srv/ads", readOnly: false }]);
  t.deepEqual(launch({ container: mounting("/etc/ssl", 2) })[0].grant.hostPaths, [{ path: "/etc/ssl", readOnly: true }]);
  for (const path of ["/etc/ssl", "/srv/web", "/srv/ads2", "/srv/ads/../web"]) t.regex(launch({ container: mounting(path, 1) }), /may not mount/);
});

test("6.10: executors and the tasks of a group are authorized one by one, and each gets its own grant", (t) => {
  const { launch, operate, info } = start({ caller: { kind: "framework", principal: "ads", users: ["nobody"] } });
  const resources = [scalar("cpus", 0.1), scalar("mem", 32), scalar("disk", 10)];
  const custom = { executorId: { value: "custom" }, command: command(), resources };
  t.regex(launch({ command: undefined, executor: { ...custom, container: PRIVILEGED } }), /may not run a privileged container/);
  const users = (launches) => launches.map(({ grant }) => grant.users);
  t.deepEqual(users(launch({ command: undefined, executor: custom })), [["nobody"], ["nobody"]]);

  const pod = { executorId: { value: "pod" }, type: 1, resources };
  const group = (executor, ...tasks) => operate({ type: Offer_Operation_Type.LAUNCH_GROUP, launchGroup: { executor, taskGroup: { tasks } } });
  t.regex(group(pod, info(), info({ container: PRIVILEGED })), /may not run a privileged container/);
  const networkInfos = [{ name: "lan", ipAddresses: [{ ipAddress: "192.0.2.1" }] }];
  t.regex(group({ ...pod, container: ContainerInfo.fromPartial({ type: 2, networkInfos }) }, info()), /may not choose the IP address/);
  t.deepEqual(users(group(pod, info(), info())), [["nobody"], ["nobody"], ["nobody"]]);
});

test("6.10: a new leader delivers a launch with the grant that the old one authorized", (t) => {
  const { s, agent, launch } = start();
  const [{ grant, launchId }] = launch();
  agent.held.clear();
  s.failover();
  const before = agent.of("launch").length;
  agent.connect();
  s.settle();
  t.like(agent.of("launch")[before], { launchId, grant });
});

test("6.10: --require-memory-limit refuses a restricted task without a finite limit", (t) => {
  const policy = { requiresMemoryLimit: true };
  const unlimited = [{ resources: [scalar("cpus", 0.1)] }, { limits: { mem: { value: Infinity } } }];
  for (const more of unlimited) {
    t.regex(start({ policy }).launch(more), /requires a memory limit/);
    t.is(start().launch(more)[0].task.taskId.value, "t1");
    t.is(start({ policy, caller: { principal: "" } }).launch(more)[0].task.taskId.value, "t1");
  }
  t.is(start({ policy }).launch()[0].task.taskId.value, "t1");
});

test("6.10: a required memory limit is at most 4 GiB, or twice the request", (t) => {
  const policy = { requiresMemoryLimit: true };
  const limited = (value) => ({ limits: { mem: { value } } });
  t.regex(start({ policy }).launch(limited(4097)), /request at least 2049 MiB/);
  t.is(start({ policy }).launch(limited(4096))[0].task.taskId.value, "t1");
  t.is(start().launch(limited(4097))[0].task.taskId.value, "t1");
});

test("--task-privileges reports the location of each error", (t) => {
  const error = (entry) => readTaskPrivileges({ grants: [{ principals: ["ads"], ...entry }] }).error;
  t.regex(error({ allow: ["root"] }), /^grants\[0\]\.allow\[0\]: "root" must be one of privileged, /);
  t.regex(error({ capabilities: ["NET_ADMN"] }), /must be ALL or a Linux capability/);
  for (const path of ["srv", "/srv/../etc", "/srv:readonly"]) t.regex(error({ host_paths: [path] }), /must be an absolute path/);
  t.regex(error({ principals: null }), /principals is missing/);
});

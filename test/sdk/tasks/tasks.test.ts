import test from "ava";
import { amounts, commandTask, exitStatus, fits, isTerminal, scalarResource, taskStateName, TaskState, type HealthCheckOptions } from "../../../src/sdk/index.ts";
import { frameworkInfo } from "../../../src/sdk/scheduler/framework.ts";
import { HealthCheck, HealthCheck_Type as HealthType, Offer, TaskInfo, Value_Type } from "../../../src/wire/gen/mesos/v1/mesos.ts";

test("a task from plain options survives the wire", (t) => {
  const task = commandTask({
    id: "t1",
    name: "web server",
    command: ["./serve", "--port", "80"],
    cpus: 0.5,
    mem: 64,
    env: { LEVEL: "info" },
    uris: ["http://h/a.tgz", { value: "file:///b", executable: true }],
    labels: { team: "a" },
    killGraceMs: 1_500,
  });
  const read = TaskInfo.decode(TaskInfo.encode({ ...task, agentId: { value: "S1" } }).finish());
  t.like(read, { name: "web server", taskId: { value: "t1" } });
  t.like(read.command, { shell: false, value: "./serve", arguments: ["./serve", "--port", "80"] });
  t.like(read.command!.uris, [{ value: "http://h/a.tgz" }, { value: "file:///b", executable: true }]);
  t.deepEqual(amounts(read), { cpus: 0.5, mem: 64 });
  t.is(Number(read.killPolicy?.gracePeriod?.nanoseconds), 1_500_000_000);
});

test("a health check from plain options: a port, a path or a command, in milliseconds", (t) => {
  const check = (healthCheck: HealthCheckOptions) => commandTask({ command: "x", healthCheck }).healthCheck!;
  t.like(check({ port: 80 }), { type: HealthType.TCP, tcp: { port: 80 }, delaySeconds: undefined, consecutiveFailures: undefined });
  t.like(check({ port: 80, path: "/x", tls: true, delayMs: 500, failures: Infinity }), { type: HealthType.HTTP, http: { port: 80, path: "/x", scheme: "https" }, delaySeconds: 0.5 });
  t.like(check({ command: ["test", "-e", "x"], intervalMs: 1_000, timeoutMs: 2_000, graceMs: 3_000, failures: 1 }), {
    type: HealthType.COMMAND,
    command: { shell: false, value: "test" },
    intervalSeconds: 1,
    timeoutSeconds: 2,
    gracePeriodSeconds: 3,
    consecutiveFailures: 1,
  });
  t.is(HealthCheck.decode(HealthCheck.encode(check({ port: 80, failures: Infinity })).finish()).consecutiveFailures, 2 ** 32 - 1);
  t.throws(() => check({}), { code: "invalid", message: /port: undefined is not a number/ });
});

test("one word is a line for a shell, and ids are fit for ids", (t) => {
  const task = commandTask({ name: "a b/c", command: "echo $HOME" });
  t.like(task.command, { shell: true, value: "echo $HOME" });
  t.regex(task.taskId!.value!, /^a-b-c-[0-9a-f]{8}$/);
});

test("a task that maps a port fits once, where the port is offered", (t) => {
  const offer = (begin: bigint, end: bigint) =>
    Offer.fromPartial({ resources: [scalarResource("cpus", 1), scalarResource("mem", 100), { name: "ports", type: Value_Type.RANGES, ranges: { range: [{ begin, end }] } }] });
  const task = commandTask({ command: "x", container: { ports: ["31005:80", "31006:53/udp"] } });
  t.is(fits(offer(31000n, 31009n), task), 1);
  t.is(fits(offer(31000n, 31005n), task), 0);
  t.is(fits(Offer.fromPartial({ resources: [scalarResource("cpus", 1), scalarResource("mem", 100)] }), task), 0);
});

test("amounts add up in thousandths, and tasks are counted into offers", (t) => {
  const offer = { resources: [scalarResource("cpus", 0.1), scalarResource("cpus", 0.2), scalarResource("mem", 100)] } as Offer;
  t.deepEqual(amounts(offer), { cpus: 0.3, mem: 100 });
  t.deepEqual(amounts(offer, offer), { cpus: 0.6, mem: 200 });
  t.is(fits(offer, commandTask({ command: "x", cpus: 0.1, mem: 10 })), 3);
  t.is(fits(offer, commandTask({ command: "x", cpus: 0.1, mem: 10, gpus: 1 })), 0);
});

test("resources may have any name, also of what objects have of themselves", (t) => {
  const names = ["__proto__", "constructor", "toString", "cpus"];
  const offer = { resources: [...names, ...names].map((name) => scalarResource(name, 1.5)) } as Offer;
  t.deepEqual(Object.entries(amounts(offer)), names.map((name) => [name, 3]));
  for (const name of names) {
    t.is(fits(offer, { resources: [scalarResource(name, 1)] } as never), 3, name);
    t.is(fits({ resources: [] as object[] } as Offer, { resources: [scalarResource(name, 1)] } as never), 0, name);
  }
  const many = { resources: Array.from({ length: 200_000 }, (_, i) => scalarResource(`r${i}`, 1)) };
  t.is(fits(many as Offer, many as never), 1);
});

test("states and exit codes", (t) => {
  t.is(taskStateName(TaskState.TASK_RUNNING), "TASK_RUNNING");
  t.is(taskStateName(99), "TASK_STATE_99");
  t.true(isTerminal(TaskState.TASK_GONE));
  t.false(isTerminal(TaskState.TASK_UNREACHABLE));
  const labels = (value: string) => ({ labels: { labels: [{ key: "mesarch.exit_status", value }] } }) as never;
  t.is(exitStatus(labels("137")), 137);
  t.is(exitStatus(labels("what")), undefined);
  t.is(exitStatus({} as never), undefined);
});

test("an amount or a time that is no number is refused by name: it would be none", (t) => {
  for (const name of ["cpus", "mem", "disk", "gpus", "killGraceMs", "maxCompletionMs"]) {
    for (const value of [Number(undefined), -1, "", null]) {
      t.throws(() => commandTask({ command: "x", [name]: value }), { code: "invalid", message: new RegExp(`^${name}: `) });
    }
  }
  t.is(amounts(commandTask({ command: "x", cpus: "2" as never }))["cpus"], 2);
});

test("an empty id is none of a task, and of a framework one that is not known yet", (t) => {
  // Who fills it in later builds a task without one first.
  t.is(commandTask({ command: "x", id: "" }).taskId!.value, "");
  t.is(frameworkInfo({ name: "f", id: "f-1\n" }).id?.value, "f-1");
  t.regex(frameworkInfo({ name: "f", id: "" }).id?.value ?? "", /^[0-9a-f-]{36}$/);
});

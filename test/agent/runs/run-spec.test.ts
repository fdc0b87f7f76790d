import test from "ava";
import { limitsOf, limitsOfAll, runSpecOf, withCpuCap } from "../../../src/agent/runs/run-spec.ts";
import { TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";

function userOf(command: string | undefined, framework: string): string | undefined {
  const accepted = TaskAccepted.fromPartial({
    launchId: "1",
    framework: { user: framework, name: "f" },
    task: { name: "t1", taskId: { value: "t1" }, command: { value: "id", user: command } },
  } as object);
  return runSpecOf(accepted, "/sandbox", "a1", undefined).user;
}

test("a task runs as its command's user, or else its framework's; an empty name counts as unset", (t) => {
  t.is(userOf("alice", "bob"), "alice");
  t.is(userOf(undefined, "bob"), "bob");
  t.is(userOf("", "bob"), "bob", "otherwise the task would run as the agent's user");
  t.is(userOf(undefined, ""), undefined);
});

test("a task receives the trace context and baggage of its launch; its command's variables take precedence", (t) => {
  const environmentOf = (variables: object[]) => {
    const task = { name: "t1", taskId: { value: "t1" }, command: { value: "id", environment: { variables } } };
    const accepted = TaskAccepted.fromPartial({ launchId: "1", task, traceBaggage: { tracestate: "a=1", baggage: "b=2" } } as object);
    return runSpecOf(accepted, "/sandbox", "a1", "00-trace").environment;
  };
  t.like(environmentOf([]), { TRACEPARENT: "00-trace", TRACESTATE: "a=1", BAGGAGE: "b=2" });
  t.like(environmentOf([{ name: "BAGGAGE", value: "own" }]), { TRACESTATE: "a=1", BAGGAGE: "own" });
});

test("the limits of an executor and its tasks are summed, unless a task is unlimited", (t) => {
  const launch = (cpus: number, limit?: number, taskId?: string): TaskInfo =>
    TaskInfo.fromPartial({
      resources: [{ name: "cpus", scalar: { value: cpus } }],
      limits: limit === undefined ? {} : { cpus: { value: limit } },
      ...(taskId !== undefined && { taskId: { value: taskId } }),
    });
  const [executor, limited, free] = [launch(0.5), launch(1, 2, "a"), launch(1, undefined, "b")];
  t.deepEqual(limitsOfAll([executor, limited, limited]), { cpus: 2.5, cpuLimit: 4.5 });
  t.deepEqual(limitsOfAll([executor, limited, free]), { cpus: 2.5, cpuLimit: Infinity });
  t.deepEqual(limitsOfAll([executor]), { cpus: 0.5, cpuLimit: Infinity });
  const capped = [executor, limited, free].map((each) => withCpuCap(each, { capsCpus: true }));
  t.deepEqual(limitsOfAll(capped), { cpus: 2.5, cpuLimit: 3.5 });
});

test("a secret variable is set to the secret's value", (t) => {
  const secret = { type: 2, value: { data: Buffer.from("hunter2 ✓") } } as const;
  const task = TaskInfo.fromPartial({
    command: { value: "x", environment: { variables: [{ name: "PASSWORD", type: 2, secret }] } },
    taskId: { value: "a" },
  });
  t.is(runSpecOf(TaskAccepted.fromPartial({ task }), "/s", "a", undefined).environment["PASSWORD"], "hunter2 ✓");
});

test("a task's requested memory is protected, regardless of its limit", (t) => {
  const task = (limit: number): TaskInfo =>
    TaskInfo.fromPartial({ resources: [{ name: "mem", scalar: { value: 64 } }], limits: { mem: { value: limit } }, taskId: { value: "a" } });
  t.deepEqual(limitsOf(task(128)), { memoryBytes: 2 ** 27, keptMemoryBytes: 2 ** 26 });
  t.deepEqual(limitsOf(task(Infinity)), { keptMemoryBytes: 2 ** 26 });
  t.like(limitsOfAll([task(128), task(Infinity)]), { memoryBytes: Infinity, keptMemoryBytes: 2 ** 27 });
});

test("the memory limit is at least 32 MiB, for one task and for several combined", (t) => {
  const requesting = (mebibytes: number): TaskInfo => TaskInfo.fromPartial({ resources: [{ name: "mem", scalar: { value: mebibytes } }] });
  const limit = ({ memoryBytes = 0 }: { readonly memoryBytes?: number }): number => memoryBytes / 2 ** 20;
  t.deepEqual([requesting(1), requesting(33)].map(limitsOf).map(limit), [32, 33]);
  t.is(limit(limitsOfAll([requesting(10), requesting(10)])), 32);
  t.is(limit(limitsOfAll([requesting(10), requesting(30)])), 40);
  t.is(limitsOf(TaskInfo.fromPartial({})).memoryBytes, undefined);
});

test("a custom executor gets the terminal that its container requests", (t) => {
  const container = { type: 2, ttyInfo: { windowSize: { rows: 30, columns: 90 } } };
  const accepted = TaskAccepted.fromPartial({ launchId: "1", task: { executor: { command: { value: "x" }, container } } } as object);
  t.deepEqual(runSpecOf(accepted, "/sandbox", "a1", undefined).terminal, { rows: 30, columns: 90 });
});

test("6.13: a run's project is the group of its service, if that has an owner", (t) => {
  const projectOf = (instance: string, owner?: string) => {
    const labels = [{ key: "mesarch.instance", value: instance }, ...(owner === undefined ? [] : [{ key: "mesarch.owner", value: owner }])];
    const task = { name: "t1", taskId: { value: "t1" }, command: { value: "id" }, labels: { labels } };
    return runSpecOf(TaskAccepted.fromPartial({ launchId: "1", framework: { principal: "services" }, task } as object), "", "", undefined).project;
  };
  t.is(projectOf("/ads/shop/web #0", "ads"), "/ads/shop");
  t.is(projectOf("/shop/db #1 (copy)", "ads"), "/shop");
  t.is(projectOf("/web #0", "ads"), "/web");
  t.is(projectOf("/shop/web #0"), undefined);
});

import test from "ava";
import { limitsOf, limitsOfAll, runSpecOf } from "../../src/agent/run-spec.ts";
import { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { TaskAccepted } from "../../src/wire/gen/mesarch/v1/checkpoint.ts";

function userOf(command: string | undefined, framework: string): string | undefined {
  const accepted = TaskAccepted.fromPartial({
    launchId: "1",
    framework: { user: framework, name: "f" },
    task: { name: "t1", taskId: { value: "t1" }, command: { value: "id", user: command } },
  } as object);
  return runSpecOf(accepted, "/sandbox", "a1", undefined).user;
}

test("a task runs as the user of its command, else of its framework; an empty name is none", (t) => {
  t.is(userOf("alice", "bob"), "alice");
  t.is(userOf(undefined, "bob"), "bob");
  t.is(userOf("", "bob"), "bob", "else it would run as the agent");
  t.is(userOf(undefined, ""), undefined);
});

test("a task gets the trace of its launch, with what goes with it; what its command says wins", (t) => {
  const environmentOf = (variables: object[]) => {
    const task = { name: "t1", taskId: { value: "t1" }, command: { value: "id", environment: { variables } } };
    const accepted = TaskAccepted.fromPartial({ launchId: "1", task, traceBaggage: { tracestate: "a=1", baggage: "b=2" } } as object);
    return runSpecOf(accepted, "/sandbox", "a1", "00-trace").environment;
  };
  t.like(environmentOf([]), { TRACEPARENT: "00-trace", TRACESTATE: "a=1", BAGGAGE: "b=2" });
  t.like(environmentOf([{ name: "BAGGAGE", value: "own" }]), { TRACESTATE: "a=1", BAGGAGE: "own" });
});

test("an executor and its tasks have their limits together, unless one of them has none", (t) => {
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
});

test("a variable from a secret has its text", (t) => {
  const secret = { type: 2, value: { data: Buffer.from("hunter2 ✓") } } as const;
  const task = TaskInfo.fromPartial({
    command: { value: "x", environment: { variables: [{ name: "PASSWORD", type: 2, secret }] } },
    taskId: { value: "a" },
  });
  t.is(runSpecOf(TaskAccepted.fromPartial({ task }), "/s", "a", undefined).environment["PASSWORD"], "hunter2 ✓");
});

test("a task keeps the memory that it asked for, whatever its limit", (t) => {
  const task = (limit: number): TaskInfo =>
    TaskInfo.fromPartial({ resources: [{ name: "mem", scalar: { value: 64 } }], limits: { mem: { value: limit } }, taskId: { value: "a" } });
  t.deepEqual(limitsOf(task(128)), { memoryBytes: 2 ** 27, keptMemoryBytes: 2 ** 26 });
  t.deepEqual(limitsOf(task(Infinity)), { keptMemoryBytes: 2 ** 26 });
  t.like(limitsOfAll([task(128), task(Infinity)]), { memoryBytes: Infinity, keptMemoryBytes: 2 ** 27 });
});

test("a task may use 32 MiB, however little it asks for, and so may several together", (t) => {
  const asks = (mebibytes: number): TaskInfo => TaskInfo.fromPartial({ resources: [{ name: "mem", scalar: { value: mebibytes } }] });
  const limit = ({ memoryBytes = 0 }: { readonly memoryBytes?: number }): number => memoryBytes / 2 ** 20;
  t.deepEqual([asks(1), asks(33)].map(limitsOf).map(limit), [32, 33]);
  t.is(limit(limitsOfAll([asks(10), asks(10)])), 32);
  t.is(limit(limitsOfAll([asks(10), asks(30)])), 40);
  t.is(limitsOf(TaskInfo.fromPartial({})).memoryBytes, undefined);
});

test("a custom executor gets the terminal that its container requests", (t) => {
  const container = { type: 2, ttyInfo: { windowSize: { rows: 30, columns: 90 } } };
  const accepted = TaskAccepted.fromPartial({ launchId: "1", task: { executor: { command: { value: "x" }, container } } } as object);
  t.deepEqual(runSpecOf(accepted, "/sandbox", "a1", undefined).terminal, { rows: 30, columns: 90 });
});

/** The tracker on a real cluster, as a framework with stored state uses it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import {
  commandTask,
  connectScheduler,
  type DesiredTask,
  Offer_Operation_Type,
  type Resource,
  scalarResource,
  type TaskChange,
  TaskState,
  TaskStatus_Arrival,
  TaskTracker,
  type TrackedTask,
  TrackerDriver,
  Volume_Mode,
} from "../../../src/sdk/index.ts";
import { sharedCluster } from "../shared-cluster.ts";

const httpPorts = await freePorts(1);
const cluster = sharedCluster({ masters: 1, agents: 2, etcd: { members: 1 }, httpPorts });
const small = [scalarResource("cpus", 0.1), scalarResource("mem", 32)];

test.serial("a new instance adopts stored tasks, kills the others, and does not repeat a launch whose outcome is unknown", async (t) => {
  const options = { masters: cluster().addresses, framework: { name: "stored", id: "stored" } };
  const stored = new Map<string, TrackedTask>();
  const task = (key: string): DesiredTask => ({ key, resources: small, build: () => commandTask({ id: key, command: "sleep 600" }) });

  await using first = await connectScheduler(options);
  const old = new TaskTracker();
  const persist = async (changes: readonly TaskChange[]): Promise<void> => {
    for (const change of changes) if (change.type !== "orphan") stored.set(change.task.key, change.task);
    if (stored.has("unsent")) throw new Error("crashed after the write");
  };
  const driver = new TrackerDriver(first, old, { persist });
  for (const key of ["kept", "unwanted"]) old.add(task(key));
  await driver.run({ until: () => [...old.tasks()].every(({ hasStarted }) => hasStarted) });
  old.add(task("unsent"));
  await t.throwsAsync(driver.run(), { message: "crashed after the write" });

  await using second = await connectScheduler(options);
  const tracker = new TaskTracker({ orphans: "kill" });
  for (const key of ["kept", "unsent"]) tracker.adopt(task(key), { ...stored.get(key), origin: undefined });
  const seen = new Set<string>();
  await new TrackerDriver(second, tracker, {
    onChange: (change) => seen.add(change.type === "orphan" ? "orphan" : `${change.task.key} ${"outcome" in change ? change.outcome : change.type}`),
    onEvent: (event) => event.type === "update" && event.status.state === TaskState.TASK_KILLED && seen.add(`${event.status.taskId.value} killed`),
  }).run({ until: () => seen.size === 4 });
  t.deepEqual([...seen].toSorted(), ["kept updated", "orphan", "unsent unknown", "unwanted killed"]);
  await second.teardown();
});

for (const transport of ["grpc", "http"]) {
  test.serial(`10.10 a launch that was stored but never sent runs after the takeover, over ${transport}`, async (t) => {
    const masters = transport === "grpc" ? cluster().addresses : `http://127.0.0.1:${httpPorts[0]}`;
    const options = { masters, framework: { name: "unsent", id: `unsent-${transport}` } };
    const task: DesiredTask = { key: "t", resources: small, build: () => commandTask({ command: "true" }) };
    await using first = await connectScheduler(options);
    const old = new TaskTracker();
    old.add(task);
    await t.throwsAsync(new TrackerDriver(first, old, { persist: () => Promise.reject(new Error("crashed")) }).run(), { message: "crashed" });

    await using second = await connectScheduler(options);
    const tracker = new TaskTracker();
    tracker.adopt(task, old.get("t"));
    const changes: TaskChange[] = [];
    await new TrackerDriver(second, tracker, { onChange: (change) => changes.push(change) }).run({ until: () => tracker.size === 0 });
    t.like(changes[0], { type: "relaunching", status: { arrival: TaskStatus_Arrival.ARRIVAL_NEVER } });
    t.like(changes.at(-1), { type: "ended", outcome: "finished" });
    await second.teardown();
  });
}

test.serial("a task creates a volume with its launch, and a later task returns to the data", async (t) => {
  await using session = await connectScheduler({ masters: cluster().addresses, framework: { name: "db", roles: ["db"] } });
  const reserved: Resource = { ...scalarResource("disk", 16), role: "db", reservation: { labels: { labels: [{ key: "for", value: "data" }] } } };
  const volume: Resource = { ...reserved, disk: { persistence: { id: "data" }, volume: { containerPath: "data", mode: Volume_Mode.RW } } };
  const operations = [
    { type: Offer_Operation_Type.RESERVE, reserve: { resources: [reserved] } },
    { type: Offer_Operation_Type.CREATE, create: { volumes: [volume] } },
  ];
  const tracker = new TaskTracker({ retainEnded: true });
  const driver = new TrackerDriver(session, tracker);
  const finish = async (task: DesiredTask): Promise<TrackedTask> => {
    tracker.add(task);
    await driver.run({ until: () => tracker.get(task.key).phase === "ended" });
    const ended = tracker.get(task.key);
    t.is(ended.status.state, TaskState.TASK_FINISHED, ended.status.message);
    tracker.remove(task.key);
    return ended;
  };

  const { agentId } = await finish({
    key: "write",
    resources: [...small, { ...scalarResource("disk", 16), role: "*" }],
    relaunch: "never",
    build: () => ({ operations, task: { ...commandTask({ command: "echo kept > data/file" }), resources: [...small, volume] } }),
  });
  const copy = join(cluster().directory, "copy");
  await finish({ key: "read", agentId, resources: [...small, volume], build: () => commandTask({ command: `cat data/file > ${copy}` }) });
  t.is(readFileSync(copy, "utf8"), "kept\n");
  await session.teardown();
});

/** Tests the master's metrics as Mesos exporters read them. */
import test from "ava";
import { AllocationTimes } from "../../../src/master/reporting/allocation-times.ts";
import { mesosMetrics } from "../../../src/master/reporting/mesos-metrics.ts";
import { TaskState, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { task } from "../../core/master/kit/framework-double.ts";
import { Scenario } from "../../core/master/kit/scenario.ts";

const sources = { host: { cpus: 2, load: [0, 0, 0], memoryBytes: 1, freeMemoryBytes: 1, uptimeSeconds: 1 }, waiting: 0, subscribers: 0 } as const;

/** If one metric of a group is missing, `mesos_exporter` omits the whole group and logs an error on every scrape. */
const metricGroups = [
  ["slave_registrations", "slave_reregistrations"],
  ["slave_shutdowns_scheduled", "slave_shutdowns_canceled", "slave_shutdowns_completed", "slave_removals"],
  ["slaves_active", "slaves_inactive", "slaves_disconnected"],
  ["frameworks_active", "frameworks_inactive", "frameworks_disconnected"],
  ["tasks_error", "tasks_failed", "tasks_finished", "tasks_killed", "tasks_lost"],
  ["tasks_running", "tasks_staging", "tasks_starting"],
  ["event_queue_dispatches", "event_queue_http_requests", "event_queue_messages"],
  ["framework_to_executor_messages", "executor_to_framework_messages", "status_update_acknowledgements", "status_updates"].flatMap((name) => [
    `valid_${name}`,
    `invalid_${name}`,
  ]),
];

const statistics = ["", "/count", "/min", "/max", "/p50", "/p90", "/p95", "/p99", "/p999", "/p9999"];
const allocatorMetrics = [
  ...["run_ms", "run_latency_ms"].flatMap((name) => statistics.map((each) => `allocator/mesos/allocation_${name}${each}`)),
  ...["cpus", "mem", "disk"].flatMap((name) => ["total", "offered_or_allocated"].map((each) => `allocator/mesos/resources/${name}/${each}`)),
  ...["allocation_runs", "event_queue_dispatches"].map((name) => `allocator/mesos/${name}`),
  "allocator/event_queue_dispatches",
];

test("all metrics that exporters read as a group are present, also on a standby", (t) => {
  const s = new Scenario();
  for (const state of [undefined, s.state]) {
    const metrics = mesosMetrics({ state, ...sources });
    const wanted = [...metricGroups.flat().map((name) => `master/${name}`), ...allocatorMetrics];
    t.deepEqual(
      wanted.filter((name) => !metrics.has(name)),
      [],
    );
  }
});

test("a message counts as valid only if its recipient is known", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe();
  framework.accept([task("t1", agent.id)]);
  agent.update("t1", TaskState.TASK_RUNNING);
  framework.acknowledge();
  const sendMessage = (agentId: string): void => {
    framework.call({ type: Call_Type.MESSAGE, message: { agentId: { value: agentId }, executorId: { value: "e" }, data: new Uint8Array() } });
  };
  for (const id of [agent.id, "nobody", "nobody"]) sendMessage(id);
  const metrics = mesosMetrics({ state: s.state, ...sources });
  const counts = ["status_updates", "status_update_acknowledgements", "framework_to_executor_messages"].map((name) => [
    metrics.get(`master/valid_${name}`),
    metrics.get(`master/invalid_${name}`),
  ]);
  t.deepEqual(counts, [
    [1, 0],
    [1, 0],
    [1, 2],
  ]);
});

test("offered_or_allocated is the sum of used and offered resources", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const cpuMetrics = (): unknown[] => {
    const metrics = mesosMetrics({ state: s.state, ...sources });
    return [metrics.get("allocator/mesos/resources/cpus/total"), metrics.get("allocator/mesos/resources/cpus/offered_or_allocated")];
  };
  const [total, none] = cpuMetrics();
  t.is(none, 0);
  const framework = s.subscribe();
  t.deepEqual(cpuMetrics(), [total, total]);
  framework.accept([task("t1", agent.id)]);
  const used = mesosMetrics({ state: s.state, ...sources }).get("master/cpus_used");
  t.true(used! > 0);
  t.deepEqual(cpuMetrics(), [total, used], "the remaining resources are temporarily filtered");
});

test("allocation statistics cover the last thousand runs", (t) => {
  const times = new AllocationTimes();
  times.add(5_000, 0);
  for (let duration = 1; duration <= 1_000; duration++) times.add(duration, 2);
  const metrics = new Map(times);
  const values = ["", "/count", "/min", "/max", "/p50", "/p99", "/p9999"].map((each) => metrics.get(`allocator/mesos/allocation_run_ms${each}`));
  t.deepEqual(values, [1_000, 1_000, 1, 1_000, 500, 990, 1_000]);
  t.deepEqual([metrics.get("allocator/mesos/allocation_runs"), metrics.get("allocator/mesos/allocation_run_latency_ms")], [1_001, 2]);
});

test("calls and messages of agents are counted under Mesos' names", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe();
  framework.accept([task("t1", agent.id)]);
  agent.update("t1", TaskState.TASK_RUNNING);
  framework.acknowledge();
  framework.call({ type: Call_Type.DECLINE, decline: { offerIds: [] } });
  framework.call({ type: Call_Type.SUPPRESS });
  for (let i = 0; i < 2; i++) framework.call({ type: Call_Type.REVIVE });
  framework.call({ type: Call_Type.RECONCILE, reconcile: { tasks: [] } });
  framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "t1" } } });
  framework.call({ type: Call_Type.TEARDOWN });
  const expected = {
    register_slave: 1,
    launch_tasks: 1,
    status_update: 1,
    status_update_acknowledgement: 1,
    decline_offers: 1,
    suppress_offers: 1,
    revive_offers: 2,
    reconcile_tasks: 1,
    kill_task: 1,
    unregister_framework: 1,
    resource_request: 0,
  };
  const metrics = mesosMetrics({ state: s.state, ...sources });
  t.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, metrics.get(`master/messages_${name}`)])), expected);
  t.is(s.state.tallies.frameworks.size, 0, "the counters of a removed framework are deleted");
});

test("tasks that end are counted once by state, source and reason, also when ACCEPT rejects them", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe();
  framework.accept([task("t1", agent.id), task("invalid/id", agent.id)]);
  agent.update("t1", TaskState.TASK_FAILED, { source: Source.SOURCE_AGENT, reason: Reason.REASON_CONTAINER_LIMITATION_MEMORY });
  framework.call({ type: Call_Type.RECONCILE, reconcile: { tasks: [{ taskId: { value: "t1" } }] } });
  t.like(Object.fromEntries(mesosMetrics({ state: s.state, ...sources })), {
    "master/tasks_error": 1,
    "master/tasks_failed": 1,
    "master/task_error/source_master/reason_task_invalid": 1,
    "master/task_failed/source_slave/reason_container_limitation_memory": 1,
  });
});

test("an agent that never contacts a new leader counts as a removal during recovery", (t) => {
  const s = new Scenario();
  s.agent();
  s.failover();
  s.advance(2 * s.settings.agentPingTimeoutMs);
  t.like(Object.fromEntries(mesosMetrics({ state: s.state, ...sources })), { "master/recovery_slave_removals": 1, "master/slave_removals": 1 });
});

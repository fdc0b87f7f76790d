/** After a restore of etcd, the volumes of instances that have ended, or that cannot be looked up. */
import test from "ava";
import { previewOf } from "../../../../../src/cli/services/accept-restore.ts";
import { remove, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { acceptRestore } from "../../../../../src/frameworks/services/machine/tasks/restores.ts";
import { describeLeftovers, restoreView } from "../../../../../src/frameworks/services/features/routes/machine/leftovers.ts";
import { accept, restore as restoreService, wipe } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { taskView } from "../../../../../src/core/views/records.ts";
import { SimulatedCluster } from "../../driver.ts";

const SECOND = 1_000;
const DATABASE = { container: { volumes: [{ containerPath: "data", persistent: { size: 16 } }] } };

class RestoredCluster extends SimulatedCluster {
  failsLookups = false;

  /** Like the masters, it also finds the tasks in their history. */
  override findTask(taskId: string) {
    if (this.failsLookups) return "failed";
    const { tables } = this.scenario;
    const past = tables.history.ofLaunch(this.tasks.get(taskId)!.launchId)?.task;
    return past === undefined ? super.findTask(taskId) : taskView(tables, past, true);
  }

  /** Returns the state of the first instance. */
  outcome(): "none" | "held" | "ready" | "starting" {
    const [instance] = this.instances();
    return instance === undefined ? "none" : instance.isReady ? "ready" : instance.hold === "ready" ? "held" : "starting";
  }

  orphanKeys(): string[] {
    return [...this.store.keys()].filter((key) => key.startsWith("orphan/"));
  }
}

/** The service starts after the backup. Its instance ends before the restore if `endsFirst` is set, without an acknowledgement. */
function restored(fields: object = DATABASE, endsFirst: boolean = false, failsLookups: boolean = false): RestoredCluster {
  const cluster = new RestoredCluster(2);
  const restore = cluster.backUp();
  cluster.apply(fields);
  cluster.run(5 * SECOND);
  if (endsFirst) cluster.report(cluster.liveTasks()[0], { state: TaskState.TASK_GONE });
  cluster.failsLookups = failsLookups;
  restore();
  return cluster;
}

for (const endsFirst of [false, true]) {
  test(`I65: the replacement of an instance that ended ${endsFirst ? "before" : "after"} the restore is held until it is accepted`, (t) => {
    const cluster = restored(DATABASE, endsFirst);
    cluster.run(12 * SECOND);
    if (!endsFirst) cluster.crash(cluster.liveTasks()[0]);
    cluster.run(SECOND);
    cluster.takeOver();
    t.regex(cluster.apply(DATABASE).warnings.join(), /\/web gets empty volumes/);
    cluster.run(5 * SECOND);
    t.deepEqual([cluster.outcome(), cluster.orphanKeys()], ["held", []]);
    cluster.command((state) => accept(state, "/web", 0, {}));
    cluster.takeOver();
    cluster.run(5 * SECOND);
    t.is(cluster.outcome(), "ready");
  });
}

for (const hasEnded of [false, true]) {
  test(`I65: an unfinished removal in the backup spares the ${hasEnded ? "volume" : "instance"} of a later service with the same id`, (t) => {
    const cluster = new RestoredCluster(2);
    cluster.apply(DATABASE);
    cluster.run(5 * SECOND);
    const [{ agent }] = cluster.liveTasks();
    cluster.command((state) => remove(state, "/web", {}));
    const restore = cluster.backUp();
    cluster.run(30 * SECOND);
    cluster.setReachable(agent, false);
    cluster.apply(DATABASE);
    cluster.run(30 * SECOND);
    if (hasEnded) cluster.report(cluster.liveTasks()[0], { state: TaskState.TASK_GONE });
    restore();
    cluster.run(120 * SECOND);
    cluster.setReachable(agent, true);
    cluster.run(30 * SECOND);
    t.is(cluster.liveTasks().length, hasEnded ? 0 : 1);
    cluster.apply(DATABASE);
    cluster.run(5 * SECOND);
    t.is(cluster.outcome(), "held");
  });
}

/** The backup has the service as removed. Its owner has restored it since, and its instance has ended. */
function returnedAfterBackup(endsFirst: boolean): RestoredCluster {
  const cluster = new RestoredCluster(2);
  cluster.apply(DATABASE);
  cluster.run(5 * SECOND);
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(30 * SECOND);
  const restore = cluster.backUp();
  restoreRemoved(cluster);
  if (endsFirst) cluster.report(cluster.liveTasks()[0], { state: TaskState.TASK_GONE });
  restore();
  cluster.run(12 * SECOND);
  if (!endsFirst) cluster.crash(cluster.liveTasks()[0]);
  cluster.run(SECOND);
  cluster.takeOver();
  return cluster;
}

function restoreRemoved(cluster: RestoredCluster): void {
  cluster.command((state) => restoreService(state, "/web", [...state.volumes.removals.values()][0].record.version, {}));
  cluster.run(5 * SECOND);
}

for (const endsFirst of [false, true]) {
  test(`I65: an empty volume is held if an instance that ended ${endsFirst ? "before" : "after"} the restore had returned to a kept one`, (t) => {
    const cluster = returnedAfterBackup(endsFirst);
    t.regex(cluster.apply(DATABASE).warnings.join(), /\/web gets empty volumes/);
    cluster.run(5 * SECOND);
    t.is(cluster.outcome(), "held");
  });
}

test("a service that returns to its kept volume again after the restore is not held", (t) => {
  const cluster = returnedAfterBackup(false);
  restoreRemoved(cluster);
  t.deepEqual([cluster.outcome(), cluster.orphanKeys()], ["ready", []]);
});

test("a repeated end of an instance from before its service's removal holds nothing", (t) => {
  const cluster = new RestoredCluster(1);
  cluster.apply(DATABASE);
  cluster.run(5 * SECOND);
  const [task] = cluster.liveTasks();
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(30 * SECOND);
  cluster.backUp()();
  cluster.run(12 * SECOND);
  cluster.connection.inbox.push({ type: "update", status: { ...task.status, taskId: { value: task.id }, agentId: { value: task.agent.id } } });
  cluster.run(SECOND);
  cluster.apply(DATABASE);
  cluster.run(10 * SECOND);
  t.is(cluster.outcome(), "ready");
});

test("an instance that the backup's removal spares is listed as a leftover, and the acceptance stops it", (t) => {
  const cluster = new RestoredCluster(2);
  cluster.apply(DATABASE);
  cluster.run(5 * SECOND);
  const [{ agent }] = cluster.liveTasks();
  cluster.command((state) => remove(state, "/web", {}));
  const restore = cluster.backUp();
  cluster.run(30 * SECOND);
  cluster.setReachable(agent, false);
  cluster.apply(DATABASE);
  cluster.run(30 * SECOND);
  restore();
  cluster.run(12 * SECOND);
  t.is(cluster.liveTasks().length, 1);
  t.regex(describeLeftovers(cluster.command(restoreView)), /\/web/);
  cluster.command(acceptRestore);
  cluster.run(30 * SECOND);
  t.is(cluster.liveTasks().length, 0);
});

test("an orphan that was unknown to the masters is an orphan again when it is reported as running", (t) => {
  const cluster = restored();
  cluster.run(12 * SECOND);
  const taskId = { value: cluster.liveTasks()[0].id };
  cluster.connection.inbox.push({ type: "update", status: { taskId, state: TaskState.TASK_UNKNOWN } });
  cluster.run(SECOND);
  const counts = () => cluster.command(({ orphans }) => [orphans.byTaskId.size, orphans.ended.size]);
  t.deepEqual(counts(), [0, 1]);
  cluster.takeOver();
  cluster.report(cluster.liveTasks()[0], {});
  cluster.run(SECOND);
  t.deepEqual(counts(), [1, 0]);
});

test("an ended instance without volumes leaves no record", (t) => {
  const cluster = restored({}, true);
  cluster.run(12 * SECOND);
  t.deepEqual(cluster.orphanKeys(), []);
});

test("the volume of an ended instance holds no service of another owner, but its own also after the restore is accepted", (t) => {
  const [other, accepted] = [restored(DATABASE, true), restored(DATABASE, true)];
  for (const cluster of [other, accepted]) cluster.run(12 * SECOND);
  other.apply(DATABASE, { owner: { principal: "bob" } });
  accepted.command(acceptRestore);
  accepted.apply(DATABASE);
  for (const cluster of [other, accepted]) cluster.run(5 * SECOND);
  t.deepEqual([other.outcome(), accepted.outcome(), accepted.orphanKeys()], ["ready", "held", []]);
});

test("a repeated end of a wiped instance from before the restore holds nothing", (t) => {
  const cluster = new RestoredCluster(1);
  cluster.apply(DATABASE);
  cluster.run(5 * SECOND);
  cluster.backUp()();
  cluster.run(12 * SECOND);
  const [task] = cluster.liveTasks();
  cluster.command((state) => wipe(state, "/web", cluster.machine.queries.volumes("/web")[0].persistenceId));
  cluster.command((state) => scale(state, "/web", 0, { force: true }));
  cluster.run(4 * SECOND);
  t.is(task.status.state, TaskState.TASK_KILLED);
  cluster.connection.inbox.push({ type: "update", status: { ...task.status, taskId: { value: task.id }, agentId: { value: task.agent.id } } });
  cluster.run(SECOND);
  cluster.command((state) => scale(state, "/web", 1, { force: true }));
  cluster.run(10 * SECOND);
  t.is(cluster.outcome(), "ready");
});

test("I65: a service creates no volume while its earlier instance cannot be looked up", (t) => {
  const cluster = restored();
  cluster.failsLookups = true;
  cluster.run(12 * SECOND);
  cluster.apply(DATABASE);
  cluster.run(10 * SECOND);
  t.is(cluster.outcome(), "none");
  cluster.failsLookups = false;
  cluster.run(10 * SECOND);
  t.is(cluster.outcome(), "held");
});

test("I65: a volume that is created before the agents have reported is held after a lookup that fails at first", (t) => {
  const cluster = new RestoredCluster(2);
  cluster.apply({ ...DATABASE, instances: 0 });
  cluster.run(SECOND);
  const restore = cluster.backUp();
  cluster.command((state) => scale(state, "/web", 1, {}));
  cluster.run(5 * SECOND);
  const [{ agent }] = cluster.liveTasks();
  agent.isReachable = false;
  restore();
  cluster.failsLookups = true;
  cluster.command((state) => scale(state, "/web", 1, {}));
  cluster.run(3 * SECOND);
  t.is(cluster.liveTasks().length, 2);
  cluster.setReachable(agent, true);
  cluster.run(15 * SECOND);
  t.false(cluster.machine.isReconciled);
  cluster.failsLookups = false;
  cluster.run(6 * SECOND);
  t.deepEqual([cluster.machine.isReconciled, cluster.outcome()], [true, "held"]);
});

test("I65: a failed lookup of an ended instance is repeated, and the replacement is held", (t) => {
  const cluster = restored(DATABASE, true, true);
  cluster.run(12 * SECOND);
  cluster.failsLookups = false;
  cluster.apply(DATABASE);
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.outcome(), cluster.service().notices.map(({ code }) => code)], ["held", ["volume_lost"]]);
});

test("an ended instance that the masters have forgotten delays no launch, and its volume holds the index", (t) => {
  const cluster = restored(DATABASE, true, true);
  cluster.run(12 * SECOND);
  cluster.apply(DATABASE);
  cluster.findTask = () => "not_found";
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.outcome(), cluster.orphanKeys()], ["held", []]);
});

test("accepting the restore ends the lookups of an ended instance", (t) => {
  const cluster = restored(DATABASE, true, true);
  cluster.run(12 * SECOND);
  cluster.command(acceptRestore);
  const lookups = [];
  cluster.findTask = (taskId) => (lookups.push(taskId), "failed");
  cluster.run(10 * SECOND);
  t.deepEqual(lookups, []);
});

test("the health and the preview of accept-restore name a service whose ended instance has left a volume", (t) => {
  const cluster = restored(DATABASE, true);
  cluster.run(12 * SECOND);
  const view = cluster.command(restoreView);
  t.deepEqual(view.endedServices, { ids: ["/web"], count: 1 });
  t.regex(describeLeftovers(view), /ended instances .* \/web$/);
  t.regex(previewOf(view).join("\n"), /^\/web may serve clients from empty volumes[^\n]*$/);
  t.regex(previewOf({ ...view, endedServices: { ids: ["/web"], count: 3 } })[1], /^2 more services may/);
  cluster.command(acceptRestore);
  t.is(describeLeftovers(cluster.command(restoreView)), undefined);
  t.regex(previewOf(cluster.command(restoreView)).join(), /no instance waits for this decision/);
});

for (const hasEnded of [false, true]) {
  test(`a service that waits for the lookup of ${hasEnded ? "an ended" : "a running"} instance has a notice, whose command ends the wait`, (t) => {
    const cluster = restored(DATABASE, hasEnded, true);
    const [taskId] = cluster.tasks.keys();
    cluster.run(12 * SECOND);
    cluster.apply(DATABASE);
    cluster.run(10 * SECOND);
    const { notices } = cluster.service();
    t.like(notices, [{ code: "orphan_lookup", indexes: [0] }]);
    t.regex(notices[0].message, new RegExp(`earlier instance ${taskId}, .* run mesarch snapshot accept$`));
    t.true(cluster.service().health.reason.includes(notices[0].message));
    cluster.command(acceptRestore);
    cluster.run(10 * SECOND);
    t.deepEqual([cluster.outcome(), cluster.service().notices.map(({ code }) => code)], ["held", ["volume_lost"]]);
  });
}

test("a rollout that reaches its deadline during a lookup names the lookup as the cause", (t) => {
  const cluster = restored(DATABASE, true, true);
  cluster.run(12 * SECOND);
  cluster.apply({ ...DATABASE, progressDeadlineSeconds: 20 });
  cluster.run(30 * SECOND);
  t.regex(JSON.stringify(cluster.machine.queries.events("/web")), /no volume is created until the masters describe/);
});

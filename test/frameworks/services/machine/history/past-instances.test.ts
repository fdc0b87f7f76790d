/** The list of a service's ended instances, by which their output is found. */
import test from "ava";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { MAX_PAST_INSTANCES } from "../../../../../src/frameworks/services/machine/history/past-instances.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const pastOf = (cluster, since = 0) => cluster.machine.queries.pastInstances("/web", since);
const taskIds = (instances) => instances.map(({ taskId }) => taskId);

test("instances that a crash, a release or scaling ended are listed, also after a takeover", (t) => {
  const cluster = new SilentCluster(3);
  cluster.apply({ instances: 1 });
  const ended = [];
  let lastChangeAt;
  for (const change of [
    () => cluster.crash(cluster.liveTasks()[0]),
    () => cluster.apply({ instances: 1, env: { A: "b" } }),
    () => cluster.apply({ instances: 0, env: { A: "b" } }),
  ]) {
    cluster.run(60_000);
    ended.push(...cluster.instances().map(({ taskId, index, agentId, host }) => ({ taskId, index, agentId, host })));
    lastChangeAt = cluster.now;
    change();
  }
  cluster.run(60_000);
  cluster.takeOver();
  t.like(pastOf(cluster), { instances: ended, incompleteUntil: undefined });
  t.deepEqual(taskIds(pastOf(cluster).instances), taskIds(ended));
  t.deepEqual(taskIds(pastOf(cluster, lastChangeAt).instances), taskIds(ended.slice(2)));
});

test("a service that keeps crashing displaces only its own past instances, and its list reports that", (t) => {
  const cluster = new SilentCluster(3);
  cluster.apply({ id: "/quiet", instances: 1 });
  cluster.apply({ instances: 10 });
  cluster.run(40_000);
  cluster.crash(cluster.liveTasks("/quiet")[0]);
  for (let crashes = 0; crashes <= MAX_PAST_INSTANCES; crashes += 10) {
    for (const task of cluster.liveTasks("/web")) cluster.crash(task);
    cluster.run(40_000);
  }
  const { instances, incompleteUntil } = pastOf(cluster);
  t.is(instances.length, MAX_PAST_INSTANCES);
  t.true(incompleteUntil < instances[0].endedAt);
  t.is(cluster.machine.queries.pastInstances("/quiet", 0).instances.length, 1);
});

test("a long list is stored in small records, which a takeover reads in order and a removal deletes", (t) => {
  const cluster = new SilentCluster(3);
  const records = (prefix) => [...cluster.store].filter(([key]) => key.startsWith(prefix));
  cluster.apply({ instances: 7 });
  for (let crashes = 0; crashes <= 1.5 * MAX_PAST_INSTANCES; crashes += 7) {
    cluster.run(40_000);
    for (const task of cluster.liveTasks()) cluster.crash(task);
  }
  cluster.run(40_000);
  const before = pastOf(cluster);
  t.true(before.instances.length > MAX_PAST_INSTANCES - 10);
  t.true(JSON.parse(new TextDecoder().decode(cluster.store.get("history/web"))).past.instances.length < 12);
  cluster.takeOver();
  t.like(pastOf(cluster), { incompleteUntil: before.incompleteUntil });
  t.deepEqual(taskIds(pastOf(cluster).instances), taskIds(before.instances));
  cluster.run(5_000);
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(60_000);
  t.deepEqual([...records("past/"), ...records("history/")], []);
});

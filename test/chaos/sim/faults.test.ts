/** The effects of faults on a simulated cluster. */
import test from "ava";
import { SimCluster } from "../../../chaos/sim/cluster.ts";
import { strikes } from "../../../chaos/sim/faults.ts";
import { drawPlan } from "../../../chaos/sim/plan.ts";
import { JournalRecord } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { HeadRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const FAULT = { at: 0, name: "mistakeBackup", target: 0, forMs: 2_000 } as const;

/** Builds a cluster with a backup at batch 2. `actedOn` is the batch that each agent has acted on, if any. */
function clusterWith(actedOn: readonly (number | undefined)[]): SimCluster {
  const cluster = new SimCluster({ ...drawPlan(1), agents: actedOn.length });
  const epoch = { generation: 1, revision: 3 };
  cluster.server.keepBackups();
  const launchId = "1".repeat(32);
  const info = { name: "t", taskId: { value: "t" }, agentId: { value: "S1" }, resources: [] };
  const task = TaskRecord.fromPartial({ launchId, agentId: "S1", info, state: TaskState.TASK_STAGING, latestState: TaskState.TASK_STAGING });
  const head = HeadRecord.encode(HeadRecord.fromPartial({ epoch, n: 2 })).finish();
  cluster.server.batches.set(head, { atoms: [] });
  cluster.server.apply([
    { key: "head", value: head },
    { key: `t/${launchId}`, value: TaskRecord.encode(task).finish() },
  ]);
  for (const [i, n] of actedOn.entries()) {
    const mark = n === undefined ? undefined : { epoch, reign: "r", n, seal: new Uint8Array() };
    const record = { $case: "forgotten", value: { launchId: "0" } } as const;
    // Not every record has a mark.
    cluster.agents[i]!.disk.journal = [{ record, actedOn: mark }, { record }].map((each) => JournalRecord.encode(each).finish());
  }
  return cluster;
}

test("9.6 an old copy of the store is reachable only by agents that have acted on a newer batch", (t) => {
  const cluster = clusterWith([3, 2, undefined]);
  const reaching = (): string[] => cluster.agents.map(({ name }) => name).filter((name) => cluster.network.passes(name, "m1"));
  const struck = strikes.mistakeBackup(cluster, FAULT);
  t.deepEqual(reaching(), ["a1"]);
  struck!.undo();
  t.deepEqual(reaching(), ["a1", "a2", "a3"]);
  for (const master of cluster.masters) master.kill();
});

test("9.6 an old copy of the store is not installed if no agent could detect it", (t) => {
  const cluster = clusterWith([2, undefined]);
  t.truthy(cluster.server.oldCopy(FAULT.target));
  t.is(strikes.mistakeBackup(cluster, FAULT), undefined);
  t.false(cluster.server.mistaken);
});

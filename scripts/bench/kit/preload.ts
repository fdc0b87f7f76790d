/** Writes a full cluster into an empty etcd. That takes a fraction of the time of registering the agents and launching their tasks. */
import type { Change } from "../../../src/core/registry/change.ts";
import { STATE_ROWS_FORMAT } from "../../../src/core/registry/formats.ts";
import { connectForRestore } from "../../../src/master/etcd/restore.ts";
import { encodeChange } from "../../../src/master/registry-codec.ts";
import { assert } from "../../../src/util/base/assert.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { AgentRecord, FrameworkRecord, MetaRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { BOOT_ID, CLUSTER_ID, hostOf, LONG_ROLE, parseResources, type PreloadedAgent, preloadedAgent } from "../processes/preloaded.ts";
import { AGENT_RESOURCES, type LongTask } from "./scale-load.ts";

/** The default limit of etcd. */
const ROWS_PER_TRANSACTION = 128;
const WRITERS = 8;

const META = MetaRecord.fromPartial({ clusterId: CLUSTER_ID, generation: 1, format: STATE_ROWS_FORMAT });
const AGENT = AgentRecord.fromPartial({ term: 1, generation: 1, bootId: BOOT_ID, standing: { $case: "in", value: true } });
const { TASK_RUNNING } = TaskState;
const TASK = TaskRecord.fromPartial({ agentTerm: 1, generation: 1, state: TASK_RUNNING, latestState: TASK_RUNNING, seq: 1, role: LONG_ROLE });

type Row = [key: string, value: Uint8Array];

/** Returns the tasks in the order of their agents. */
export async function preload(endpoints: readonly string[], agents: number): Promise<LongTask[]> {
  const resources = parseResources(AGENT_RESOURCES);
  const tasks: LongTask[] = [];
  const rows: Row[] = [];
  for (let number = 0; number < agents; number += 1) {
    const agent = preloadedAgent(number, resources);
    const frameworkId = agent.framework.id!.value!;
    if (tasks.at(-1)?.frameworkId !== frameworkId) rows.push(encode(frameworkRow(agent)));
    rows.push(...agentRows(agent, number).map(encode));
    tasks.push(...agent.tasks.map(({ info }) => ({ taskId: info.taskId!.value!, agentId: agent.agentId, frameworkId })));
  }
  // With keys in order, a transaction changes few pages of etcd's database.
  rows.sort(([a], [b]) => (a < b ? -1 : 1));
  await write(endpoints, rows);
  return tasks;
}

function frameworkRow({ framework: info }: PreloadedAgent): Change {
  return { table: "frameworks", id: info.id!.value!, record: FrameworkRecord.fromPartial({ info, standing: { $case: "disconnectedAt", value: 0 } }) };
}

function* agentRows({ agentId, framework, tasks, ...registration }: PreloadedAgent, number: number): Generator<Change> {
  yield { table: "agents", id: agentId, record: { ...AGENT, ...registration, address: `${hostOf(number)}:1` } };
  for (const task of tasks) {
    yield { table: "tasks", id: task.launchId, record: { ...TASK, ...task, agentId, frameworkId: framework.id!.value!, uuid: task.status.uuid! } };
  }
}

function encode(change: Change): Row {
  const { key, value } = encodeChange(change);
  return [key, value!];
}

async function write(endpoints: readonly string[], rows: readonly Row[]): Promise<void> {
  await using store = connectForRestore({ endpoints });
  const { signal } = new AbortController();
  const meta = encoded(MetaRecord, META);
  await store.replaceMeta(undefined, meta, true, signal);
  let next = 0;
  const writeBatches = async (): Promise<void> => {
    while (next < rows.length) {
      const batch = rows.slice(next, (next += ROWS_PER_TRANSACTION));
      assert(await store.putRows(meta, batch, signal), "no master has written to etcd");
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, writeBatches));
}

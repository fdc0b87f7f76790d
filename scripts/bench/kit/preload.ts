/** Writes a full cluster into an empty etcd. That takes a fraction of the time of registering the agents and launching their tasks. */
import type { TaskSeal } from "../../../src/core/interfaces/task-seal.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { NEWEST_FORMAT } from "../../../src/core/registry/formats.ts";
import { fitsStateRow, stateKey, stateOf } from "../../../src/core/registry/state-rows.ts";
import { connectForRestore } from "../../../src/master/etcd/restore.ts";
import { encodeChange } from "../../../src/master/registry-codec.ts";
import { KeyFileSeal } from "../../../src/security/key-file-seal.ts";
import { assert } from "../../../src/util/base/assert.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { AgentRecord, FrameworkRecord, MetaRecord, TaskRecord, TaskStateRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import {
  BOOT_ID,
  CLUSTER_ID,
  hostOf,
  LONG_ROLE,
  parseResources,
  portOf,
  type PreloadedAgent,
  preloadedAgent,
  TASKS_PER_AGENT,
} from "../processes/preloaded.ts";
import { AUTHORITY_KEY } from "./identities.ts";
import { AGENT_RESOURCES, type LongTask } from "./scale-load.ts";
import { healthyStatus, instanceInfo } from "./service-instances.ts";
import { OLDEST_PEER_RELEASE } from "../../../src/core/model/releases.ts";

/** The quota that `mesarch setup` configures. */
export const ETCD_QUOTA_BYTES: number = 4 * 2 ** 30;

/** The default limit of etcd. */
const ROWS_PER_TRANSACTION = 128;
const WRITERS = 8;

const META = MetaRecord.fromPartial({ clusterId: CLUSTER_ID, generation: 1, format: NEWEST_FORMAT });
const AGENT = AgentRecord.fromPartial({
  term: 1,
  generation: 1,
  version: OLDEST_PEER_RELEASE,
  bootId: BOOT_ID,
  standing: { $case: "in", value: true },
});
const { TASK_RUNNING, TASK_STAGING } = TaskState;
const TASK = TaskRecord.fromPartial({ agentTerm: 1, generation: 1, state: TASK_RUNNING, latestState: TASK_RUNNING, seq: 1, role: LONG_ROLE });

type Row = [key: string, value: Uint8Array];

/** Returns the tasks in the order of their agents. In a secured cluster they are confidential, so their definitions are encrypted. */
export async function preload(endpoints: readonly string[], agents: number, { isSecured }: { readonly isSecured: boolean }): Promise<LongTask[]> {
  const seal = isSecured ? await KeyFileSeal.of(AUTHORITY_KEY) : undefined;
  const resources = parseResources(AGENT_RESOURCES);
  const tasks: LongTask[] = [];
  const rows: Row[] = [];
  for (let number = 0; number < agents; number += 1) {
    const agent = preloadedAgent(number, resources);
    const frameworkId = agent.framework.id!.value!;
    if (tasks.at(-1)?.frameworkId !== frameworkId) rows.push(encode(frameworkRow(agent)));
    rows.push(...agentRows(agent, number, seal));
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

function* agentRows({ agentId, framework, tasks, ...registration }: PreloadedAgent, number: number, seal: TaskSeal | undefined): Generator<Row> {
  const [host, hostAddress] = [registration.info.hostname!, hostOf(number)];
  yield encode({ table: "agents", id: agentId, record: { ...AGENT, ...registration, address: `${hostAddress}:1` } });
  for (const [index, { launchId, info, status }] of tasks.entries()) {
    const serial = number * TASKS_PER_AGENT + index;
    const placement = { serial, taskId: info.taskId!.value!, host, hostAddress, port: portOf(serial) };
    const definition = instanceInfo(placement);
    const running: TaskRecord = {
      ...TASK,
      launchId,
      agentId,
      frameworkId: framework.id!.value!,
      info: { ...definition, agentId: info.agentId, resources: info.resources },
      status: healthyStatus(status, definition, placement),
      uuid: status.uuid!,
      ...(seal !== undefined && { confidential: true }),
    };
    yield* taskRows(running, seal);
  }
}

/** The rows that a leader leaves behind: the launch and a state row, or one row if the state must be encrypted too. */
function taskRows(running: TaskRecord, seal: TaskSeal | undefined): Row[] {
  const id = running.launchId;
  const launched = { ...running, state: TASK_STAGING, latestState: TASK_STAGING, seq: 0, status: undefined, uuid: new Uint8Array() };
  if (!fitsStateRow(launched, running)) return [encode({ table: "tasks", id, record: running }, seal)];
  return [encode({ table: "tasks", id, record: launched }, seal), [stateKey(id), encoded(TaskStateRecord, stateOf(running))]];
}

function encode(change: Change, seal?: TaskSeal): Row {
  const { key, value } = encodeChange(change, seal);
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

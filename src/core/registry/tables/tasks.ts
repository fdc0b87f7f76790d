import { assert } from "../../../util/base/assert.ts";
import { Resources } from "../../model/resources/resources.ts";
import { taskResources } from "../../model/resources/task-resources.ts";
import type { AgentRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { isExecutor } from "../indexes.ts";
import { Launches } from "../launches.ts";
import { SharedParts } from "../shared-parts.ts";
import { OrderedRows } from "./rows.ts";
import { UploadIndex } from "./upload-index.ts";
import { priorityOfTask } from "../../model/offers/priority.ts";

export class TaskTable extends OrderedRows<TaskRecord> {
  readonly #parts = new SharedParts();
  readonly launches = new Launches("frameworkId");
  readonly uploads = new UploadIndex();
  /** The number of rows with the priority `batch`. */
  batchRows = 0;
  readonly #agents: ReadonlyMap<string, AgentRecord>;

  constructor(agents: ReadonlyMap<string, AgentRecord>) {
    super();
    this.#agents = agents;
  }

  override apply(key: string, record: TaskRecord | undefined): TaskRecord | undefined {
    const shared = record && this.#parts.share(record, this.get(key), this.#agents.get(record.agentId)?.info?.id);
    // Fails, if at all, before anything is changed.
    if (shared !== undefined) resourcesOf(shared);
    // An id that was cut out of an etcd key would keep that whole key in memory.
    const id = shared?.launchId === key ? shared.launchId : key;
    const before = super.apply(id, shared);
    this.launches.change(id, asTask(before), asTask(shared));
    this.uploads.change(id, before, shared);
    this.batchRows += Number(isBatch(shared)) - Number(isBatch(before));
    return before;
  }
}

function isBatch(record: TaskRecord | undefined): boolean {
  return record !== undefined && priorityOfTask(record) === "batch";
}

export function isPreemptible(record: TaskRecord): boolean {
  return priorityOfTask(record) === "batch" && resourcesOf(record).volumes().length === 0;
}

/** Nobody lists executors among tasks. */
function asTask(record: TaskRecord | undefined): TaskRecord | undefined {
  return record === undefined || isExecutor(record) ? undefined : record;
}

/** What a task takes from its agent while it lives. Validated at launch and at reading, so it always parses. */
export function resourcesOf({ info, launchId }: TaskRecord): Resources {
  if (info === undefined) return Resources.none;
  const resources = taskResources(info);
  assert(resources.ok, () => `task ${launchId} was stored with resources that do not parse`);
  return resources.value;
}

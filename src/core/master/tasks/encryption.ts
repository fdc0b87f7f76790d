/**
 * Decides which tasks are confidential (13.16). A framework keeps its definitions encrypted in its store, and its tasks repeat them.
 * The leader marks such a task at its launch, and scans for those that were stored before an upgrade or with the previous key.
 */
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Tables } from "../../registry/tables.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** An executor is left out, because a master without the key must still compare it with the executors of new tasks. */
export function isConfidential({ compatibility, tables }: MasterState, frameworkId: string, info: TaskInfo | undefined): boolean {
  return compatibility.canSeal && info?.executor === undefined && tables.stores.idByFramework(frameworkId) !== undefined;
}

/** Yields the launch ids of all frameworks that have a store. The history comes last, so a task that ends meanwhile is found there. */
export function* launchesToCheck(tables: Tables): Generator<string, undefined> {
  for (const { frameworkId } of tables.stores.values()) {
    yield* tables.tasks.launches.newest("frameworkId", frameworkId);
    yield* tables.history.launches.newest("frameworkId", frameworkId);
  }
}

/** Rewrites a task or its history entry, unless it is already encrypted with the current key. */
export function encryptLaunch(state: MasterState, tx: Tx, launchId: string): void {
  const { tasks, history } = state.tables;
  if (tasks.summary(launchId)?.mayNeedEncryption === false) return;
  const [live, entry] = [tasks.get(launchId), history.ofLaunch(launchId)];
  const stored = live ?? entry?.task;
  if (stored === undefined || !needsRewrite(stored) || !isConfidential(state, stored.frameworkId, stored.info)) return;
  const task: TaskRecord = { ...stored, confidential: true, needsEncryption: undefined };
  if (live !== undefined) tx.put({ table: "tasks", id: launchId, record: task });
  // Without a slot, the entry gets a row of its own, and the task's unencrypted rows are deleted.
  else tx.put({ table: "history", id: history.keyOfLaunch(launchId)!, record: { ...entry!, task, slot: undefined } });
}

/** A row that this master cannot decrypt stays unchanged. */
function needsRewrite({ confidential, needsEncryption, sealedSecrets, sealedDefinition }: TaskRecord): boolean {
  return (confidential !== true || needsEncryption === true) && sealedSecrets === undefined && sealedDefinition === undefined;
}

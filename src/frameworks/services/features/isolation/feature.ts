/** Connects isolation to the core: it notes the services whose policies may have changed. */
import type { Feature } from "../../machine/feature.ts";
import { serviceIdOfTask } from "../../machine/instances/task-ids.ts";
import { parseRecord } from "../../machine/records.ts";
import type { State } from "../../machine/state.ts";
import { type JoinedRecord, loadJoined } from "./machine/joined-groups.ts";
import { NetworkState } from "./machine/network-state.ts";

export const isolation: Feature = {
  loaders: { "joined/": (state, value) => loadJoined(state, parseRecord<JoinedRecord>(value)) },
  taskChanged(state, change) {
    noteChange(state, serviceIdOfTask(change.type === "orphan" ? (change.status.taskId?.value ?? "") : change.task.key));
    return false;
  },
  serviceChanged: (state, { record }) => noteChange(state, record.id),
  serviceDeleted: (state, { record }) => noteChange(state, record.id),
  ownersChanged: noteChange,
  instancesChanged: noteChange,
};

function noteChange(state: State, serviceId: string): void {
  state.of(NetworkState).changed?.add(serviceId);
}

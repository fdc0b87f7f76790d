/** The commands that recover or destroy data. Each throws `MesarchError` before it changes anything. The caller checks permissions. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { ChangeOptions, ChangeResult } from "../../views.ts";
import { change } from "../changes/commit.ts";
import { kill, liveService, resetBackoff } from "../commands.ts";
import { keys } from "../records.ts";
import { isRemoving, type State } from "../state.ts";
import { purgeRemoval, removalKeyOf } from "./removals.ts";
import { volumesOf } from "./storage-changes.ts";
import type { Removal } from "./volume-state.ts";
import { retireVolume } from "./volumes.ts";

/** Defines a removed service again, for its earlier owner and with its volumes. */
export function restore(state: State, id: string, version: string, options: ChangeOptions): ChangeResult {
  const { key, record } = findRemoval(state, id, version);
  const existing = state.services.get(id);
  if (existing !== undefined && !(isRemoving(existing) && removalKeyOf(existing) === key)) {
    throw new MesarchError("conflict", `${id} cannot be restored, because another service has that id now`, {
      remedy: "Remove that service first, and wait until it is gone. Its volumes are kept too.",
    });
  }
  // A load balancer must not send it the requests for a service that has taken its service port.
  const isTaken = (servicePort: number): boolean => existing === undefined && state.servicePorts.has(servicePort);
  const ports = record.app.ports.map((port) => (!port.hostPort && isTaken(port.servicePort) ? { ...port, servicePort: 0 } : port));
  return change(state, { edits: [{ id, app: { ...record.app, ports }, restores: key }], owner: record.owner }, { ...options, force: true });
}

/** Destroys the volumes of a removed service before they expire. */
export function purge(state: State, id: string, version: string): void {
  purgeRemoval(state, findRemoval(state, id, version));
}

/**
 * Destroys the volumes of one index, whose instance then starts with empty ones.
 *
 * @param volumeId the id of one of them, so that a repeated request does not destroy their successors.
 */
export function wipe(state: State, id: string, volumeId: string): void {
  const service = liveService(state, id);
  const index = volumesOf(service).find(({ persistenceId }) => persistenceId === volumeId)?.index;
  if (index === undefined) throw new MesarchError("not_found", `${id} has no volume ${JSON.stringify(volumeId.slice(0, 100))}`);
  const taskIds = [...service.instances.values()].flatMap(({ record }) => (record.index === index ? [record.taskId] : []));
  kill(state, taskIds, true);
  // The index has no instance if it is scaled down, or waits for its backoff.
  retireVolume(state, service, index);
  resetBackoff(state, id);
}

function findRemoval(state: State, id: string, version: string): Removal {
  const removal = state.volumes.removals.get(keys.removal(id, version));
  if (removal === undefined) throw nothingKept(id);
  return removal;
}

export function nothingKept(id: string): MesarchError {
  return new MesarchError("not_found", `no volumes are kept from that removal of ${id.slice(0, 256)}`, {
    remedy: "See mesarch service removed. Apply the file of a service without volumes again.",
  });
}

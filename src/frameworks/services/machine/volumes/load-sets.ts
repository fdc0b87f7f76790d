/** Finishes the changes of writers and copies that were stored in part, and follows their stored tasks again. */
import { keys } from "../records.ts";
import type { State } from "../state.ts";
import { isWriter } from "./copies/copy-state.ts";
import { beginInventory } from "./inventory/inventory.ts";
import { watchKeptSet } from "./copies/kept-sets.ts";
import { keepReplaced } from "./copies/promotion.ts";
import { pinSeed } from "./copies/seeds.ts";
import { updateSet } from "./copies/set-updates.ts";
import { copyOf, isVerified } from "./copies/sets.ts";

/** Call it before anything else changes the loaded volumes. */
export function finishLoadingSets(state: State): void {
  if (state.settings.isRestored === true || state.copies.writers.values().some((writer) => !isVerified(state, writer))) beginInventory(state);
  for (const loaded of new Set(state.copies.writers.values())) {
    const copies = loaded.set.copies.filter(({ token }) => state.volumes.releases.get(token)?.record.isRetired !== true);
    const dropped = { copies, abandonedSerial: loaded.set.lastSerial };
    const writer = copies.length === loaded.set.copies.length ? loaded : updateSet(state, loaded, dropped);
    if (!state.services.has(writer.serviceId)) watchKeptSet(state, writer);
    for (const { token, agentId, task } of copies) {
      if (task === undefined) continue;
      state.copies.tasks.set(task.taskId, token);
      state.tracker.adopt(task.taskId, { taskId: task.taskId, agentId, origin: task.origin, hasStarted: task.origin === undefined });
    }
  }
  for (const service of state.services.values()) pinSeed(state, service);
  for (const old of state.copies.superseded.splice(0)) {
    const service = state.services.get(old.serviceId)!;
    const writer = service.volumes.get(old.index);
    if (!isWriter(writer)) continue;
    if (copyOf(writer, old.token) === undefined) keepReplaced(state, service, old, writer.set.generation);
    else state.delete(keys.volume(old.token));
  }
}

/** `mesarch data release`. It throws `MesarchError` before it changes anything. The caller checks permissions. */
import { MesarchError } from "../../../../sdk/index.ts";
import { recordEvent } from "../history/history.ts";
import { instancesAt, orphansAt, saveHome, strandedAt } from "../instances/home-records.ts";
import { forgetInstance, stopInstance } from "../instances/instances.ts";
import { isOutOfContact } from "../instances/lifecycle.ts";
import { stopOrphan } from "../instances/orphans.ts";
import type { State } from "../state.ts";
import { liveService, resetBackoff } from "./commands.ts";

export interface HomeRelease {
  readonly index: number;
  /** The home that the caller has seen, so that a repeated request does not release the next one. */
  readonly agentId: string;
  readonly author?: string | undefined;
}

/** Stops the instance of an index, and lets the next one start on any host. No file is deleted. */
export function releaseHome(state: State, id: string, { index, agentId, author }: HomeRelease): void {
  const service = liveService(state, id);
  const home = service.homes.get(index);
  if (home === undefined) {
    throw new MesarchError("not_found", `instance ${index} of ${id} has written to no host path`, { remedy: `See mesarch service status ${id}.` });
  }
  if (home.agentId !== agentId) return;
  for (const instance of strandedAt(state, home)) forgetInstance(state, instance);
  if (home.isReleased === true) return;
  if (service.volumes.has(index)) {
    throw new MesarchError("conflict", `instance ${index} of ${id} also has volumes, and runs where they are`, {
      remedy: `Move or recover them with mesarch data move or mesarch data restore, or first run mesarch data wipe ${id} ${index} --keep.`,
    });
  }
  // The stops are stored first, because a running instance would make its host the home again after a takeover.
  for (const instance of instancesAt(state, home)) {
    if (isOutOfContact(instance)) forgetInstance(state, instance);
    else stopInstance(state, instance, "requested");
  }
  for (const orphan of orphansAt(state, home)) if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
  saveHome(state, service, { ...home, isReleased: true });
  recordEvent(state, service, { kind: "move", message: `was released from its host paths on ${home.host}`, indexes: [index], author });
  resetBackoff(state, id);
}

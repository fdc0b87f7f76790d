/** Checks that a change leaves every guest with a holder that has its volumes. */
import { MesarchError, type Owner } from "../../../../../sdk/index.ts";
import { type App, isStateful, persistentVolumes, sharedVolumes } from "../../../definitions/app.ts";
import { unmountedImagePaths } from "../../../definitions/image-volumes.ts";
import { limits } from "../../../definitions/limits.ts";
import type { ServiceChange } from "../../../views.ts";
import { currentVersion, isRemoving, type State } from "../../state.ts";
import { guestsOf } from "./holders.ts";

interface Definition {
  readonly app: App;
  readonly principal: string;
}

/** Throws "invalid" or "conflict". */
export function checkGuests(state: State, changes: readonly ServiceChange[], creator: Owner | undefined): void {
  const changed = new Map(changes.map(({ id, after, owner }) => [id, after && { app: after, principal: (owner ?? creator!).principal }]));
  const definitionOf = (id: string): Definition | undefined => {
    if (changed.has(id)) return changed.get(id);
    const service = state.services.get(id);
    return service === undefined || isRemoving(service) ? undefined : { app: currentVersion(service).app, principal: service.record.owner.principal };
  };
  const unchangedGuests = (id: string, principal: string): App[] =>
    guestsOf(state, id, principal).flatMap((guest) => (changed.has(guest.record.id) ? [] : [currentVersion(guest).app]));
  const counts = new Map<string, number>();
  for (const { id, action, before, after, owner } of changes) {
    const { principal } = owner ?? creator!;
    if (after?.volumesFrom !== undefined) {
      const holder = definitionOf(after.volumesFrom);
      // Other owners' services are treated as missing, so that the error reveals nothing about them.
      if (holder?.principal === principal) checkPair(after, holder.app);
      else if (action !== "scale") throw missingHolder(after);
      counts.set(after.volumesFrom, (counts.get(after.volumesFrom) ?? unchangedGuests(after.volumesFrom, principal).length) + 1);
    }
    if (before !== undefined && after !== undefined) checkImageData(before, after);
    const guests = action === "none" ? [] : unchangedGuests(id, principal);
    if (after === undefined && guests.length > 0) throw stillShared(id, guests);
    for (const guest of guests) checkPair(guest, after!);
  }
  const crowded = counts.keys().find((id) => counts.get(id)! > limits.guests);
  if (crowded !== undefined)
    throw invalid(`at most ${limits.guests} services can share the volumes of ${crowded}`, "Give some of them another holder.");
}

function checkPair(guest: App, holder: App): void {
  if (!isStateful(holder)) {
    throw invalid(`${guest.id} shares the volumes of ${holder.id}, which has no persistent volume`, "Give it one, or correct volumesFrom.");
  }
  if (holder.instances > 1) {
    throw invalid(
      `${holder.id} can have only one instance, because ${guest.id} shares its volumes`,
      "Move the volume to a service of its own, and name that in the volumesFrom of both.",
    );
  }
  const volumes = persistentVolumes(holder);
  for (const { sharedPath, mode } of sharedVolumes(guest)) {
    const volume = volumes.find(({ containerPath }) => containerPath === sharedPath.split("/", 1)[0]);
    if (volume === undefined) {
      const names = volumes.map(({ containerPath }) => containerPath).join(", ");
      throw invalid(`the sharedPath ${sharedPath} of ${guest.id} is in no persistent volume of ${holder.id}`, `Begin it with one of: ${names}.`);
    }
    if (volume.mode === "RO" && mode === "RW") {
      throw invalid(`${guest.id} cannot write to ${sharedPath}, because that volume of ${holder.id} is read-only`, "Give both the same mode.");
    }
  }
}

/** The data of an image's `VOLUME`s does not follow a guest to other volumes. */
function checkImageData(before: App, after: App): void {
  if (before.volumesFrom === undefined || before.volumesFrom === after.volumesFrom || after.imageVolumes === false) return;
  const paths = unmountedImagePaths(before, after);
  if (paths.length === 0) return;
  throw invalid(
    `${after.id} keeps its image's volume ${paths.join(", ")} in a volume of ${before.volumesFrom}, and this change would leave that data behind`,
    "Keep volumesFrom. To start without the data, apply the change once with imageVolumes set to false.",
  );
}

function missingHolder({ id, volumesFrom }: App): MesarchError {
  return invalid(
    `${id} shares the volumes of ${volumesFrom}, but its owner has no such service`,
    "Define that service too, or correct volumesFrom. If it was removed, see mesarch data kept.",
  );
}

function stillShared(id: string, guests: readonly App[]): MesarchError {
  const names = guests.slice(0, 10).map((guest) => guest.id);
  return new MesarchError("conflict", `${id} cannot be removed, because its volumes are shared by ${names.sort().join(", ")}`, {
    remedy: "Remove those services first, or remove their whole group.",
  });
}

function invalid(message: string, remedy: string): MesarchError {
  return new MesarchError("invalid", message, { remedy });
}

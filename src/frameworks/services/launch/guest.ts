/** Builds the label with which an agent mounts the volumes of a guest's holder. */
import { GUEST_LABEL, type GuestInstruction, type GuestMount } from "../../../core/model/volumes/shared-volumes.ts";
import { type Labels, sharedVolumes } from "../definitions/app.ts";
import { isKeptMount } from "../definitions/image-volumes.ts";
import type { Launch } from "./launch.ts";

/** Each index has its own directory for an image's `VOLUME`. A sample launch has no holder. */
export function guestRequestOf({ app, index, holderTaskId = "sample" }: Launch): Labels {
  if (app.volumesFrom === undefined) return {};
  const mounts = sharedVolumes(app).map((volume): GuestMount => {
    const source = isKeptMount(app, volume) ? `${volume.sharedPath}/${index}` : volume.sharedPath;
    return { source, target: volume.containerPath, isReadOnly: volume.mode === "RO" };
  });
  return { [GUEST_LABEL]: JSON.stringify({ holder: holderTaskId, mounts } satisfies GuestInstruction) };
}

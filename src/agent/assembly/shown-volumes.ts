/** Lists the volumes that the files API shows in the sandbox of a run, without their private files. */
import type { ShownVolume } from "../../api/host/attached-files.ts";
import type { LaunchVolumes } from "../runs/launch-volumes.ts";
import { isPrivateFile } from "../volumes/private-files.ts";

export function shownVolumes(volumes: LaunchVolumes | undefined, runId: string): ShownVolume[] {
  return (volumes?.shownIn(runId) ?? []).map(({ path, directory }) => ({ path, directory, isSecret: (file) => isPrivateFile(directory, file) }));
}

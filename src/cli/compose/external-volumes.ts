/** A volume with `external` has data that the file does not create. The cluster has no volumes of Docker, so it must not silently start empty. */
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft, Project } from "./draft.ts";
import type { Store } from "./sharing.ts";
import { keysIn } from "./stores.ts";
import type { VolumeUse } from "./volume-uses.ts";

export function checkExternalVolumes(project: Project, uses: readonly VolumeUse[], stores: readonly Store[], isClusterKnown: boolean): void {
  const { newVolumes, report } = project;
  if (newVolumes === "empty") return;
  const external = uses.filter((use) => use.external !== undefined && !use.draft.hasErrors);
  for (const [key, same] of Map.groupBy(external, (use) => use.key)) {
    const isFilled = (use: VolumeUse): boolean => {
      if (use.host !== undefined) return same.some(({ draft }) => draft.deployed !== undefined);
      const { deployed, owner, guests = [] } = stores.find((store) => store.uses.includes(use)) ?? {};
      if (deployed !== undefined && keysIn(deployed).includes(key)) return true;
      // A backup fills only the volumes of a new service.
      return newVolumes === "backup" && (deployed === undefined || project.kept.has(deployed)) && [owner ?? [], guests].flat().some(hasBackups);
    };
    if (same.every(isFilled)) continue;
    const field = same[0]!.external!;
    if (!isClusterKnown) report.warn(field, "the cluster has no volumes of Docker, so a new one is created", "Copy in the data that it needs.");
    else
      report.refuse(
        field,
        "the project does not have this volume, and the cluster has no volumes of Docker, so it would start empty",
        "To fill it from the backups in x-mesarch.durability.backup, add --from-backup. To start empty, add --start-empty, and then copy in the data with mesarch service cp.",
      );
  }
}

function hasBackups({ keys }: Draft): boolean {
  return fieldAt(keys.self, "x-mesarch.durability.backup") !== undefined;
}

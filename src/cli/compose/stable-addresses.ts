/** Decides which services get stable addresses. Turning them on restarts a service, so a deployed one keeps its setting. */
import { usesHostNetwork } from "../../frameworks/services/definitions/app.ts";
import type { Draft, Project } from "./draft.ts";

/** Whether the project is deployed as the releases up to 0.3.0 translate it. Its unchanged file must then give the same definitions. */
export function hasOldDefaults(deployed: Project["deployed"], setting: boolean | undefined): boolean {
  const isNewer = deployed.values().some((app) => app.stableAddresses === true);
  return setting === undefined && !isNewer && deployed.values().some((app) => !usesHostNetwork(app));
}

/** Call this after the network has been read. */
export function chooseStableAddresses(draft: Draft): void {
  const { project, deployed } = draft;
  if (draft.network !== "project") return;
  const neighbors = deployed !== undefined && !usesHostNetwork(deployed) ? [deployed] : [...project.deployed.values()];
  const inherited = neighbors.some((app) => app.stableAddresses === true) || neighbors.every(usesHostNetwork);
  if (project.stableAddresses ?? inherited) draft.fields["stableAddresses"] = true;
  else if (project.stableAddresses === undefined) {
    draft.notes.push("deployed without stable addresses; x-mesarch: { stableAddresses: true } at the top level turns them on, with a restart");
  }
}

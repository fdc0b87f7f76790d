/** Keeps two applications whose directories have the same name, such as `docker`, from becoming one project. */
import { type App, isStateful } from "../../frameworks/services/definitions/app.ts";
import { hostPathsOf } from "../../frameworks/services/definitions/host-paths.ts";
import type { Draft, Project } from "./draft.ts";
import { isOmitted } from "./renames.ts";
import { hasOtherRepository } from "./repositories.ts";
import { keysIn, overlaps } from "./stores.ts";

/**
 * For a project that has only its directory's name. Another checkout of the same project may omit a service, or change a database, but
 * seldom does both. Call it when the drafts have their `uses`.
 */
export function refuseOtherProject(project: Project, drafts: readonly Draft[]): void {
  const { deployed, kept, keys, name, report } = project;
  const omitted = deployed.values().find((app) => isOmitted(project, app) && !kept.has(app));
  for (const app of deployed.values().filter(hasData)) {
    // A removed project no longer shows which other services it had.
    if (omitted === undefined && !kept.has(app)) continue;
    const users = drafts.filter((draft) => draft.deployed === app || (isOmitted(project, app) && mountsDataOf(draft, app)));
    if (users.length === 0 || !users.every((draft) => hasOtherRepository(draft, app))) continue;
    const lacks = omitted === undefined || omitted === app ? "" : `lacks ${omitted.id.slice(1)}, and `;
    return report.refuse(
      keys.require("services"),
      `${name} is only the name of the directory, and may be another application's project: this file ${lacks}starts another image on the data of ${app.id.slice(1)}`,
      `For a separate project, add --project-name NAME, or the top-level key name. If it is the same project, add --project-name ${name}.`,
    );
  }
}

function hasData(app: App): boolean {
  return isStateful(app) || app.volumesFrom !== undefined || hostPathsOf(app).data.length > 0;
}

function mountsDataOf({ uses, project }: Draft, app: App): boolean {
  const holder = project.deployed.values().find(({ id }) => id === app.volumesFrom);
  return keysIn(holder ?? app).some((key) => uses.values().some((use) => overlaps(key, use.key)));
}

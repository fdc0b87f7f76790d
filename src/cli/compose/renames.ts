/**
 * Lets a volume follow its name to a renamed service. Data never moves between services, so the old service becomes an idle holder of
 * its volumes, and the new one its guest. Copies and backups continue under the old id.
 */
import { basename } from "node:path";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { addedVolumeOf, keptImagePaths } from "../../frameworks/services/definitions/image-volumes.ts";
import type { Draft, Project } from "./draft.ts";
import { hasOtherRepository } from "./repositories.ts";
import { isGeneratedHolder } from "./stores.ts";

export interface Problem {
  readonly message: string;
  readonly remedy: string;
}

/** Whether a service is in the cluster, but in none of the files' profiles. A generated holder never is in a file. */
export function isOmitted({ listed }: Project, app: App): boolean {
  return !listed.has(basename(app.id)) && !isGeneratedHolder(app);
}

/** Whether the omitted service `old` has been renamed, and may be stopped. Otherwise the files may be only a part of the project. */
export function isRenamed(project: Project, old: App, users: readonly Draft[]): boolean {
  if (project.prunes === true || project.kept.has(old)) return true;
  return users.some((draft) => draft.deployed === undefined && !hasOtherRepository(draft, old));
}

/** Returns why the renamed service `old` cannot become a holder. */
export function renameProblemOf(project: Project, old: App, isPerInstance: boolean): Problem | undefined {
  const [imagePath] = keptImagePaths(old);
  const reason =
    isPerInstance || old.instances > 1
      ? "each of its instances has a volume of its own"
      : imagePath !== undefined || addedVolumeOf(old) !== undefined
        ? `it also keeps its image's volume ${imagePath ?? ""}`.trimEnd()
        : undefined;
  if (reason === undefined) return undefined;
  return {
    message: `the data is in ${old.id.slice(1)}, and cannot follow to a service of another name, because ${reason}`,
    remedy: `Keep the name ${basename(old.id)}, and add the new one to its networks.default.aliases. ${startAgainAdvice(project, old)}`,
  };
}

export function startAgainAdvice({ kept }: Project, app: App): string {
  const name = app.id.slice(1);
  return kept.has(app)
    ? `To start with empty volumes, add --start-empty, or destroy the kept ones with mesarch data purge ${name}.`
    : `To start with empty volumes, copy out the data that you need, run mesarch service remove ${name}, and apply with --start-empty.`;
}

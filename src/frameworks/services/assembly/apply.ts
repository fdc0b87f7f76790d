/** The endpoints that deploy. They resolve the tags of images first, may start from a backup, and give advice on isolation. */
import type { ApiRequest, ApiResponse } from "../../../sdk/index.ts";
import { describeProblem } from "../../common/documents/document.ts";
import type { Routes } from "../../common/routes.ts";
import { applyAs, visibleServices } from "../api/access.ts";
import { choiceIn } from "../features/backups/endpoints.ts";
import { droppedCopyWarnings } from "../api/copy-advice.ts";
import { lateReplacementWarnings } from "../api/explain.ts";
import { type IsolationContext, isolationWarnings } from "../features/isolation/advice.ts";
import { servicesWithin } from "../api/hidden-names.ts";
import { report } from "../api/native.ts";
import { readBody } from "../api/read-body.ts";
import { changeOptions, flag } from "../api/requests.ts";
import { applyWithImages, restartWithImages, type TagsContext } from "../features/images/resolve-images.ts";
import type { BackupChoice } from "../definitions/backup.ts";
import { resolveId } from "../definitions/ids.ts";
import { applyFromBackup } from "../features/backups/machine/backup-commands.ts";
import { applyEmpty } from "../features/backups/machine/first-starts.ts";
import { apply } from "../machine/commands/apply.ts";
import { quotaWarnings } from "../api/quota-advice.ts";

export type ApplyContext = TagsContext & IsolationContext;

export const applyRoutes: Routes<ApplyContext> = {
  "PUT /mesarch/v1/services": (context, request) => applyBody(context, request),
  // This is no option of the other endpoint, because release 0.3.0 would ignore the option and start the services empty.
  "PUT /mesarch/v1/services-from-backup": (context, request) => applyBody(context, request, choiceIn(request)),
  "POST /mesarch/v1/restart/*": async (context, request, name) =>
    report(context, request, await restartWithImages(context, request, resolveId(name))),
};

async function applyBody(context: ApplyContext, request: ApiRequest, fromBackup?: BackupChoice): Promise<ApiResponse> {
  const definitions = await readBody(context, request, { keepsCounts: true, isStrict: true });
  const startsEmpty = flag(request, "startEmpty");
  const spared = request.query.getAll("spare").map((id) => resolveId(id));
  const chosen = request.query.get("chosenImageVolumes");
  const data = {
    hasDataDefaults: true,
    usesKeptVolumes: () => !startsEmpty,
    chosenImageVolumes: chosen === null ? undefined : new Set(chosen.split(",")),
  };
  const options = { ...changeOptions(request), ...data, prune: flag(request, "prune"), spared };
  const plain = startsEmpty ? applyEmpty : apply;
  const run: typeof apply = fromBackup === undefined ? plain : (state, all, checked) => applyFromBackup(state, all, fromBackup, checked);
  const result = await applyWithImages(context, request, definitions.apps, (added) =>
    applyAs(context, request.user, definitions, { ...options, ...added }, run),
  );
  const creator = { principal: request.user.project?.owner ?? request.user.principal };
  const listed = new Set([...result.changes.map(({ id }) => id), ...spared]);
  const unlisted = flag(request, "unlisted") ? await unlistedServices(context, request, definitions.groups, listed) : undefined;
  const warnings = [
    ...definitions.warnings.map((problem) => `${describeProblem(problem)}. ${problem.remedy}`),
    ...lateReplacementWarnings(result.changes),
    ...droppedCopyWarnings(definitions.apps, result.changes),
    ...(await quotaWarnings(context, request.user, result.changes)),
    ...(await isolationWarnings(context, result.changes, creator)),
  ];
  return report(context, request, result, warnings, unlisted);
}

async function unlistedServices(
  context: ApplyContext,
  { user }: ApiRequest,
  groups: readonly { readonly id: string }[],
  listed: ReadonlySet<string>,
): Promise<string[]> {
  const deployed = new Set(groups.flatMap(({ id }) => servicesWithin(context.services.queries, id)));
  return (await visibleServices(context, user, [...deployed.difference(listed)])).map(({ id }) => id).sort();
}

/**
 * Lets a renamed service continue on the host of its host paths. A new service counts as renamed if it writes to a path that a removed
 * service of the same group and owner has written to. It changes no state.
 */
import { MesarchError } from "../../../../sdk/index.ts";
import { isPinnedTo } from "../../../common/constraints.ts";
import type { App } from "../../definitions/app.ts";
import { hostPathsOf, withoutDisposable } from "../../definitions/host-paths.ts";
import { parentOf, ROOT } from "../../definitions/ids.ts";
import type { ChangeOptions } from "../../views.ts";
import type { HomeRecord } from "../records.ts";
import { isRemoving, type State } from "../state.ts";
import type { Edit, Request } from "./proposal.ts";

/** Throws while the former service exists, because both would write to one directory. */
export function withFormerHomes(state: State, edits: readonly Edit[], request: Request, options: ChangeOptions): readonly Edit[] {
  const added = new Set(edits.filter(({ id, app, file }) => file !== undefined && !state.services.has(id) && lastingPaths(app!).length > 0));
  if (added.size === 0 || options.startsEmpty === true) return edits;
  const owner = request.owner!.principal;
  const remembered = [...state.instances.rememberedHomes.get(owner)];
  const omitted = omittedHomes(state, added, request, options).filter((home) => home.owner === owner);
  // A released home counts while its service exists: the old instance may still be stopping, and the next one may return there.
  const homes = [...remembered.filter(({ isReleased }) => isReleased !== true), ...omitted];
  const byService = Map.groupBy(homes, ({ serviceId }) => serviceId);
  const latestByPath = new Map(
    homes.sort((a, b) => a.since - b.since).flatMap((home) => home.paths.map(({ path }) => [pathKey(home.serviceId, path), home] as const)),
  );
  const returning = new Set(remembered.map(({ serviceId }) => serviceId));
  return edits.map((edit) => {
    if (!added.has(edit)) return edit;
    const matches = lastingPaths(edit.app!).flatMap((path) => latestByPath.get(pathKey(edit.id, path)) ?? []);
    const inUse = matches.find(({ serviceId }) => state.services.has(serviceId));
    if (inUse !== undefined) throw stillInUse(edit.id, inUse);
    return matches.length === 0 || returning.has(edit.id) ? edit : { ...edit, formerHomes: byService.get(matches[0]!.serviceId) };
  });
}

/** The owner of a guest, or of a service whose constraint names a host, has chosen where it runs. */
function lastingPaths(app: App): readonly string[] {
  const isPlaced = app.volumesFrom !== undefined || app.constraints.some((constraint) => isPinnedTo(constraint, constraint.value ?? ""));
  return isPlaced || app.hostPathPolicy === "replace" ? [] : withoutDisposable(hostPathsOf(app).data, app);
}

/** The homes of the services beside the added ones that are being removed, or that the document of their group lacks. */
function omittedHomes(state: State, added: ReadonlySet<Edit>, { edits, groups }: Request, { spared = [] }: ChangeOptions): HomeRecord[] {
  const listed = new Set([...edits.flatMap(({ app }) => app?.id ?? []), ...spared]);
  const removed = new Set(edits.flatMap(({ id, app }) => (app === undefined ? [id] : [])));
  return [...new Set(Array.from(added, ({ id }) => parentOf(id)))].flatMap((group) => {
    const isWhole = group !== ROOT && groups?.has(group) === true;
    return [...state.tree.children(group)].flatMap((id) => {
      const service = state.services.get(id);
      if (service === undefined || listed.has(id)) return [];
      return isWhole || removed.has(id) || isRemoving(service) ? [...service.homes.values()] : [];
    });
  });
}

function pathKey(serviceId: string, path: string): string {
  return `${parentOf(serviceId)} ${path}`;
}

function stillInUse(id: string, { serviceId, host, isReleased }: HomeRecord): MesarchError {
  const outcome = isReleased === true ? "" : `: ${id} then continues on ${host}`;
  return new MesarchError("conflict", `${id} mounts a host path whose data ${serviceId} still has on ${host}`, {
    remedy:
      `If it was renamed, run mesarch service remove ${serviceId}, and apply the file when that has ended${outcome}. ` +
      "To share the directory, name that host in a constraint. To start on any host, add --start-empty.",
  });
}

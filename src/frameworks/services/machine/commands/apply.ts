/** Creates and updates the services and groups of a document. It throws before it changes anything. The caller checks permissions. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { mapInSteps, type Steps } from "../../../common/steps.ts";
import type { App, Group } from "../../definitions/app.ts";
import { ancestorsOf, ROOT } from "../../definitions/ids.ts";
import type { Definitions, GroupUpdate } from "../../definitions/read-definitions.ts";
import type { ChangeOptions, ChangeResult } from "../../views.ts";
import { removalOf } from "./commands.ts";
import { confirmDefinition } from "../tasks/orphan-replacement.ts";
import { currentVersion, isRemoving, type State } from "../state.ts";
import { changeInSteps } from "../changes/commit.ts";
import type { Edit } from "../changes/proposal.ts";
import { countAfter } from "../changes/scaling.ts";
import { runsWithWithdrawnValue } from "../secrets/released-secrets.ts";
import { withKeptVolumes } from "../volumes/kept-volumes.ts";
import { refuseEmptyStart } from "../volumes/orphan-volumes.ts";

export interface ApplyOptions extends ChangeOptions {
  /** The owner of the services and groups that are new. Existing ones keep theirs. */
  readonly owner: Owner;
  /** The document is complete: services, subgroups and dependencies of its groups that it does not list are removed. Default false. */
  readonly prune?: boolean | undefined;
  /** As in Marathon, a group's `apps` replace its own services, and its `groups` its subgroups. An omitted list stays. Default false. */
  readonly replaceLists?: boolean | undefined;
  /** Data in host paths and in the volumes of images is kept unless a definition declines that. Default false, as in Marathon's API. */
  readonly hasDataDefaults?: boolean | undefined;
  /** Fails with "conflict" if one of the services or groups exists. Default false. */
  readonly createOnly?: boolean | undefined;
  /**
   * Whether a service that was removed continues with its kept volumes, and is refused if it would start without its earlier data.
   * Without it, all get new volumes, as in Marathon.
   */
  readonly usesKeptVolumes?: ((app: App) => boolean) | undefined;
}

export function* apply(state: State, { apps, groups, rollbacks, scalings, uncounted }: Definitions, options: ApplyOptions): Steps<ChangeResult> {
  const taken = options.createOnly === true ? [...apps, ...groups].find(({ id }) => id !== ROOT && state.tree.has(id)) : undefined;
  if (taken !== undefined) throw new MesarchError("conflict", `${taken.id} already exists`, { remedy: "Update it, or use another id." });
  const listed = new Set([...[...apps, ...groups].map(({ id }) => id), ...(options.spared ?? [])].flatMap((id) => [id, ...ancestorsOf(id)]));
  const below = groups.flatMap((group) => replacedChildren(state, group, listed, options)).flatMap((id) => [...state.tree.subtree(id)]);
  const removal = removalOf(state, new Set(below).difference(listed));
  const needsNewInstances = ({ id }: App): boolean => scalings?.has(id) !== true && rollbacks?.has(id) !== true && runsWithWithdrawnValue(state, id);
  const editOf = (app: App): Edit => ({
    id: app.id,
    app: uncounted?.has(app.id) === true ? withCurrentCount(state, app) : app,
    file: options.hasDataDefaults === true ? app : undefined,
    image: options.images?.get(app.id),
    ...(needsNewInstances(app) && { runVersion: "new" }),
    resumes: scalings?.has(app.id) !== true,
    setsCount: scalings?.has(app.id),
    isRollback: rollbacks?.has(app.id) === true,
  });
  const namedCountOf = ({ id, instances }: App): number | undefined =>
    uncounted?.has(id) === false && rollbacks?.has(id) !== true ? instances : undefined;
  const withData = (given: Edit): Edit => {
    if (options.usesKeptVolumes?.(given.app!) !== true) return given;
    const edit = withKeptVolumes(state, given, options.owner.principal, options.isAdmin === true);
    if (edit.restores === undefined) refuseEmptyStart(state, edit.app!, options.owner.principal);
    return edit;
  };
  const edits = [...(yield* mapInSteps(apps, (app) => withData({ ...editOf(app), namedCount: namedCountOf(app) }))), ...removal.edits];
  const defined = groups.map(({ id, dependencies, omitted = [] }): [string, Group | undefined] => {
    const kept = omitted.includes("dependencies") && options.prune !== true ? state.groups.get(id)?.dependencies : undefined;
    return [id, { id, dependencies: kept ?? dependencies }];
  });
  const result = yield* changeInSteps(state, { edits, groups: new Map([...defined, ...removal.groups]), owner: options.owner }, options);
  if (options.dryRun !== true) for (const { id } of apps) confirmDefinition(state, id);
  return result;
}

/** A suspended service takes the number of `app`, so that applying its file resumes it. */
function withCurrentCount(state: State, app: App): App {
  const service = state.services.get(app.id);
  if (service === undefined || isRemoving(service)) return app;
  return { ...app, instances: countAfter(currentVersion(service).app, app) || app.instances };
}

function replacedChildren(state: State, { id, omitted = [] }: GroupUpdate, listed: ReadonlySet<string>, options: ApplyOptions): string[] {
  if (options.prune === true) return [...state.tree.children(id)];
  if (options.replaceLists !== true) return [];
  return [...state.tree.children(id)].filter((child) => !listed.has(child) && !omitted.includes(state.services.has(child) ? "apps" : "groups"));
}

/** Limits the holder of a deploy token to its project. The masters deny it every permission, so only this file grants any (6.11). */
import { MesarchError, type OwnedTarget, type Owner, type Project, type User } from "../../../sdk/index.ts";
import { printable } from "../../../util/base/printable.ts";
import { type App, roleOf } from "../definitions/app.ts";
import { ancestorsOf, isWithin } from "../definitions/ids.ts";
import { dependencyPrivileges, privilegeForOutput, privilegesOf } from "../definitions/privileges.ts";
import type { Definitions } from "../definitions/read-definitions.ts";
import type { Queries } from "../machine/views/queries.ts";
import type { ChangeResult } from "../views.ts";
import { servicesWithin } from "./hidden-names.ts";

/** A deploy token has access only to targets that have an id. */
export interface NamedTarget extends OwnedTarget {
  readonly id?: string | undefined;
}

const MAX_QUOTED_CHARACTERS = 300;

/** Returns a user that may do everything with the project's services, and nothing else. */
export function scopedUser(user: User, project: Project): User {
  const covers = ({ id, owner }: NamedTarget): boolean => id !== undefined && isWithin(id, project.id) && owner.principal === project.owner;
  return {
    principal: user.principal,
    holder: user.holder,
    credentialId: user.credentialId,
    project,
    may: async (_action, targets) => targets.map(covers),
    mayViewRoles: async (roles) => roles.map(() => false),
    require: async (_action, target) => {
      if (!covers(target)) throw outsideProject(project, "change anything else");
    },
    authorizeLaunch: (launch) => user.authorizeLaunch(launch),
  };
}

export function outsideProject({ id, owner }: Project, what: string, remedy?: string): MesarchError {
  return new MesarchError("refused", `this token may only deploy ${id}, and may not ${what}`, {
    remedy: remedy ?? `The project's owner '${printable(owner)}' or an admin can do that.`,
  });
}

/** Returns the owner for the project's new services, with the rights of one that has this role. Throws if the project is removed, or has another owner. */
export function requireProject(queries: Queries, project: Project, role?: string): Owner {
  const services = liveServices(queries, project);
  const first = services.find(({ app }) => roleOf(app) === role) ?? services[0];
  if (first !== undefined && (queries.groupOwner(project.id)?.principal ?? project.owner) === project.owner) return first.owner;
  throw new MesarchError("refused", `this token is for the project ${project.id} of '${printable(project.owner)}', which does not exist`, {
    remedy: "Its owner must apply the project once. If it has a new owner, an admin must create a new token.",
  });
}

/** Throws unless the document stays in the project. Returns it without the groups around the project, which it only names. */
export function confineDefinitions(queries: Queries, project: Project, definitions: Definitions, prunes: boolean): Definitions {
  const around = prunes ? [] : ancestorsOf(project.id);
  const groups = definitions.groups.filter(({ id, dependencies }) => dependencies.length > 0 || !around.includes(id));
  requireInside(project, [...definitions.apps, ...groups]);
  for (const { id, dependencies } of groups) {
    const held = queries.group(id)?.dependencies ?? [];
    const [gained] = dependencyPrivileges(
      project.id,
      dependencies.filter((each) => !held.includes(each)),
    );
    if (gained !== undefined) throw gainRefusal(project, id, gained);
  }
  // It is not known yet which routes the labels will get.
  requireNoGain(
    queries,
    project,
    definitions.apps.map((app) => ({ ...app, labelRoutes: undefined })),
  );
  return { ...definitions, groups };
}

/** Call it in the step that makes the changes, so that it judges them by what the project has at that time. */
export function admitChanges(queries: Queries, project: Project, { changes, groups }: ChangeResult): void {
  requireProject(queries, project);
  requireInside(project, [...changes, ...groups]);
  const defined = changes.flatMap(({ after }) => after ?? []);
  const removed = new Set(changes.flatMap(({ id, after }) => (after === undefined ? [id] : [])));
  if (defined.length === 0 && liveServices(queries, project).every(({ app }) => removed.has(app.id))) throw outsideProject(project, "remove it");
  requireNoGain(queries, project, defined);
}

function requireInside(project: Project, objects: readonly { readonly id: string; readonly owner?: Owner | undefined }[]): void {
  if (objects.some(({ id, owner }) => !isWithin(id, project.id) || (owner?.principal ?? project.owner) !== project.owner)) {
    throw outsideProject(project, "change services or groups outside of it");
  }
}

function requireNoGain(queries: Queries, project: Project, apps: readonly App[]): void {
  const held = new Set(liveServices(queries, project).flatMap(({ app }) => privilegesOf(app, project.id)));
  for (const app of apps) {
    const gained = privilegesOf(app, project.id).find((privilege) => !held.has(privilege));
    if (gained !== undefined) throw gainRefusal(project, app.id, gained);
  }
}

function gainRefusal({ id: projectId, owner }: Project, id: string, privilege: string): MesarchError {
  const shown = printable(privilegeForOutput(privilege).slice(0, MAX_QUOTED_CHARACTERS).toWellFormed());
  return new MesarchError("refused", `${id}: a deploy token may not add what ${projectId} does not have yet: ${shown}`, {
    remedy: `The project's owner '${printable(owner)}' or an admin can apply this change once. After that, the token can deploy it too.`,
  });
}

export function liveServices(queries: Queries, project: Project): { readonly owner: Owner; readonly app: App }[] {
  const definitions = servicesWithin(queries, project.id).flatMap((id) => (queries.isRemoving(id) ? [] : [queries.definition(id)!]));
  return definitions.filter(({ owner }) => owner.principal === project.owner);
}

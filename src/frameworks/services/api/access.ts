/** Applies a caller's permissions to what the API shows and changes. The masters make each decision. */
import { asAuthor, authorOf } from "../../../core/model/access/holder.ts";
import { definitionWithoutSecrets } from "../../../core/model/redaction/definitions.ts";
import type { OutputStream } from "../../../core/model/last-output.ts";
import { MesarchError, type OwnedTarget, type Owner, type User } from "../../../sdk/index.ts";
import type { RequestTrace } from "../../common/framework.ts";
import type { Steps } from "../../common/steps.ts";
import { inTurns, takeTurn } from "../../common/turns.ts";
import type { SnapshotCache } from "../../common/waiting/snapshot.ts";
import { type App, isStateful, roleOf } from "../definitions/app.ts";
import { differences } from "../definitions/difference.ts";
import { resolveId, ROOT } from "../definitions/ids.ts";
import { wantsImageVolumes, withImageVolumes } from "../definitions/image-volumes.ts";
import type { Definitions } from "../definitions/read-definitions.ts";
import { launchRequestOf } from "../launch/task-info.ts";
import type { ApplyOptions, Services } from "../services.ts";
import type { ChangeOptions, ChangeResult, ServiceChange } from "../views.ts";
import { apply } from "../machine/commands/apply.ts";
import { admitChanges, confineDefinitions, type NamedTarget, requireProject } from "./deploy-scope.ts";
import { servicesWithin, withoutHiddenNames } from "./hidden-names.ts";
import { affectedOwnersInSteps } from "./id-owners.ts";
import { refuseUnenforcedFields } from "./unenforced-fields.ts";

export interface ApiContext {
  readonly services: Services;
  /** Refuses ids whose names would clash. */
  readonly names: { checkFree(ids: readonly string[], creator: string): Steps<void>; warningsOf(ids: readonly string[]): Steps<string[]> };
  /** Without it, waiting instances have only the task tracker's reason. */
  readonly cluster?: SnapshotCache;
  /** Whether the cluster needs isolation to protect a service, and has none. Rejects if the masters do not respond. */
  readonly lacksIsolation?: () => Promise<boolean>;
  readonly exportFailure?: () => string | undefined;
  /** The trace context of the request that is being handled. */
  readonly trace?: RequestTrace;
  /** Runs a change while the uploaded images that it names cannot be removed. */
  readonly uploads?:
    | {
        withImagesOf(
          changes: readonly ServiceChange[],
          caller: string,
          project: string | undefined,
          commit: () => Promise<ChangeResult>,
        ): Promise<ChangeResult>;
      }
    | undefined;
  /** The URL of this instance, which is the active one. */
  readonly url: string;
  readonly frameworkId: string;
  /** Fires when the term has ended. */
  readonly signal: AbortSignal;
  /** The framework's own principal. */
  readonly principal: string;
  /** Reads the end of a task's output, with the framework's own rights. */
  readonly readOutput?: (taskId: string, stream: OutputStream) => Promise<string>;
  /** Asks the masters which principal they trust as the cron framework, if any. */
  readonly cronPrincipal: () => Promise<string | undefined>;
  /** Asks the cron framework, if there is one. Rejects if it does not answer. */
  readonly jobsUsingSecret?: (owner: string, name: string) => Promise<readonly string[]>;
}

/** A service that the caller may view. */
export interface Visible {
  readonly id: string;
  /** Removes the parts of a definition that the caller may not read. */
  readonly redact: (app: App) => App;
}

export function targetOf({ owner, app }: { readonly owner: Owner; readonly app?: App | undefined }): NamedTarget {
  return { owner, user: app?.user, id: app?.id };
}

/** Returns those of the services that exist and that the caller may view. Default: all services. */
export async function visibleServices(
  { services }: ApiContext,
  user: User,
  ids: readonly string[] = services.queries.serviceIds(),
): Promise<Visible[]> {
  const found = ids.flatMap((id) => {
    const definition = services.queries.definition(id);
    return definition === undefined ? [] : [{ id, target: targetOf(definition) }];
  });
  const targets = found.map(({ target }) => target);
  const [mayView, mayRead] = await Promise.all([user.may("view", targets), user.may("readSecrets", targets)]);
  // The id may have passed to another owner while the masters were asked.
  const isSame = (i: number): boolean => services.queries.definition(found[i]!.id)?.owner.principal === targets[i]!.owner.principal;
  return found.flatMap(({ id }, i) =>
    mayView[i] === true && isSame(i) ? [{ id, redact: mayRead[i] === true ? unchanged : definitionWithoutSecrets }] : [],
  );
}

/** `name` is an id as a client wrote it. A service that the caller may not view is not found. */
export async function visibleService(context: ApiContext, user: User, name: string): Promise<Visible> {
  const id = resolveId(name);
  const [found] = await visibleServices(context, user, [id]);
  if (found === undefined) throw notFound(id);
  return found;
}

/** Only admins may change the services of all owners. On a cluster without authentication, every caller may. */
export async function isAdmin(user: User): Promise<boolean> {
  const [mayChangeAll] = await user.may("change", [{ owner: { principal: "" } }]);
  return mayChangeAll === true;
}

export function notFound(id: string): MesarchError {
  return new MesarchError("not_found", `App '${id.slice(0, 256)}' does not exist`, {
    remedy: "See mesarch service list. A service of a Compose project has the id PROJECT/SERVICE.",
  });
}

export async function applyAs(
  context: ApiContext,
  user: User,
  given: Definitions,
  options: Omit<ApplyOptions, "owner">,
  run: typeof apply = apply,
): Promise<ChangeResult> {
  const { services, names } = context;
  const { project } = user;
  const definitions = project === undefined ? given : confineDefinitions(services.queries, project, given, options.prune === true);
  if (definitions.groups.some(({ id, dependencies }) => id === ROOT && dependencies.length > 0)) {
    throw new MesarchError("invalid", "the root group cannot have dependencies", { remedy: "Move them to its services or groups." });
  }
  const own = project === undefined ? { principal: user.principal } : requireProject(services.queries, project);
  const owners = await inTurns(affectedOwnersInSteps(services.queries, definitions));
  await requireAll(
    user,
    "change",
    [own, ...owners].map((owner) => ({ owner, id: project?.id })),
  );
  if (context.lacksIsolation !== undefined && options.isBeforeIsolation !== true) {
    await refuseUnenforcedFields(definitions.apps, (id) => services.queries.definition(id)?.app, context.lacksIsolation);
  }
  const authorized = new Set([own, ...owners].map(({ principal }) => principal));
  const written = [...definitions.apps, ...definitions.groups].flatMap(({ id, dependencies }) => [id, ...dependencies]);
  const ids = definitions.apps.map(({ id }) => id);
  const checkAndRun: typeof apply = function* (...args) {
    // Another tenant may have taken one of the ids or their groups while this request waited for its turn.
    if ((yield* affectedOwnersInSteps(services.queries, definitions)).some(({ principal }) => !authorized.has(principal))) {
      throw new MesarchError("conflict", "the services changed while the request was being authorized", { remedy: "Repeat the request." });
    }
    yield* names.checkFree(ids, own.principal);
    return yield* run(...args);
  };
  const result = await commandAs(context, user, written, options, (checked) => {
    const owner = checked.owners?.values().find(({ principal }) => principal === own.principal) ?? own;
    return services.apply(definitions, { ...options, ...checked, owner }, checkAndRun);
  });
  return { ...result, warnings: [...result.warnings, ...(await inTurns(names.warningsOf(ids)))] };
}

/** Runs a command on an existing service or group, as far as the caller may. */
export async function changeAs(
  context: ApiContext,
  user: User,
  ids: readonly string[],
  options: ChangeOptions,
  run: (options: ChangeOptions) => Promise<ChangeResult>,
): Promise<ChangeResult> {
  await requireOnServices(context, user, "stop", ids);
  const { queries } = context.services;
  const groups = ids.filter((id) => queries.definition(id) === undefined);
  await requireVisible(
    context,
    user,
    groups.flatMap((id) => servicesWithin(queries, id)),
  );
  return commandAs(context, user, ids, options, run);
}

/** For services that a request affects without naming them. Call it before a dry run, whose errors can describe them. */
export async function requireVisible({ services }: ApiContext, user: User, ids: readonly string[]): Promise<void> {
  const targets = ids.flatMap((id) => services.queries.definition(id) ?? []).map(targetOf);
  if ((await user.may("view", targets)).includes(false)) throw hiddenRefusal(user);
}

function hiddenRefusal({ principal }: User): MesarchError {
  return new MesarchError("refused", `the request affects services or groups that principal '${principal}' may not view`, {
    remedy: "Limit it to your own services and groups.",
  });
}

/** Ids that name no service are skipped. */
export async function requireOnServices(context: ApiContext, user: User, action: "stop" | "change", ids: readonly string[]): Promise<void> {
  const existing = [...new Set(ids)].filter((id) => context.services.queries.definition(id) !== undefined);
  const visible = new Set((await visibleServices(context, user, existing)).map(({ id }) => id));
  const hidden = existing.find((id) => !visible.has(id));
  if (hidden !== undefined) throw notFound(hidden);
  await requireAll(
    user,
    action,
    existing.map((id) => targetOf(context.services.queries.definition(id)!)),
  );
}

/** `written` are the ids in the request. Neither an error nor the result shows what the caller may not view or read. */
async function commandAs(
  context: ApiContext,
  user: User,
  written: readonly string[],
  options: ChangeOptions,
  run: (options: ChangeOptions) => Promise<ChangeResult>,
): Promise<ChangeResult> {
  try {
    const { project } = user;
    const admit = project && ((proposal: ChangeResult): void => admitChanges(context.services.queries, project, proposal));
    const rights = { isAdmin: await isAdmin(user), author: authorOf(user), caller: asAuthor(user), admit, project };
    await takeTurn();
    const launchChecks: (() => void)[] = [];
    const planned = await run({ ...rights, force: true, dryRun: true, deferLaunchCheck: (check) => void launchChecks.push(check) });
    const named = new Set(written);
    await requireVisible(
      context,
      user,
      planned.changes.flatMap(({ id }) => (named.has(id) ? [] : [id])),
    );
    for (const check of launchChecks) await takeTurn().then(check);
    const withoutImageVolumes = await withoutRightToReserve(context, user, planned);
    const owners = await authorize(context, user, planned);
    const redacted = await unreadableServices(user, planned);
    // The command fails if its effects are no longer those of the dry run.
    const commit = async (): Promise<ChangeResult> => {
      await takeTurn();
      return run({ ...options, ...rights, trace: context.trace, authorized: planned, owners, withoutImageVolumes, deferLaunchCheck: () => {} });
    };
    // A dry run precedes the upload of the images.
    const uploads = options.dryRun === true ? undefined : context.uploads;
    const result = await (uploads?.withImagesOf(planned.changes, project?.owner ?? user.principal, project?.id, commit) ?? commit());
    return { ...result, changes: result.changes.map((change) => (redacted.has(change.id) ? redactChange(change) : change)) };
  } catch (error) {
    throw await withoutHiddenNames(context.services.queries, user, error, written);
  }
}

async function unreadableServices(user: User, { changes }: ChangeResult): Promise<Set<string>> {
  const existing = changes.filter(({ owner }) => owner !== undefined);
  const mayRead = await user.may(
    "readSecrets",
    existing.map(({ owner, before }) => targetOf({ owner: owner!, app: before })),
  );
  return new Set(existing.flatMap(({ id }, i) => (mayRead[i] === true ? [] : [id])));
}

function redactChange(change: ServiceChange): ServiceChange {
  const [before, after] = [change.before, change.after].map((app) => app && definitionWithoutSecrets(app));
  return { ...change, before, after, differences: before && after ? differences(before, after) : [] };
}

/** Authorizes each effect of a dry run. Returns the owners with the rights that the masters have recorded, by service id. */
async function authorize(context: ApiContext, user: User, planned: ChangeResult): Promise<Map<string, Owner>> {
  const existing = (changes: readonly ServiceChange[]): OwnedTarget[] =>
    changes.flatMap(({ owner, before }) => (owner === undefined ? [] : [targetOf({ owner, app: before })]));
  const starting = planned.changes.filter((change) => !onlyStops(change));
  const groups = planned.groups.flatMap(({ id, owner }) => (owner === undefined || id === ROOT ? [] : [{ owner, id }]));
  await requireAll(user, "stop", [...existing(planned.changes), ...groups]);
  await requireAll(user, "change", existing(starting));
  const owners = new Map<string, Owner>();
  const succeedsAdmins = await isAdmin(user);
  // An unchanged definition is checked too: applying it again is how revoked rights are renewed.
  const renews = ({ principal, defaultUser }: Owner): boolean =>
    principal === user.principal || (succeedsAdmins && principal !== "" && defaultUser === undefined);
  for (const change of planned.changes) {
    const { id, after, action, owner } = change;
    const isRenewal = action === "none" && renews(owner!);
    if (after !== undefined && (isRenewal || !onlyStops(change))) owners.set(id, await authorizeLaunch(context, user, after, owner));
  }
  return owners;
}

/** The framework adds a volume for an image's `VOLUME` at the first launch, so the caller's right to that is checked in advance. */
async function withoutRightToReserve(context: ApiContext, user: User, { changes }: ChangeResult): Promise<Set<string>> {
  const refused = new Set<string>();
  for (const change of changes) {
    const { id, after } = change;
    if (after === undefined || onlyStops(change) || isStateful(after) || !wantsImageVolumes(after)) continue;
    await authorizeLaunch(context, user, withImageVolumes(after, []), change.owner).catch((error: unknown) => {
      if (!(error instanceof MesarchError) || error.code !== "refused") throw error;
      refused.add(id);
    });
  }
  return refused;
}

/** The default role of a service with volumes is not among the roles that a tenant has by default. */
async function authorizeLaunch({ services }: ApiContext, user: User, app: App, existing: Owner | undefined): Promise<Owner> {
  await takeTurn();
  const owner = existing ?? (user.project && requireProject(services.queries, user.project, roleOf(app)));
  try {
    return await user.authorizeLaunch({ ...launchRequestOf(app), owner });
  } catch (error) {
    if (!(error instanceof MesarchError) || error.code !== "refused") throw error;
    const needsRole = isStateful(app) && app.role === undefined;
    const remedy = needsRole
      ? "Set the field role to one of your own roles, because volumes need a reservation. In a Compose file, add x-mesarch: { role: NAME }."
      : error.remedy;
    throw new MesarchError("refused", `${app.id}: ${error.message}`, { remedy, cause: error });
  }
}

/** Removing a service with volumes destroys them, which the permission to stop it does not cover. */
function onlyStops({ action, before, after, differences }: ServiceChange): boolean {
  if (action === "stop") return !isStateful(before!);
  return action === "none" || (action === "scale" && differences.length === 1 && after!.instances < before!.instances);
}

export async function requireAll(user: User, action: "stop" | "change", targets: readonly NamedTarget[]): Promise<void> {
  const denied = (await user.may(action, targets)).indexOf(false);
  if (denied < 0) return;
  // The masters' reason can name the target's user.
  if (targets[denied]!.owner.principal !== user.principal && (await user.may("view", [targets[denied]!]))[0] !== true) throw hiddenRefusal(user);
  await user.require(action, targets[denied]!);
}

function unchanged(app: App): App {
  return app;
}

export async function maySeeAll(user: User): Promise<boolean> {
  const [isAllowed] = await user.may("view", [{ owner: { principal: "" } }]);
  return isAllowed === true;
}

/** On a cluster without authentication, cron cannot be distinguished from other callers. */
export async function isCron({ cronPrincipal }: ApiContext, user: User): Promise<boolean> {
  const { principal } = user;
  if (principal === "") return isAdmin(user);
  // A viewer or an operator of the same name may not read even its own secrets.
  const [mayReadOwn] = await user.may("readSecrets", [{ owner: { principal } }]);
  return mayReadOwn === true && principal === (await cronPrincipal());
}

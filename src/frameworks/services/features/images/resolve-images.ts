/** Resolves the tags of a change before the machine carries it out. */
import { shortDigest } from "../../../../core/model/images/image-pins.ts";
import { shareKeyOf } from "../../../../core/model/bounds/share-key.ts";
import { type ApiRequest, MesarchError, systemClock, type User } from "../../../../sdk/index.ts";
import { withDeadline } from "../../../../util/async/abort.ts";
import { printable } from "../../../../util/base/printable.ts";
import { takeTurn } from "../../../common/turns.ts";
import type { App } from "../../definitions/app.ts";
import { tagOf } from "../../machine/changes/image-digests.ts";
import type { ChangeOptions, ChangeResult, ResolvedImage } from "../../views.ts";
import { type ApiContext, changeAs } from "../../api/access.ts";
import { servicesWithin } from "../../api/hidden-names.ts";
import { changeOptions, flag } from "../../api/requests.ts";
import { type Resolution, type TagResolver, unasked } from "./tag-resolver.ts";

export interface TagsContext extends ApiContext {
  /** Without it, no tag is resolved before a launch. */
  readonly tags?: TagResolver;
}

interface ImageChoice {
  /** Returns the definition that the change gives a service, unless its tag is not to be resolved. */
  readonly appOf: (id: string) => App | undefined;
  /** Whether the service keeps the image that it has under the same reference. */
  readonly keeps?: (id: string) => boolean;
  /** Refuses the change if a service would keep an old image, unless `keeps` asks for that. Default false, which only warns. */
  readonly refusesOldImages?: boolean;
}

/** For all tags of one request. */
const TIMEOUT_MS = 10_000;
const CONCURRENCY = 8;
const MAX_WARNINGS = 20;

type Run = (options: ChangeOptions) => Promise<ChangeResult>;

/** The parameter `resolveImages` asks for resolution. Each `keepImage` names a service that keeps its image, or is `*` for all. */
export function applyWithImages(context: TagsContext, request: ApiRequest, apps: readonly App[], run: Run): Promise<ChangeResult> {
  if (!flag(request, "resolveImages") || !apps.some(tagOf)) return run({});
  const byId = new Map(apps.map((app) => [app.id, app]));
  const kept = new Set(request.query.getAll("keepImage"));
  const keeps = (id: string): boolean => kept.has(id) || kept.has("*");
  return withResolvedImages(context, request.user, { appOf: (id) => byId.get(id), keeps, refusesOldImages: true }, run);
}

/** A service with `forcePullImage` gets the current image of its tag. */
export function restartWithImages(context: TagsContext, request: ApiRequest, id: string): Promise<ChangeResult> {
  const { services } = context;
  const appOf = (each: string): App | undefined => {
    const app = services.queries.definition(each)?.app;
    return app?.container?.docker?.forcePullImage === true && tagOf(app) !== undefined ? app : undefined;
  };
  const run: Run = ({ images, ...options }) =>
    changeAs(context, request.user, [id], { ...changeOptions(request), ...options }, (checked) => services.restart(id, { ...checked, images }));
  return [id, ...servicesWithin(services.queries, id)].some(appOf) ? withResolvedImages(context, request.user, { appOf }, run) : run({});
}

/** `run` authorizes and makes the change. Its dry run comes first, so that no agent is asked for a caller who may not make the change. */
async function withResolvedImages(
  context: TagsContext,
  user: User,
  { appOf, keeps = (): boolean => false, refusesOldImages = false }: ImageChoice,
  run: Run,
): Promise<ChangeResult> {
  const { queries } = context.services;
  const { changes } = await run({ dryRun: true, force: true });
  const agents = (await context.cluster?.read())?.agents ?? [];
  const images = new Map<string, ResolvedImage>();
  const errors = new Map<string, string>();
  const unresolved: string[] = [];
  const resolutions = new Map<string, Promise<Resolution>>();
  using deadline = withDeadline(context.signal, TIMEOUT_MS, systemClock);

  const resolve = async (app: App, principal: string): Promise<void> => {
    const deployed = queries.definition(app.id)?.app;
    if (keeps(app.id) && deployed !== undefined && tagOf(deployed) === tagOf(app)) return void images.set(app.id, {});
    await takeTurn();
    const request = queries.tagRequest(app, principal, agents);
    if (request === undefined || context.tags === undefined) return;
    // Services with the same tag get the same image, even during a push.
    const key = JSON.stringify([request.reference, request.credentials, request.owner, request.project]);
    if (!resolutions.has(key)) resolutions.set(key, context.tags.resolve(request, shareKeyOf(user), deadline.signal));
    const found = await resolutions.get(key)!;
    // A service that has a digest must not be reported as unchanged.
    const isUnanswered = (found.digest ?? found.error) === undefined && deployed?.imageDigest !== undefined;
    const { digest, error, isUnreachable, isUnasked } = isUnanswered ? unasked("no connected agent pulls it from an image registry") : found;
    if (error !== undefined && isUnasked !== true) unresolved.push(app.id);
    if (digest !== undefined || isUnreachable === true) images.set(app.id, { digest });
    if (error !== undefined) errors.set(app.id, error);
  };
  const queue = changes.values();
  const work = async (): Promise<void> => {
    for (const { id, owner } of queue) {
      const app = appOf(id);
      if (app !== undefined && tagOf(app) !== undefined) await resolve(app, owner?.principal ?? user.project?.owner ?? user.principal);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));

  if (refusesOldImages && errors.keys().some((id) => !keeps(id))) {
    const preview = await run({ images, dryRun: true, force: true });
    const stale = preview.changes.find(({ id, after }) => errors.has(id) && !keeps(id) && after?.imageDigest !== undefined)?.after;
    if (stale !== undefined) {
      throw new MesarchError(
        "conflict",
        `${stale.id} would keep the image ${shortDigest(stale.imageDigest!)}, ${reasonOf(stale, errors.get(stale.id)!)}`,
        {
          remedy: "Apply again when the tag can be resolved. To keep that image, add --pull missing.",
        },
      );
    }
  }
  const result = await run({ images });
  const warnings = result.changes.flatMap(({ id, after }) => (after !== undefined && errors.has(id) ? [warningOf(after, errors.get(id)!)] : []));
  return { ...result, unresolved, warnings: [...result.warnings, ...warnings.slice(0, MAX_WARNINGS)] };
}

function warningOf(app: App, error: string): string {
  const outcome = app.imageDigest === undefined ? "runs the image that its first task finds" : `keeps the image ${shortDigest(app.imageDigest)}`;
  return `${app.id} ${outcome}, ${reasonOf(app, error)}`;
}

function reasonOf(app: App, error: string): string {
  return `because ${tagOf(app)} cannot be resolved: ${printable(error).slice(0, 500)}`;
}

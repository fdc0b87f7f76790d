/** Explains from the state of the cluster why instances wait, or would wait after a change. */
import { ancestorsOf } from "../../../core/model/offers/roles.ts";
import { isUnhealthy } from "../../../core/model/workload-health.ts";
import type { User } from "../../../sdk/index.ts";
import { inTurns } from "../../common/turns.ts";
import { describeFor, LAUNCH_PENDING, type Settings } from "../../common/waiting/describe.ts";
import { type Cause, type Explanation, withRemedy } from "../../common/waiting/explanation.ts";
import { type Shortfall, Trial } from "../../common/waiting/trial.ts";
import { type App, roleOf, usesHostNetwork } from "../definitions/app.ts";
import { silenceHoldOf } from "../definitions/strategies.ts";
import { withHealth } from "../health.ts";
import type { Finding } from "../machine/views/demands.ts";
import type { Notice, ServiceChange, ServiceView, Waiting } from "../views.ts";
import { type ApiContext, visibleServices } from "./access.ts";
import { visibleRemovals } from "./removals.ts";
import { keptAdvice } from "../kept-advice.ts";
import { COMPOSE_RESERVATIONS } from "../definitions/compose-defaults.ts";

/** One request explains at most this many services. The others keep the task tracker's reason. */
const MAX_EXPLAINED = 50;
/** For each service. */
const MAX_WAITS = 20;
const MAX_DEPENDENCIES = 10;
/** Service ports from this one up are meant for load balancers. */
const FIRST_SERVICE_PORT = 10_000;
/** Stopping the old instance first would remove these causes. */
const CAUSES_OF_OVERLAP: ReadonlySet<Cause["code"]> = new Set(["quota_limit", "quota_guarantees", "port_held_by_old_instance", "in_use"]);
const CAUSES_OF_KEPT_VOLUMES: ReadonlySet<Cause["code"]> = new Set(["quota_limit", "in_use", "reserved"]);
const STOP_FIRST = "Or let the update stop old instances first: lower upgradeStrategy.minimumHealthCapacity, to 0 for a single instance.";
const COMPOSE_MEMORY_DEFAULT =
  `A Compose service without mem_reservation reserves ${COMPOSE_RESERVATIONS.mem} MiB. ` +
  "To change that for a whole file, add x-mesarch: { defaultMemReservation: 64m } at its top level.";
const COMPOSE_SETTINGS: Settings = {
  cpus: "deploy.resources.reservations.cpus in its Compose file, or cpus in its definition",
  mem: "mem_reservation in its Compose file, or mem in its definition",
  disk: "the x-mesarch.size of its volumes in its Compose file, or their size or disk in its definition",
};

export async function explainServices<View extends ServiceView>(context: ApiContext, user: User, views: readonly View[]): Promise<View[]> {
  const troubled = views.filter(needsExplanation).slice(0, MAX_EXPLAINED);
  const trial = troubled.some(needsAgent) ? await startTrial(context) : undefined;
  const explained = new Map<View, View>();
  for (const view of troubled) {
    const notices = [...(view.notices ?? []), ...(await dependencyNotices(context, user, view))];
    explained.set(view, withHealth({ ...view, ...(trial && (await explainWaits(context, user, trial, view))), notices }));
  }
  return views.map((view) => explained.get(view) ?? view);
}

function needsExplanation(view: ServiceView): boolean {
  return needsAgent(view) || (view.status !== "removing" && view.counts.updated < view.desired);
}

/** Returns a warning for each service of a dry run whose instances would wait. */
export async function forecast(context: ApiContext, user: User, changes: readonly ServiceChange[]): Promise<string[]> {
  const trial = changes.some(({ after, runsStep }) => (after?.instances ?? 0) > 0 || runsStep) ? await startTrial(context) : undefined;
  if (trial === undefined) return [];
  const removalsFirst = changes.toSorted((a, b) => Number(b.action === "stop") - Number(a.action === "stop"));
  const warnings: string[] = [];
  for (const change of removalsFirst.slice(0, MAX_EXPLAINED)) {
    const finding = await inTurns(context.services.queries.tryChange(trial, change, user.project?.owner ?? user.principal));
    if (finding === undefined) continue;
    const { placed } = finding.outcome;
    const subject =
      placed === 0 || finding.volumeHost !== undefined ? "would wait" : `has room for ${placed} of ${change.after!.instances} instances`;
    warnings.push(`${change.id} ${subject}: ${withRemedy(await explainFinding(context, user, change.after, finding))}`);
  }
  return warnings;
}

/** In Marathon's format, `port: 80` without `requirePorts` opens nothing on port 80, which surprises newcomers. */
export function unopenedPortWarnings(changes: readonly ServiceChange[]): string[] {
  return changes.flatMap(({ id, action, after: app }) => {
    if (app === undefined || (action !== "start" && action !== "restart") || !usesHostNetwork(app) || (app.routes ?? app.labelRoutes) !== undefined)
      return [];
    const position = app.ports.findIndex(({ hostPort, servicePort }) => hostPort === 0 && servicePort > 0 && servicePort < FIRST_SERVICE_PORT);
    if (position < 0) return [];
    const port = app.ports[position]!.servicePort;
    return [`${id} does not get port ${port}, but any free port in $PORT${position}. To serve clients on port ${port}, give it routes.`];
  });
}

/** Names the services that wait longer for a silent host because of a field whose main purpose is another. */
export function lateReplacementWarnings(changes: readonly ServiceChange[]): string[] {
  return changes.flatMap(({ id, action, after: app }) => {
    if (app === undefined || action === "none" || app.instances === 0 || app.everyHost === true || app.volumesFrom !== undefined) return [];
    if (app.unreachableStrategy === "disabled" || app.unreachableStrategy.replaceWhenSilent === false) return [];
    if (app.hostPathPolicy === "wait" || app.hostPathPolicy === "auto") return [];
    const hold = silenceHoldOf(app);
    if (hold === undefined) return [];
    const [cause, remedy] =
      hold === "delay"
        ? ["inactiveAfterSeconds is above 0", "set that to 0"]
        : ["maximumOverCapacity is 0", "set unreachableStrategy.replaceWhenSilent to true"];
    return [
      `${id}: an instance on a silent host is not replaced before its agent is unreachable, because ${cause}. To replace it sooner, ${remedy}.`,
    ];
  });
}

async function startTrial({ cluster }: ApiContext): Promise<Trial | undefined> {
  const snapshot = await cluster?.read();
  return snapshot && new Trial(snapshot);
}

function needsAgent({ waiting, releaseStep }: ServiceView): boolean {
  return releaseStep?.state === "waiting" || waiting.some(({ code }) => code === "offers");
}

/** A dependency that does not work is the likely cause, both when a rollout waits for it and when instances fail. */
async function dependencyNotices(context: ApiContext, user: User, { id }: ServiceView): Promise<Notice[]> {
  const { queries } = context.services;
  const ids = queries.dependencies(id).slice(0, MAX_DEPENDENCIES);
  const visible = ids.length === 0 ? [] : await visibleServices(context, user, ids);
  return visible.flatMap((dependency): Notice[] => {
    const { health, rollout } = queries.service(dependency.id) ?? {};
    const state = health?.state;
    // In a chain of dependencies, it only waits for its turn.
    if (state === "waiting" && rollout?.state === "blocked") return [];
    if (state === undefined || !(isUnhealthy(state) || state === "suspended")) return [];
    const message = `its dependency ${dependency.id} is ${state}. See mesarch service status ${dependency.id}`;
    return [{ code: "dependency_unhealthy", message, indexes: [] }];
  });
}

async function explainWaits(context: ApiContext, user: User, trial: Trial, view: ServiceView): Promise<Partial<ServiceView>> {
  const { queries } = context.services;
  const { id, app, owner, releaseStep } = view;
  const waiting = [...view.waiting];
  for (const [position, wait] of view.waiting.slice(0, MAX_WAITS).entries()) {
    if (wait.code === "offers")
      waiting[position] = await explainWait(context, user, app, wait, await inTurns(queries.tryWaiting(trial, id, wait.indexes)));
  }
  if (releaseStep?.state !== "waiting" || waiting.some(({ code }) => code === "holder")) return { waiting };
  const outcome = await inTurns(queries.tryStep(trial, app, owner.principal));
  const message = typeof outcome === "string" ? LAUNCH_PENDING : withRemedy(await describeShortfall(user, app, outcome));
  return outcome === "unknown" ? { waiting } : { waiting, releaseStep: { ...releaseStep, message } };
}

async function explainWait(context: ApiContext, user: User, app: App, wait: Waiting, finding: Finding | undefined): Promise<Waiting> {
  const { outcome = "fits", volumeHost, home, overlaps = false } = finding ?? {};
  if (typeof outcome === "string") return outcome === "fits" && (volumeHost ?? home) === undefined ? { ...wait, message: LAUNCH_PENDING } : wait;
  return {
    ...wait,
    ...(await explainFinding(context, user, app, { outcome, volumeHost, home, overlaps })),
    indexes: wait.indexes.slice(outcome.placed),
  };
}

async function explainFinding(context: ApiContext, user: User, app: App | undefined, finding: Finding<Shortfall>): Promise<Explanation> {
  const { outcome, volumeHost, home, overlaps } = finding;
  const { message, remedy: general, causes } = await describeShortfall(user, app, outcome);
  const remedy = general + (await keptVolumeAdvice(context, user, outcome));
  if (home !== undefined) return { message: `${home.message}: ${message}`, remedy: `${remedy} ${home.remedy}`, causes };
  return {
    message: volumeHost === undefined ? message : `waiting for its volume on ${volumeHost}: ${message}`,
    remedy: overlaps && causes.some(({ code }) => CAUSES_OF_OVERLAP.has(code)) ? `${remedy} ${STOP_FIRST}` : remedy,
    causes,
  };
}

/** Kept volumes hold only disk space. They count toward the quota of their own role and of its ancestors. */
async function keptVolumeAdvice(context: ApiContext, user: User, { obstacles }: Shortfall): Promise<string> {
  const lacks = obstacles.filter(({ code, subject }) => subject === "disk" && CAUSES_OF_KEPT_VOLUMES.has(code));
  if (lacks.length === 0) return "";
  const quotas = new Set(lacks.map(({ quota }) => quota?.role));
  const counts = (role: string): boolean => [undefined, role, ...ancestorsOf(role)].some((each) => quotas.has(each));
  const kept = (await visibleRemovals(context, user)).flatMap(({ app }) => (counts(roleOf(app)) ? [app.id] : []));
  return keptAdvice(kept, "disk space");
}

/** A definition does not record that it came from a Compose file, but all of those have `resourceLimits.mem`. */
async function describeShortfall(user: User, app: App | undefined, shortfall: Shortfall): Promise<Explanation> {
  if (app?.resourceLimits?.mem === undefined) return describeFor(user, shortfall);
  const explanation = await describeFor(user, shortfall, COMPOSE_SETTINGS);
  // The defaults of the other services matter too, unless this one is too large for an empty host.
  const isDefault = app.mem === COMPOSE_RESERVATIONS.mem;
  const lacksMemory = shortfall.obstacles.some(({ code, subject }) => subject === "mem" && (code !== "too_small" || isDefault));
  return lacksMemory ? { ...explanation, remedy: `${explanation.remedy} ${COMPOSE_MEMORY_DEFAULT}`.trim() } : explanation;
}

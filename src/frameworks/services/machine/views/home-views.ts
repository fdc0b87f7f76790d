/** Explains where a service's host paths are, what the loss of that host does, and which paths have stayed behind. */
import { FACT_LIMITS } from "../../../../core/model/images/image-facts.ts";
import { type App, isStateful, isStep } from "../../definitions/app.ts";
import { hostPathsOf, withoutDisposable } from "../../definitions/host-paths.ts";
import type { HostPathView, Notice, ServiceChange, Waiting } from "../../views.ts";
import { describeLeft } from "../instances/home-records.ts";
import type { HomeRecord } from "../records.ts";
import { firstIndexOf, homeOf, staysForUpdate, tyingPaths, waitsForHome, wouldWait } from "../rules/homes.ts";
import { isSingle, mayBeDatabase } from "../rules/unset-policy.ts";
import { capacityOf } from "../rules/rollout.ts";
import { stopsFirst } from "../volumes/guests/holders.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { type HomeObstacle, obstacleAt, requiredHome, strandedHome } from "../tasks/required-homes.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { isPinnedTo } from "../../../common/constraints.ts";

const LEFT_SHOWN_MS = 7 * 86_400_000;
/** Bounds the waits and the warnings of one service. */
const MAX_MESSAGES = 10;

const OBSTACLES: Readonly<Record<HomeObstacle, string>> = {
  lost: "which is lost. It continues with its data when that host returns",
  drained: "which is drained or deactivated. It continues with its data when that agent is activated",
  constraint: "which does not meet the service's constraints",
  holder: "but the volumes that it shares are on another host",
};

export function hostPathViews(state: State, service: Service): HostPathView[] {
  const policy = waitsForHome(service) ? "wait" : "replace";
  const homes = [...service.homes.keys()]
    .sort((a, b) => a - b)
    .flatMap((index) => homeOf(service, index) ?? strandedHome(state, service, index) ?? []);
  return homes.map((home) => {
    const { index, agentId, host, since, left } = home;
    const leftBehind =
      left !== undefined && state.now < since + LEFT_SHOWN_MS ? { ...left, at: since, message: describeLeft(left, host) } : undefined;
    return { index, agentId, host, paths: pathsOf(state, home), policy, leftBehind };
  });
}

export function hostPathNotices(service: Service, views: readonly HostPathView[]): Notice[] {
  const { app } = currentVersion(service);
  const { indexes } = service.record;
  const home = service.homes.get(firstIndexOf(service));
  const left = views.flatMap(({ index, leftBehind }): Notice[] =>
    leftBehind === undefined ? [] : [{ code: "host_path_left", message: leftBehind.message, indexes: [index] }],
  );
  const message = home === undefined || home.isReleased === true ? undefined : describePolicy(app, home);
  return [...left.slice(0, MAX_MESSAGES), ...(message === undefined ? [] : [{ code: "host_path", message, indexes } as const])];
}

/** For a change whose instances have not started. */
export function forecastPolicy(state: State, { id, after }: ServiceChange): string | undefined {
  const service = state.services.get(id);
  const home = service?.homes.get(firstIndexOf(service));
  if (after === undefined) return undefined;
  const isKnown = home !== undefined && home.isReleased !== true && sameContent(hostPathsOf(after), hostPathsOf(currentVersion(service!).app));
  return describePolicy(after, isKnown ? home : undefined);
}

function describePolicy(app: App, home: HomeRecord | undefined): string | undefined {
  const { writable, data: all } = hostPathsOf(app);
  const data = app.hostPathPolicy === "auto" ? withoutDisposable(all, app) : all;
  const paths = home === undefined ? (app.hostPathPolicy === "wait" ? writable : data) : tyingPaths(home, app, app.hostPathPolicy);
  if (isStep(app) || paths.length + data.length === 0) return undefined;
  if (paths.length === 0) return `${listOf(data)} holds no data on a local disk, so an instance may be replaced on any host`;
  const subject = isSingle(app) ? `stays on ${home?.host ?? "its host"}` : "each instance stays on its host";
  return `${subject}, where it writes to ${listOf(paths)}. If that host is lost or drained, ${outcomeOf(app, home)}${updateNote(app, home)}`;
}

/** For a database whose `upgradeStrategy` would start the new instance beside the old one. */
function updateNote(app: App, home: HomeRecord | undefined): string {
  const overlaps = app.instances > 0 && capacityOf(app.instances, app.upgradeStrategy, isStateful(app) || stopsFirst(app)).maxTotal > app.instances;
  if (!overlaps || !(app.hostPathPolicy === "auto" || app.hostPathPolicy === "wait" || mayBeDatabase(home))) return "";
  return app.hostPathPolicy === "replace"
    ? ". In an update, two instances use those files at once. For a database, set upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 }"
    : ". An update stops the old instance first, whatever its upgradeStrategy";
}

function outcomeOf(app: App, home: HomeRecord | undefined): string {
  const isChosen = app.hostPathPolicy === "wait" || app.hostPathPolicy === "replace";
  const choice = isChosen ? "" : ". To change that, set hostPathPolicy: replace";
  if (wouldWait(app, home)) return `it waits for that host${choice}`;
  if (app.hostPathPolicy === "auto") return `it waits for that host, unless those files are on a network share${choice}`;
  if (isStateful(app) || app.volumesFrom !== undefined) return "it follows its volumes, whose copies and backups lack those files";
  const delay = app.unreachableStrategy === "disabled" ? " (after a loss, only once the agent is marked as gone)" : "";
  const replaced = `is replaced on another host${delay}, and those files stay behind`;
  const isPinned = home !== undefined && app.constraints.some((constraint) => isPinnedTo(constraint, home.host));
  if (isPinned) return "it waits, because a constraint names that host";
  if (isChosen) return `it ${replaced}`;
  if (home === undefined && isSingle(app) && app.container?.docker !== undefined) {
    return `it waits if that is a local directory at a VOLUME of its image. Otherwise it ${replaced}. To choose, set hostPathPolicy`;
  }
  return `it ${replaced}. To change that, set hostPathPolicy: wait`;
}

/** The indexes that wait until their home can take them, or until their owner releases them. */
export function homeWaits(state: State, service: Service): Waiting[] {
  const { runVersion } = currentVersion(service);
  const waits = new Map<number, Waiting>();
  const isPatient = waitsForHome(service);
  for (const { record, phase, homeWait } of service.instances.values()) {
    if (waits.size >= MAX_MESSAGES) break;
    if (!isPatient && (phase !== "waiting" || homeWait === undefined)) continue;
    const home = requiredHome(state, service, record.index, runVersion);
    const obstacle = home && obstacleAt(state, service, home, runVersion);
    if (obstacle === undefined || (obstacle !== "lost" && phase !== "waiting" && record.runVersion === runVersion)) continue;
    const message = `${describeHomeWait(state, home!)}, ${OBSTACLES[obstacle]}`;
    waits.set(record.index, { code: "volume", message, remedy: releaseAdvice(home!), isForHome: true, indexes: [record.index] });
  }
  return [...waits.values()];
}

export function describeHomeWait(state: State, home: HomeRecord): string {
  return `waiting for ${listOf(pathsOf(state, home))} on ${home.host}`;
}

/** For an instance that does not leave a home without room. */
export function fullHomeAdvice(state: State, home: HomeRecord): string {
  const service = state.services.get(home.serviceId);
  if (service === undefined || !staysForUpdate(service, home.index)) return releaseAdvice(home);
  const undo = service.record.deployment?.rollbackTo === undefined ? "" : `To undo the update, run mesarch service rollback ${home.serviceId}. `;
  return `${undo}${releaseAdvice(home)} To allow that for every update, set hostPathPolicy: replace.`;
}

function releaseAdvice({ serviceId, index }: HomeRecord): string {
  return `To start elsewhere without those files, run mesarch data release ${serviceId} ${index}.`;
}

function pathsOf(state: State, home: HomeRecord): readonly string[] {
  const service = state.services.get(home.serviceId);
  const app = service && currentVersion(service).app;
  const tying = app === undefined ? [] : tyingPaths(home, app, app.hostPathPolicy);
  return tying.length > 0 ? tying.slice(0, FACT_LIMITS.directories) : home.paths.map(({ path }) => path);
}

function listOf(paths: readonly string[]): string {
  return paths.slice(0, FACT_LIMITS.directories).join(", ");
}

/** Decides whether a task must start on a home, or may start anywhere; see rules/homes.ts. */
import { type AgentReport, TaskState } from "../../../../sdk/index.ts";
import { firstObstacle } from "../../../common/placement/rule.ts";
import { agentRules } from "../../../common/placement/rules.ts";
import { type App, isStateful } from "../../definitions/app.ts";
import { instancesAt, orphansAt, strandedAt } from "../instances/home-records.ts";
import { withoutGrouping } from "../placement/home-rules.ts";
import { siblingsOf } from "../placement/placement.ts";
import type { HomeRecord } from "../records.ts";
import { firstIndexOf, homeOf, needsSoleUse, waitsForHome } from "../rules/homes.ts";
import { isSingle } from "../rules/unset-policy.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { guestsOf, holderOf, sharedVolumeOf } from "../volumes/guests/holders.ts";

/** Why a home cannot take an instance. `holder`: the volumes that a guest shares are on another host. */
export type HomeObstacle = "lost" | "drained" | "constraint" | "holder";

/** Patterns are costly to match, and each new report of an agent is a new object. */
const matches = new WeakMap<App, WeakMap<AgentReport, boolean>>();

/** An instance follows its existing volumes. New volumes are created on its home, or on that of a guest. */
export function requiredHome(state: State, service: Service, index: number, runVersion: string): HomeRecord | undefined {
  const { app } = service.versions.get(runVersion)!;
  if (service.volumes.has(index)) return undefined;
  const own = ownHome(state, service, index, runVersion);
  if (own !== undefined || !isStateful(app)) return own;
  const guests = guestsOf(state, app.id, service.record.owner.principal).sort((a, b) => Number(waitsForHome(b)) - Number(waitsForHome(a)));
  return guests.flatMap((guest) => ownHome(state, guest, firstIndexOf(guest), currentVersion(guest).runVersion) ?? [])[0];
}

/** For a release step or a one-off command, which would otherwise find an empty directory. That of a guest runs beside the holder. */
export function homeOfCommands(state: State, service: Service): HomeRecord | undefined {
  const { app, runVersion } = currentVersion(service);
  if (app.volumesFrom !== undefined || !(isSingle(app) || waitsForHome(service))) return undefined;
  return ownHome(state, service, firstIndexOf(service), runVersion);
}

function ownHome(state: State, service: Service, index: number, runVersion: string): HomeRecord | undefined {
  const home =
    homeOf(service, index, service.versions.get(runVersion)!.app) ?? strandedHome(state, service, index) ?? occupiedHome(state, service, index);
  return home !== undefined && (waitsForHome(service) || obstacleAt(state, service, home, runVersion) === undefined) ? home : undefined;
}

/** A released home keeps its index if the host goes out of contact before the instance has ended, because that may still be running. */
export function strandedHome(state: State, service: Service, index: number): HomeRecord | undefined {
  const home = service.homes.get(index);
  return home !== undefined && strandedAt(state, home).length > 0 && waitsForHome(service) ? home : undefined;
}

/** A release takes effect when the orphans there have ended, because the next instance could otherwise start beside one. */
function occupiedHome(state: State, service: Service, index: number): HomeRecord | undefined {
  const home = service.homes.get(index);
  if (home?.isReleased !== true || !needsSoleUse(service) || isLost(state, home)) return undefined;
  return orphansAt(state, home).some(({ status }) => status.state !== TaskState.TASK_UNREACHABLE) ? home : undefined;
}

export function obstacleAt(state: State, service: Service, home: HomeRecord, runVersion: string): HomeObstacle | undefined {
  const { agentId } = home;
  const holder = holderOf(state, service.versions.get(runVersion)!.app, home.owner);
  const shared = holder && sharedVolumeOf(holder);
  if (shared !== undefined && shared.agentId !== agentId) return "holder";
  if (isLost(state, home)) return "lost";
  if (state.roster.stateOf(agentId) !== "active") return "drained";
  // An instance that cannot leave also restarts during a maintenance window.
  if (state.placement.vacatedAgents.has(agentId) && !waitsForHome(service)) return "drained";
  return meetsConstraints(state, service, home, runVersion) ? undefined : "constraint";
}

function isLost(state: State, home: HomeRecord): boolean {
  const { silentHosts } = state.instances;
  if (state.roster.stateOf(home.agentId) === "removed") return true;
  if (silentHosts.diskFailureOf(home.agentId)?.includesWorkDirectory === true) return true;
  if ((silentHosts.get(home.agentId)?.since ?? Infinity) + state.settings.silenceMs <= state.now) return true;
  return instancesAt(state, home).some((instance) => instance.isLost || instance.phase === "unreachable");
}

function meetsConstraints(state: State, service: Service, home: HomeRecord, runVersion: string): boolean {
  const agent = state.roster.get(home.agentId);
  const { app } = service.versions.get(runVersion)!;
  // An instance of this version has met them there, and still counts in them.
  if (agent === undefined || instancesAt(state, home).some(({ record }) => record.runVersion === runVersion)) return true;
  const { constraints } = withoutGrouping(app);
  const results = matches.getOrInsertComputed(app, () => new WeakMap<AgentReport, boolean>());
  if (!results.has(agent)) results.set(agent, firstObstacle(agentRules(state.placement, app), agent) === undefined);
  if (results.get(agent) === false) return false;
  const withoutPatterns = constraints.filter(({ operator }) => !operator.endsWith("LIKE"));
  return state.placement.constraints.violated(withoutPatterns, agent, () => {}, siblingsOf(service, runVersion).spreads()) === undefined;
}

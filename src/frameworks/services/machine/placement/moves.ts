/**
 * Carries out the move of one instance for a better spread. The old instance stops only after the new one has stayed ready.
 *
 * Only the new instance's `movesFrom` is stored. A stored `isDisplaced` would make the next term vacate the old instance's whole agent.
 * An older release ignores `movesFrom`, finds two instances of one index, and keeps a ready one.
 */
import type { Placement } from "../../../../sdk/index.ts";
import { backoffMs } from "../../../../util/base/backoff.ts";
import type { Instance } from "../instances/instance-state.ts";
import { reviewInstance, stopInstance } from "../instances/instances.ts";
import { createInstance, requestMove } from "../tasks/launches.ts";
import { isOutOfContact } from "../instances/lifecycle.ts";
import { awaitedPortsOf } from "../rules/awaited-ports.ts";
import { isHeldForLoopback, isYetToListen } from "../rules/rollout-rules.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State, updateInstance } from "../state.ts";
import { recordInstanceEvent } from "../history/history.ts";
import { isArriving, isAtRest, tieOfService } from "./rebalance-rules.ts";
import type { Move, MoveBackoff } from "./rebalance-state.ts";

const OFFER_TIMEOUT_MS = 10_000;
/** A longer `progressDeadlineSeconds` takes its place. */
const READY_TIMEOUT_MS = 300_000;
const RECHECK_MS = 1_000;
export const FIRST_BACKOFF_MS = 60_000;
const MAX_BACKOFF_MS = 6 * 3_600_000;
const BACKOFF_FACTOR = 4;
const DISTURBED = "the service was scaled, or became unhealthy during the move";

export function beginMove(state: State, from: Instance, plannedHost: string, placement: Placement): void {
  const { service, record } = from;
  const to = createInstance(state, service, record.index, record.runVersion, { movesFrom: record.taskId });
  openMove(state, from, to, plannedHost);
  requestMove(state, to, placement);
}

/** Call it after loading. The store may hold only a part of a move's last step, and an older release may have ended the move. */
export function resumeMove(state: State, service: Service): void {
  for (const to of service.instances.values()) {
    if (!isArriving(to) || to.record.stopReason !== undefined) continue;
    const from = service.instances.get(to.record.movesFrom!);
    if (from === undefined || service.move !== undefined) updateInstance(state, to, { movesFrom: undefined });
    else openMove(state, from, to, undefined);
  }
}

/** Ends the service's move if it has succeeded, has failed, or is in the way. Call it before the rollout is planned. */
export function reviewMove(state: State, service: Service): void {
  const { move, moveBackoff } = service;
  if (moveBackoff !== undefined && moveBackoff.runVersion !== currentVersion(service).runVersion) service.moveBackoff = undefined;
  if (move === undefined) return;
  if (isRemoving(service)) return closeMove(state, move);
  if (service.instances.values().some(({ phase }) => phase === "unconfirmed")) return;
  const { from, to } = move;
  const deadline = deadlineOf(move);
  const failure = failureOf(to, state.now >= deadline);
  if (isLeavingAnyway(from)) return release(state, move);
  const isUnwanted = isDeploying(service) || tieOfService(service) !== undefined || isLeavingAnyway(to);
  // While the old instance does not serve, the new one may be all that its index has.
  if (!from.isReady && to.record.launch !== undefined) {
    if (failure !== undefined) backOff(state, to, service.moveBackoff, failure);
    if (isUnwanted || failure !== undefined) return release(state, move);
  } else if (failure !== undefined) return fail(state, move, failure);
  else if (isUnwanted) return cancel(state, move);
  // The extra instance may be the cause, for example if it has taken the last connections of a database.
  else if (!from.isReady || !isAtRest(state, service)) return to.record.launch === undefined ? cancel(state, move) : fail(state, move, DISTURBED);
  // After a failover, an instance can look ready although its host was lost together with the leader.
  else if (to.isAvailable && state.instances.silentHosts.isResponding(to.record.launch!.agentId)) return finish(state, move);
  state.deadlines.setEarlier(`service:${service.record.id}`, to.isAvailable ? state.now + RECHECK_MS : deadline);
}

/** Call it when an instance has failed before it was stable. If it had just moved, its replacement would otherwise move to the same host. */
export function noteEarlyFailure(state: State, instance: Instance): void {
  const { completedMove, record } = instance;
  if (completedMove !== undefined) backOff(state, instance, completedMove.earlierBackoff, `a new instance on ${record.launch!.host} soon failed`);
}

function openMove(state: State, from: Instance, to: Instance, plannedHost: string | undefined): void {
  const { service } = from;
  const { minReadySeconds } = currentVersion(service).app;
  const rules = {
    minReadyMs: minReadySeconds === undefined ? state.settings.minReadyMs : minReadySeconds * 1_000,
    needsPublishedAddress: from.record.isLoopbackOnly === false,
    awaitedPorts: awaitedPortsOf(from.app, [from]),
  };
  service.move = { from, to, since: state.now, rules, plannedHost };
  state.placement.rebalancing.moving.add(service);
  state.dirty.add(service);
}

function closeMove(state: State, { from: { service } }: Move): void {
  service.move = undefined;
  state.placement.rebalancing.moving.delete(service);
}

function deadlineOf({ to, since, rules }: Move): number {
  if (to.phase === "waiting") return since + OFFER_TIMEOUT_MS;
  const { progressDeadlineSeconds = 0 } = currentVersion(to.service).app;
  return since + Math.max(READY_TIMEOUT_MS, progressDeadlineSeconds * 1_000) + rules.minReadyMs!;
}

function failureOf(to: Instance, isOverdue: boolean): string | undefined {
  if (to.record.launch === undefined) {
    if (to.phase === "ended") return "a new instance could not be launched";
    return isOverdue ? "no other host had room for it within the quota" : undefined;
  }
  const subject = `a new instance on ${to.record.launch.host}`;
  if (to.phase === "ended") return `${subject} ended: ${to.status?.message || "its task is lost"}`;
  if (to.record.stopReason !== undefined) return `${subject} was stopped`;
  if (isOutOfContact(to)) return `${subject} went out of contact`;
  if (to.isCutOff === true) return `${subject} is cut off from the cluster network`;
  if (to.needsRestart) return `${subject} failed its health check`;
  // An update stops waiting for a port, because a new version may use none. Here the version is the same.
  if (isHeldForLoopback(to) || (to.isAvailable && isYetToListen(to))) return `${subject} did not listen where the old one does`;
  return isOverdue ? `${subject} did not become ready` : undefined;
}

function isLeavingAnyway({ phase, record, isLost, needsRestart }: Instance): boolean {
  return phase === "ended" || isLost || needsRestart || record.stopReason !== undefined || record.isDisplaced === true || record.isReplaced === true;
}

function finish(state: State, move: Move): void {
  const { from, to } = move;
  stopInstance(state, from, "rebalanced");
  recordInstanceEvent(state, to, "move", `moved from ${from.record.launch!.host} to ${to.record.launch!.host}, to spread the instances`);
  to.completedMove = { earlierBackoff: from.service.moveBackoff };
  from.service.moveBackoff = undefined;
  release(state, move);
}

/** Makes the new instance an ordinary one. If the old one still holds the index, the rollout keeps the better of the two. */
function release(state: State, move: Move): void {
  const { to } = move;
  if (to.phase === "waiting" || to.phase === "ended" || to.record.stopReason !== undefined) return cancel(state, move);
  closeMove(state, move);
  updateInstance(state, to, { movesFrom: undefined });
  reviewInstance(state, to);
}

function cancel(state: State, move: Move): void {
  const { to } = move;
  closeMove(state, move);
  if (to.phase !== "ended" && to.record.stopReason === undefined) stopInstance(state, to, "duplicate");
}

/** A lack of room is no event, because it can last for ever. */
function fail(state: State, move: Move, cause: string): void {
  const { from, to, plannedHost } = move;
  const { service, record } = from;
  backOff(state, to, service.moveBackoff, cause, plannedHost);
  if (to.record.launch !== undefined) recordInstanceEvent(state, to, "move", `stays on ${record.launch!.host}, because ${cause}`);
  cancel(state, move);
}

function backOff(state: State, { service, record }: Instance, earlier: MoveBackoff | undefined, cause: string, plannedHost?: string): void {
  const { failures = 0, failedHosts = new Set<string>() } = earlier ?? {};
  const host = record.launch?.host ?? plannedHost;
  if (host !== undefined) failedHosts.add(host);
  const until = state.now + backoffMs(failures, FIRST_BACKOFF_MS, MAX_BACKOFF_MS, BACKOFF_FACTOR);
  service.moveBackoff = { runVersion: record.runVersion, failures: failures + 1, failedAt: state.now, until, cause, failedHosts };
}

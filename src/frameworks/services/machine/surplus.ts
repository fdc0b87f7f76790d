/**
 * Brings an index back to one instance after a replacement for a silent host.
 *
 * For example, A is replaced by B, and A's host returns. If B has not been launched, A takes its index back. Otherwise both run until
 * A's host has been stable for a while, so that a flapping link needs no second replacement. Then A stops, or B if only A is ready.
 * If B's host is the silent one by then, B is marked as replaced, and A takes its index back without a launch.
 */
import { stopInstance } from "./instances.ts";
import { exclusivityOf, setReplaced } from "./replacements.ts";
import { currentVersion, type Instance, type Service, type State } from "./state.ts";

/** After this many times `hostStableMs`, a surplus instance gives up its room for an index that has found none. */
const YIELD_FACTOR = 10;
const RECHECK_MS = 1_000;

/** @param isPaused whether the rollout is paused, so that versions do not matter. */
export function resolveSurplus(state: State, service: Service, isPaused: boolean): void {
  const all = [...service.instances.values()];
  const replaced = all.filter(({ record }) => record.isReplaced === true);
  if (replaced.length === 0) return;
  const byIndex = Map.groupBy(all, ({ record }) => record.index);
  const indexes = new Set(service.record.indexes);
  const { runVersion } = currentVersion(service);
  const pairs: [original: Instance, replacement: Instance][] = [];
  // If several instances could take an index back, a ready one does.
  for (const instance of replaced.sort((a, b) => Number(b.isReady) - Number(a.isReady))) {
    const { record, isLost } = instance;
    const holders = byIndex.get(record.index)!.filter(holdsIndex);
    const replacement = holders.find((each) => isPaused || each.record.runVersion === record.runVersion);
    const isUpdated = record.runVersion !== runVersion && holders.some((each) => each.isAvailable && each.record.runVersion === runVersion);
    if (record.stopReason !== undefined) {
      if (!isLost || exclusivityOf(service) !== undefined) setReplaced(state, instance, false);
    } else if (!indexes.has(record.index)) stopInstance(state, instance, "scaled");
    else if (isUpdated && !isPaused) stopInstance(state, instance, "updated");
    else if (replacement === undefined) {
      if (!isLost || exclusivityOf(service) !== undefined) setReplaced(state, instance, false);
    } else if (!isLost) pairs.push([instance, replacement]);
  }
  let lackingRoom = state.isStoreFull ? 0 : [...byIndex.values()].filter(lacksRoom).length;
  for (const [original, replacement] of pairs) {
    if (holdsIndex(replacement) && stopOneOf(state, original, replacement, lackingRoom > 0)) lackingRoom -= 1;
  }
}

/** Returns whether it stopped one. */
function stopOneOf(state: State, original: Instance, replacement: Instance, isRoomNeeded: boolean): boolean {
  const { service } = original;
  const [kept, surplus] = replacement.isReady ? [replacement, original] : [original, replacement];
  const hasEnough = service.readyCount - Number(surplus.isReady) >= service.record.indexes.length;
  if (!kept.isReady || !(hasEnough || isRoomNeeded)) return false;
  const stopAt = original.returnedAt + state.settings.hostStableMs * (hasEnough ? 1 : YIELD_FACTOR);
  // After a failover, an instance can look ready although its host was lost together with the leader.
  if (state.now < stopAt || !state.hosts.isResponding(kept.record.launch!.agentId)) {
    state.deadlines.setEarlier(`service:${service.record.id}`, state.now < stopAt ? stopAt : state.now + RECHECK_MS);
    return false;
  }
  stopInstance(state, surplus, "duplicate");
  setReplaced(state, original, false);
  return true;
}

function holdsIndex({ record, isLost }: Instance): boolean {
  return record.launch !== undefined && record.stopReason === undefined && record.isReplaced !== true && !isLost;
}

function lacksRoom(instancesOfIndex: readonly Instance[]): boolean {
  return instancesOfIndex.some(({ phase }) => phase === "waiting") && !instancesOfIndex.some(holdsIndex);
}

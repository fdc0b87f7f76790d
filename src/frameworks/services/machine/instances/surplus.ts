/**
 * Brings an index back to one instance after a replacement for a silent or unreachable host.
 *
 * For example, A is replaced by B, and A's host returns. If B has not been launched, A takes its index back. Otherwise both run until
 * A's host has been stable for a while, so that a flapping link needs no second replacement. Then A stops, or B if only A is ready.
 * If B's host is the silent one by then, B is marked as replaced, and A takes its index back without a launch.
 */
import { hasCanary, runsBeside } from "../rules/canary.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { isBehindCut } from "./cut-off.ts";
import type { Instance } from "./instance-state.ts";
import { stopInstance } from "./instances.ts";
import { holdsIndex, lifecycleOf } from "./lifecycle.ts";
import { exclusivityOf, setReplaced } from "./replacements.ts";

/** After this many times `hostStableMs`, a surplus instance gives up its room for an index that has found none. */
const YIELD_FACTOR = 10;
/** Replaces `hostStableMs` for a service that avoids duplicates. It covers the reports of a host that has rebooted. */
const EXCLUSIVE_HOLD_MS = 2_000;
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
    const { record } = instance;
    const hasReturned = lifecycleOf(instance) === "returned";
    const holders = byIndex.get(record.index)!.filter(holdsIndex);
    const replacement = holders.find((each) => isPaused || each.record.runVersion === record.runVersion);
    const isUpdated =
      record.runVersion !== runVersion &&
      !(hasCanary(service) && runsBeside(service)) &&
      holders.some((each) => each.isAvailable && each.record.runVersion === runVersion && !isBehindCut(state, each));
    const isStopping = record.stopReason !== undefined;
    if (!isStopping && !indexes.has(record.index)) stopInstance(state, instance, "scaled");
    else if (!isStopping && isUpdated && !isPaused) stopInstance(state, instance, "updated");
    else if (isStopping || replacement === undefined) {
      // The definition may have changed, and forbid a replacement by now.
      if (hasReturned || exclusivityOf(service) !== undefined) setReplaced(state, instance, false);
    } else if (hasReturned) pairs.push([instance, replacement]);
  }
  const isRoomNeeded = byIndex.values().some((instances) => lacksRoom(state, instances));
  for (const [original, replacement] of pairs) {
    if (!holdsIndex(replacement)) continue;
    const surplus = surplusOf(state, original, replacement, isRoomNeeded);
    if (surplus === undefined) {
      state.deadlines.setEarlier(`service:${service.record.id}`, Math.max(stableAt(state, original), state.now + RECHECK_MS));
      continue;
    }
    stopInstance(state, surplus, "duplicate");
    setReplaced(state, original, false);
  }
}

/** Returns the one that may stop now, if any. */
function surplusOf(state: State, original: Instance, replacement: Instance, isRoomNeeded: boolean): Instance | undefined {
  const { readyCount, record } = original.service;
  const isWorse = original.isReady && isBehindCut(state, replacement) && !isBehindCut(state, original);
  const [kept, surplus] = replacement.isReady && !isWorse ? [replacement, original] : [original, replacement];
  if (state.now < stableAt(state, original)) return undefined;
  // After a failover, an instance can look ready although its host was lost together with the leader.
  if (!state.instances.silentHosts.isResponding(kept.record.launch!.agentId)) return undefined;
  if (exclusivityOf(original.service) !== undefined) return surplus;
  if (!kept.isReady) return undefined;
  if (readyCount - Number(surplus.isReady) >= record.indexes.length) return surplus;
  return isRoomNeeded && isLongAgo(state, original.returnedAt) ? surplus : undefined;
}

function stableAt({ settings }: State, { service, returnedAt }: Instance): number {
  return returnedAt + (exclusivityOf(service) === undefined ? settings.hostStableMs : EXCLUSIVE_HOLD_MS);
}

function lacksRoom(state: State, instancesOfIndex: readonly Instance[]): boolean {
  if (state.isStoreFull || instancesOfIndex.some(holdsIndex)) return false;
  return instancesOfIndex.some(({ phase, readinessSince }) => phase === "waiting" && isLongAgo(state, readinessSince));
}

function isLongAgo({ now, settings }: State, at: number): boolean {
  return now - at >= settings.hostStableMs * YIELD_FACTOR;
}

/**
 * Replaces instances on silent hosts, at a bounded rate. Such an instance is not stopped. It is marked `isReplaced`, which hides it from
 * the rollout, and the rollout then fills its index like any empty one. surplus.ts ends that state.
 */
import { isStateful } from "../../definitions/app.ts";
import { type SilenceHold, silenceHoldOf } from "../../definitions/strategies.ts";
import { Counter } from "../indexes.ts";
import { currentVersion, type Service, type State, updateInstance } from "../state.ts";
import type { Instance } from "./instance-state.ts";
import { reviewInstance } from "./instances.ts";
import { waitsForHome } from "../rules/homes.ts";

/** The part of a definition that forbids a second instance of an index while the first may be running. */
export type Exclusivity = "everyHost" | "volumes" | "hostPath" | SilenceHold;

const BATCH_INTERVAL_MS = 1_000;
/** In a large cluster a batch is this share of all instances, so that half of them are replaced within 100 s. */
const BATCH_SHARE = 1 / 200;
/** A program that takes its host down must not be passed on to every other host. */
export const MAX_REPLACED_PER_INDEX = 3;

export function exclusivityOf(service: Service): Exclusivity | undefined {
  const { app } = currentVersion(service);
  if (app.everyHost === true) return "everyHost";
  if (isStateful(app) || service.volumes.size > 0) return "volumes";
  if (waitsForHome(service)) return "hostPath";
  return silenceHoldOf(app);
}

export function silentInstances({ instances }: Service): Instance[] {
  return [...instances.values()].filter(({ silence }) => silence !== undefined);
}

/** Returns those of a service's silent instances whose index has had too many replacements. */
export function beyondLimit(silent: readonly Instance[]): Set<Instance> {
  const wanted = silent.filter(({ record }) => record.stopReason === undefined);
  const replaced = new Counter<number>();
  for (const { record } of wanted) if (record.isReplaced === true) replaced.add(record.index, 1);
  return new Set(wanted.filter(({ record }) => record.isReplaced !== true && (replaced.get(record.index) ?? 0) >= MAX_REPLACED_PER_INDEX));
}

/** An instance that is being stopped is queued too: it cannot end while its host is silent, and would hold up a deployment. */
export function queueReplacements(state: State, service: Service, silent: readonly Instance[]): void {
  const excluded = beyondLimit(silent);
  const due: Instance[] = [];
  for (const instance of silent) {
    const at = replaceAt(state, instance);
    if (at === Infinity || excluded.has(instance)) continue;
    if (at <= state.now) due.push(instance);
    else state.deadlines.setEarlier(`service:${service.record.id}`, at);
  }
  state.instances.replacements.set(service, due);
  if (due.length > 0) state.deadlines.setEarlier("replacements:", Math.max(state.now, state.instances.replacements.nextBatchAt));
}

/** The deadline `replacements`. */
export function replaceBatch(state: State): void {
  const { settings } = state;
  const { replacements } = state.instances;
  const size = state.isStoreFull ? 0 : Math.max(settings.replacementsPerSecond, state.instances.byTaskId.size * BATCH_SHARE);
  for (let taken = 0; taken < size && !replacements.isEmpty; taken++) {
    const instance = replacements.take();
    if (replaceAt(state, instance) <= state.now) setReplaced(state, instance, true);
  }
  replacements.nextBatchAt = state.now + BATCH_INTERVAL_MS;
  if (!replacements.isEmpty) state.deadlines.set("replacements:", replacements.nextBatchAt);
}

export function setReplaced(state: State, instance: Instance, isReplaced: boolean): void {
  updateInstance(state, instance, { isReplaced: isReplaced || undefined });
  state.dirty.add(instance.service);
  reviewInstance(state, instance);
}

/** Only silence that the current leader reports counts, because a host may have returned while there was no leader. */
function replaceAt({ settings }: State, { service, record, phase, silence }: Instance): number {
  if (record.isReplaced === true || (phase !== "staging" && phase !== "running")) return Infinity;
  if (exclusivityOf(service) !== undefined || record.holderTaskId !== undefined) return Infinity;
  return (silence?.since ?? Infinity) + settings.silenceMs;
}

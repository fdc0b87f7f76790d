/**
 * Names the state of an instance, and what follows from each state.
 *
 * The instance's task can end in any state:
 *
 *                                          +-- agent drained --> leaving --+
 *                                          |                               v
 *   waiting --offer--> starting <-----> serving --updated, scaled, …--> stopping --task ended--> forgotten
 *                          ^     checks    ^                               ^
 *                          |               |  host silent, and back        | the replacement stays
 *                          +--> outOfContact --too long--> lost --back--> returned --> serving, if it stays itself
 */
import type { Instance } from "./instance-state.ts";

/**
 * - `waiting`: it has no offer yet.
 * - `starting`: it is launched, and not ready.
 * - `serving`: it is ready.
 * - `outOfContact`: its host is silent, or its agent unreachable. No other instance takes its place yet.
 * - `lost`: it has been out of contact for so long that its index gets another instance.
 * - `returned`: its host is back after it was replaced. surplus.ts decides which of the two instances stays.
 * - `leaving`: its agent is being drained, or it is moving for a better spread or to make room.
 * - `stopping`: it is out of discovery, and is killed when clients have had time to notice.
 */
export type LifecycleState = "waiting" | "starting" | "serving" | "outOfContact" | "lost" | "returned" | "leaving" | "stopping";

interface Traits {
  /** The rollout plans with it. Otherwise its index counts as empty. */
  readonly isInRollout: boolean;
  /** It is launched, and is the instance of its index for now. */
  readonly holdsIndex: boolean;
  /** Nothing has decided yet that it must give up its place. */
  readonly isStaying: boolean;
}

const TRAITS: Readonly<Record<LifecycleState, Traits>> = {
  waiting: { isInRollout: true, holdsIndex: false, isStaying: true },
  starting: { isInRollout: true, holdsIndex: true, isStaying: true },
  serving: { isInRollout: true, holdsIndex: true, isStaying: true },
  outOfContact: { isInRollout: true, holdsIndex: true, isStaying: true },
  leaving: { isInRollout: true, holdsIndex: true, isStaying: false },
  stopping: { isInRollout: true, holdsIndex: false, isStaying: false },
  lost: { isInRollout: false, holdsIndex: false, isStaying: false },
  returned: { isInRollout: false, holdsIndex: false, isStaying: false },
};

/** If several conditions are true, the first has priority. For example, a stopping instance on a dead host is `lost`. */
export function lifecycleOf(instance: Instance): LifecycleState {
  const { launch, isReplaced, stopReason, isDisplaced } = instance.record;
  if (launch === undefined) return "waiting";
  if (instance.isLost) return "lost";
  if (isReplaced === true) return "returned";
  if (stopReason !== undefined) return "stopping";
  if (isDisplaced === true || instance.isGivingWay === true || instance.service.move?.from === instance) return "leaving";
  if (isOutOfContact(instance)) return "outOfContact";
  return instance.isReady ? "serving" : "starting";
}

export function isInRollout(instance: Instance): boolean {
  return TRAITS[lifecycleOf(instance)].isInRollout;
}

export function holdsIndex(instance: Instance): boolean {
  return TRAITS[lifecycleOf(instance)].holdsIndex;
}

export function isStaying(instance: Instance): boolean {
  return TRAITS[lifecycleOf(instance)].isStaying;
}

/** This is also true of every `lost` instance, and can be true of one that is `leaving` or `stopping`. */
export function isOutOfContact({ phase, silence }: Instance): boolean {
  return phase === "unreachable" || silence !== undefined;
}

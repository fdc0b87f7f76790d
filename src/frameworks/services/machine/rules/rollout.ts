/**
 * Decides which instances of one service to stop and to launch. It looks only at its argument, so a takeover changes nothing.
 *
 * For example, four instances go from version 1 to 2, with `minimumHealthCapacity` 0.75 and `maximumOverCapacity` 0.25. At least three
 * must be ready, and at most five may exist. Each row is one plan:
 *
 *     index 0   1   2       3
 *           1   1   1       1          one is spare: stop 1 in index 3. There is room for one: launch 2 there
 *           1   1   1       (2)        1 has ended, so there is room again: launch 2 in index 2
 *           1   1   1 (2)   2          one is spare again: stop 1 in index 2
 *
 * Parentheses mark an instance that is not ready. If index 0 crashes in the second row, only two are ready. Version 2 has never worked,
 * so index 0 gets version 1 again.
 */
import type { App } from "../../definitions/app.ts";
import type { StopReason } from "../../views.ts";

export interface Member {
  readonly index: number;
  readonly runVersion: string;
  readonly isLaunched: boolean;
  readonly isReady: boolean;
  /** It runs a version that has worked, so it may become ready again. */
  readonly mayRecover: boolean;
  /** Its agent is unreachable or its host is silent. Stopping it would free nothing until it returns, when it may be needed. */
  readonly isOutOfContact: boolean;
  readonly isStopping: boolean;
  readonly isDisplaced: boolean;
  /** It is replaced last, so that the service changes its primary only once. */
  readonly isPrimary?: boolean;
}

/**
 * `rolling` replaces the instances of other versions. In the other modes every instance keeps its version, and an empty index gets the
 * fallback if it may. If it may not, it gets the target when `paused`, and stays empty when `blocked`.
 */
export type Mode = "rolling" | "paused" | "blocked";

export interface Situation<M extends Member> {
  readonly mode: Mode;
  /** Instances outside of `indexes` keep running. */
  readonly defersScaling: boolean;
  readonly indexes: readonly number[];
  /** Without the instances that are lost. Of two that are equally good, the first is kept. */
  readonly members: readonly M[];
  readonly target: string;
  /** The run version that last worked, as long as no instance of `target` has been ready. */
  readonly fallback: string | undefined;
  readonly strategy: App["upgradeStrategy"];
  /** Each index then has at most one instance. */
  readonly isStateful: boolean;
  /** Whether this index may return to the fallback. */
  readonly mayFallBack: (index: number) => boolean;
  /** Until the target is promoted, only these indexes get it. The others keep any version that is `proven`, or else get the fallback. */
  readonly canary?: { readonly indexes: ReadonlySet<number>; readonly proven: readonly string[] } | undefined;
}

export interface Plan<M extends Member> {
  readonly stops: [M, StopReason][];
  readonly launches: { readonly index: number; readonly runVersion: string }[];
}

/** The instances of one index that are not being stopped. `outdated` has another version, or must leave its agent. */
interface Slot<M> {
  readonly index: number;
  current?: M | undefined;
  outdated?: M | undefined;
  hasStopping: boolean;
}

/** If the strategy leaves no room to replace anything, a stateless service gets one extra instance and a stateful one may lack one. */
export function capacityOf(count: number, strategy: App["upgradeStrategy"], isStateful: boolean): { minReady: number; maxTotal: number } {
  const share = (fraction: number): number => Math.max(0, Math.ceil(count * fraction - 1e-9));
  const { maxUnavailable, maxSurge = share(strategy.maximumOverCapacity) } = strategy;
  const minReady = maxUnavailable === undefined ? share(strategy.minimumHealthCapacity) : Math.max(0, count - maxUnavailable);
  if (isStateful) return { minReady: Math.max(0, Math.min(minReady, count - 1)), maxTotal: count };
  return { minReady, maxTotal: Math.max(count + maxSurge, minReady + 1) };
}

export function planRollout<M extends Member>(situation: Situation<M>): Plan<M> {
  return new Planner(situation).plan();
}

/** Plans a canary that runs in addition to the instance of its index. The two versions are planned like two services. */
export function planBeside<M extends Member>({ canary, members, ...situation }: Situation<M>): Plan<M> {
  const { added = [], earlier = [] } = Object.groupBy(members, ({ runVersion }) => (runVersion === situation.target ? "added" : "earlier"));
  const plans = [
    planRollout({ ...situation, members: earlier, canary: { indexes: new Set(), proven: canary!.proven } }),
    planRollout({ ...situation, members: added, fallback: undefined }),
  ];
  return { stops: plans.flatMap(({ stops }) => stops), launches: plans.flatMap(({ launches }) => launches) };
}

class Planner<M extends Member> {
  readonly #situation: Situation<M>;
  readonly #plan: Plan<M> = { stops: [], launches: [] };
  readonly #slots: Map<number, Slot<M>>;
  readonly #minReady: number;
  readonly #maxTotal: number;
  /** How many more instances may exist. One that is being stopped takes room until it has ended. */
  #room: number;

  constructor(situation: Situation<M>) {
    const { indexes, members, strategy, isStateful } = situation;
    const { minReady, maxTotal } = capacityOf(indexes.length, strategy, isStateful);
    this.#situation = situation;
    this.#slots = new Map(indexes.map((index) => [index, { index, hasStopping: false }]));
    [this.#minReady, this.#maxTotal, this.#room] = [minReady, maxTotal, maxTotal - members.length];
  }

  plan(): Plan<M> {
    for (const member of this.#situation.members) this.#assign(member);
    const slots = [...this.#slots.values()];
    this.#stopReplaced(slots);
    const ready = slots.filter(({ current, outdated }) => current?.isReady === true || outdated?.isReady === true).length;
    const restoring = this.#keepFallback(slots, this.#minReady - ready);
    // An index without a working instance comes first. Then the highest index is replaced first, as in Kubernetes.
    const open = slots.filter((slot) => !restoring.has(slot));
    const failed = open.filter(({ outdated }) => outdated?.isReady !== true);
    const working = open.filter((slot) => slot.outdated?.isReady === true && !this.#awaitsOthers(slot)).reverse();
    this.#stopFailed(failed, Math.max(0, this.#minReady - ready - restoring.size));
    this.#stopSpare(working, Math.max(0, ready - this.#minReady));
    this.#fill([...failed, ...working], restoring);
    return this.#plan;
  }

  /** Puts the member into its slot, and stops what has no place there. */
  #assign(member: M): void {
    const slot = this.#slots.get(member.index);
    if (member.isStopping) return void (slot && (slot.hasStopping = true));
    if (slot === undefined) return this.#awaitsScaling(member) ? undefined : this.#stop(member, "scaled");
    const place = this.#mayKeepVersion(member) && !member.isDisplaced ? "current" : "outdated";
    const other = slot[place];
    const isBetter = other === undefined || this.#rank(member) > this.#rank(other);
    if (other !== undefined) this.#stop(isBetter ? other : member, place === "current" ? "duplicate" : "updated");
    if (isBetter) slot[place] = member;
  }

  /** Whether this is the primary, and another instance that must go could still be promoted. */
  #awaitsScaling(member: M): boolean {
    const isLeaving = (other: M): boolean => other !== member && !other.isOutOfContact && !this.#slots.has(other.index);
    return member.isPrimary === true && this.#situation.members.some(isLeaving);
  }

  /** Whether the slot has the primary, and the others come first. In an update they must also be ready, so that one can take over. */
  #awaitsOthers({ index, outdated }: Slot<M>): boolean {
    if (outdated?.isPrimary !== true) return false;
    const isUpdate = !this.#mayKeepVersion(outdated);
    const { members } = this.#situation;
    const occupied = new Set(members.map((member) => member.index));
    if (isUpdate && this.#slots.keys().some((each) => !occupied.has(each))) return true;
    return members.some((other) => {
      if (other.index === index || other.isOutOfContact) return false;
      const isLeaving = other.isStopping || other.isDisplaced || !this.#mayKeepVersion(other) || !this.#slots.has(other.index);
      return isLeaving || (isUpdate && !other.isReady);
    });
  }

  /** Stops the outdated instances whose successors are ready. */
  #stopReplaced(slots: readonly Slot<M>[]): void {
    for (const slot of slots) if (slot.current?.isReady === true) this.#stopOutdated(slot);
  }

  /** Stops outdated instances that are not ready. Checks may fail for a common cause, so `missing` of them stay to recover. */
  #stopFailed(failed: readonly Slot<M>[], missing: number): void {
    const reachable = failed.filter(({ outdated }) => outdated?.isOutOfContact !== true);
    const spared = new Set(reachable.filter(({ outdated }) => outdated?.mayRecover === true && !outdated.isDisplaced).slice(0, missing));
    for (const slot of reachable) if (!this.#canMoveFirst(slot) && !spared.has(slot)) this.#stopOutdated(slot);
  }

  /** Stops the ready outdated instances that exceed the minimum. */
  #stopSpare(working: readonly Slot<M>[], spare: number): void {
    for (const slot of working.filter((each) => !this.#canMoveFirst(each)).slice(0, spare)) this.#stopOutdated(slot);
  }

  /** Launches as far as there is room. Indexes that have nothing left come before those that still have their old instance. */
  #fill(open: readonly Slot<M>[], restoring: ReadonlySet<Slot<M>>): void {
    for (const slot of open) if (slot.outdated === undefined) this.#launchCurrent(slot);
    for (const slot of open) if (slot.outdated !== undefined) this.#launchCurrent(slot);
    // The fallback may be broken, too. If it has taken every index, the target must still get its chance.
    if (!this.#situation.isStateful) for (const slot of restoring) this.#launchCurrent(slot);
  }

  #mayKeepVersion({ index, runVersion }: M): boolean {
    const { mode, target, canary } = this.#situation;
    return mode !== "rolling" || (this.#awaitsPromotion(index) ? canary!.proven.includes(runVersion) : runVersion === target);
  }

  #awaitsPromotion(index: number): boolean {
    return this.#situation.canary?.indexes.has(index) === false;
  }

  #rank({ isReady, isOutOfContact, mayRecover, isDisplaced, isLaunched, runVersion }: M): number {
    // An instance that worked until its host fell silent may still be serving clients.
    const health = isReady ? 16 : isOutOfContact && mayRecover ? 8 : 0;
    const isFallback = this.#situation.mode === "rolling" && runVersion === this.#situation.fallback;
    return health + (isFallback ? 4 : 0) + (isDisplaced ? 0 : 2) + (isLaunched ? 1 : 0);
  }

  /** While the target has never worked, the fallback makes up for `missing` ready instances. Returns the slots that do that. */
  #keepFallback(slots: readonly Slot<M>[], missing: number): Set<Slot<M>> {
    const { mode, fallback, isStateful, mayFallBack } = this.#situation;
    if (mode !== "rolling" || fallback === undefined || missing <= 0) return new Set();
    const open = slots.filter(({ index }) => !this.#awaitsPromotion(index));
    const starting = open.filter(({ index, outdated }) => outdated?.runVersion === fallback && !outdated.isReady && mayFallBack(index));
    const vacant = open.filter(({ index, current, outdated }) => outdated === undefined && current?.isReady !== true && mayFallBack(index));
    const empty = vacant.filter(({ current }) => current === undefined);
    const taken = isStateful ? [] : vacant.filter(({ current }) => current !== undefined);
    const chosen = [...starting, ...empty, ...taken].slice(0, missing);
    for (const slot of chosen) if (slot.outdated === undefined) this.#launch(slot, fallback);
    return new Set(chosen);
  }

  /** An instance that only has to leave its agent stays until its replacement is ready, if the service may have extra instances. */
  #canMoveFirst({ outdated }: Slot<M>): boolean {
    return outdated !== undefined && this.#mayKeepVersion(outdated) && this.#maxTotal > this.#slots.size;
  }

  #launchCurrent(slot: Slot<M>): void {
    const { mode, target, fallback, mayFallBack } = this.#situation;
    if (slot.current !== undefined) return;
    if (this.#awaitsPromotion(slot.index) || (mode !== "rolling" && mayFallBack(slot.index))) this.#launch(slot, fallback);
    else this.#launch(slot, mode === "blocked" ? undefined : target);
  }

  /** Without a version, the index only reserves its room. */
  #launch(slot: Slot<M>, runVersion: string | undefined): void {
    if (this.#situation.isStateful ? slot.hasStopping || slot.outdated !== undefined : this.#room <= 0) return;
    this.#room -= 1;
    if (runVersion !== undefined) this.#plan.launches.push({ index: slot.index, runVersion });
  }

  #stopOutdated(slot: Slot<M>): void {
    const { outdated } = slot;
    if (outdated !== undefined) this.#stop(outdated, this.#mayKeepVersion(outdated) ? "drained" : "updated");
    slot.outdated = undefined;
  }

  #stop(member: M, reason: StopReason): void {
    if (reason !== "scaled" || !this.#situation.defersScaling) this.#plan.stops.push([member, reason]);
    const slot = this.#slots.get(member.index);
    if (!member.isLaunched) this.#room += 1;
    else if (slot !== undefined) slot.hasStopping = true;
  }
}

/** Decides which instances of one service to stop and to launch. It looks only at its argument, so a takeover changes nothing. */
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
}

export interface Situation<M extends Member> {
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
  const minReady = share(strategy.minimumHealthCapacity);
  if (isStateful) return { minReady: Math.max(0, Math.min(minReady, count - 1)), maxTotal: count };
  return { minReady, maxTotal: Math.max(count + share(strategy.maximumOverCapacity), minReady + 1) };
}

export function planRollout<M extends Member>(situation: Situation<M>): Plan<M> {
  return new Planner(situation).plan();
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
    for (const slot of slots) if (slot.current?.isReady === true) this.#stopOutdated(slot);
    const ready = slots.filter(({ current, outdated }) => (current ?? outdated)?.isReady === true || outdated?.isReady === true).length;
    const restoring = this.#keepFallback(slots, this.#minReady - ready);
    // An index without a working instance comes first. Then the highest index is replaced first, as in Kubernetes.
    const open = slots.filter((slot) => !restoring.has(slot));
    const [failed, working] = [
      open.filter(({ outdated }) => outdated?.isReady !== true),
      open.filter(({ outdated }) => outdated?.isReady === true).reverse(),
    ];
    // If checks fail for a common cause, the minimum capacity is kept running, so that it is back when the cause is gone.
    const reachable = failed.filter(({ outdated }) => outdated?.isOutOfContact !== true);
    const recoverable = reachable.filter(({ outdated }) => outdated?.mayRecover === true);
    const spared = new Set(recoverable.slice(0, Math.max(0, this.#minReady - ready - restoring.size)));
    for (const slot of reachable) if (!this.#canMoveFirst(slot) && !spared.has(slot)) this.#stopOutdated(slot);
    const spare = Math.max(0, ready - this.#minReady);
    for (const slot of working.filter((each) => !this.#canMoveFirst(each)).slice(0, spare)) this.#stopOutdated(slot);
    // Indexes that have nothing left take the room before those that still have their old instance.
    for (const slot of [...failed, ...working]) if (slot.outdated === undefined) this.#launchTarget(slot);
    for (const slot of [...failed, ...working]) if (slot.outdated !== undefined) this.#launchTarget(slot);
    // The fallback may be broken, too. If it has taken every index, the target must still get its chance.
    if (!this.#situation.isStateful) for (const slot of restoring) this.#launchTarget(slot);
    return this.#plan;
  }

  #assign(member: M): void {
    const slot = this.#slots.get(member.index);
    if (member.isStopping) return void (slot && (slot.hasStopping = true));
    if (slot === undefined) return this.#stop(member, "scaled");
    const place = member.runVersion === this.#situation.target && !member.isDisplaced ? "current" : "outdated";
    const other = slot[place];
    const isBetter = other === undefined || this.#rank(member) > this.#rank(other);
    if (other !== undefined) this.#stop(isBetter ? other : member, place === "current" ? "duplicate" : "updated");
    if (isBetter) slot[place] = member;
  }

  #rank({ isReady, isOutOfContact, mayRecover, isDisplaced, isLaunched, runVersion }: M): number {
    // An instance that worked until its host fell silent may still be serving clients.
    const health = isReady ? 16 : isOutOfContact && mayRecover ? 8 : 0;
    return health + (runVersion === this.#situation.fallback ? 4 : 0) + (isDisplaced ? 0 : 2) + (isLaunched ? 1 : 0);
  }

  /** While the target has never worked, the fallback makes up for `missing` ready instances. Returns the slots that do that. */
  #keepFallback(slots: readonly Slot<M>[], missing: number): Set<Slot<M>> {
    const { fallback, isStateful, mayFallBack } = this.#situation;
    if (fallback === undefined || missing <= 0) return new Set();
    const starting = slots.filter(({ index, outdated }) => outdated?.runVersion === fallback && !outdated.isReady && mayFallBack(index));
    const vacant = slots.filter(({ index, current, outdated }) => outdated === undefined && current?.isReady !== true && mayFallBack(index));
    const empty = vacant.filter(({ current }) => current === undefined);
    const taken = isStateful ? [] : vacant.filter(({ current }) => current !== undefined);
    const chosen = [...starting, ...empty, ...taken].slice(0, missing);
    for (const slot of chosen) if (slot.outdated === undefined) this.#launch(slot, fallback);
    return new Set(chosen);
  }

  /** An instance that only has to leave its agent stays until its replacement is ready, if the service may have extra instances. */
  #canMoveFirst({ outdated }: Slot<M>): boolean {
    return outdated?.runVersion === this.#situation.target && this.#maxTotal > this.#slots.size;
  }

  #launchTarget(slot: Slot<M>): void {
    if (slot.current === undefined) this.#launch(slot, this.#situation.target);
  }

  #launch(slot: Slot<M>, runVersion: string): void {
    if (this.#situation.isStateful ? slot.hasStopping || slot.outdated !== undefined : this.#room <= 0) return;
    this.#room -= 1;
    this.#plan.launches.push({ index: slot.index, runVersion });
  }

  #stopOutdated(slot: Slot<M>): void {
    const { outdated } = slot;
    if (outdated !== undefined) this.#stop(outdated, outdated.runVersion === this.#situation.target ? "drained" : "updated");
    slot.outdated = undefined;
  }

  #stop(member: M, reason: StopReason): void {
    this.#plan.stops.push([member, reason]);
    const slot = this.#slots.get(member.index);
    if (!member.isLaunched) this.#room += 1;
    else if (slot !== undefined) slot.hasStopping = true;
  }
}

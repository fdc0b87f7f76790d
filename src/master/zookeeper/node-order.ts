/**
 * Decides the order of the masters' nodes in ZooKeeper. Clients treat the node with the lowest sequence number as the leader, but the
 * election happens in etcd, so a leader's node contains its epoch. A new leader appends its node and then atomically removes all earlier
 * ones. A client therefore always sees either the old leader or the new one.
 */
import { compareEpochs, type Epoch, epochText, NO_EPOCH } from "../../util/base/epoch.ts";

/** A sequential node. */
export interface Member {
  readonly name: string;
  /** The epoch of the leadership it represents, `NO_EPOCH` for a candidate, or undefined if no master of this cluster wrote it. */
  readonly epoch: Epoch | undefined;
  /** True if the node belongs to this process's session. */
  readonly isOwn: boolean;
  /** True if it stands for a master of another cluster, such as one of Apache Mesos. */
  readonly isForeignMaster?: boolean;
}

/** The current leader, as far as this master knows. */
export interface Leader {
  readonly epoch: Epoch;
  readonly isSelf: boolean;
}

/** The next action. "wait" means that the order is wrong, but another master may correct it first. */
export type CorrectiveAction = "right" | "wait" | { readonly add: "leader" | "candidate" } | { readonly remove: readonly string[] };

/**
 * The leader corrects its position immediately. A standby adds its candidate node only behind a leader. Only after it `hasWaited` does
 * a standby publish a leader that has not published itself or, if there is no leader, remove its own nodes so that clients do not follow them.
 *
 * While another cluster uses the path, every master withdraws. Mesos' masters take the first node for the winner of their own election, so
 * a node of ours, even behind theirs, would leave them without a leader once they have restarted.
 *
 * @param members sorted by sequence number.
 */
export function nextAction(members: readonly Member[], leader: Leader | undefined, hasWaited: boolean): CorrectiveAction {
  if (members.some(({ isForeignMaster }) => isForeignMaster === true)) return withdrawal(members);
  const ours = members.filter((member): member is Member & { epoch: Epoch } => member.epoch !== undefined);
  const own = ours.filter(({ isOwn }) => isOwn);
  // A node has a newer epoch than this master knows of. The master of that epoch is responsible for the order.
  const isOutdated = ours.some(({ epoch, isOwn }) => !isOwn && compareEpochs(epoch, leader?.epoch ?? NO_EPOCH) > 0);
  if (!isOutdated) {
    if (leader === undefined) return own.length === 0 ? "right" : hasWaited ? { remove: namesOf(own) } : "wait";
    const position = ours.findIndex(({ epoch, isOwn }) => compareEpochs(epoch, leader.epoch) === 0 && (isOwn || !leader.isSelf));
    if (position !== 0 && !leader.isSelf && !hasWaited) return "wait";
    if (position < 0) return { add: "leader" };
    if (position > 0) return { remove: namesOf(ours.slice(0, position)) };
  }
  return own.length > 0 ? "right" : { add: "candidate" };
}

/** It includes nodes that this process wrote under an earlier cluster id, which the other masters take for foreign ones. */
function withdrawal(members: readonly Member[]): CorrectiveAction {
  const own = members.filter(({ isOwn }) => isOwn);
  return own.length === 0 ? "right" : { remove: namesOf(own) };
}

function namesOf(members: readonly Member[]): string[] {
  return members.map(({ name }) => name);
}

/** Returns the MasterInfo.id for a node. */
export function memberId(clusterId: string, epoch: Epoch): string {
  return `${epochText(epoch)}-${clusterId}`;
}

/** Parses the epoch from a `memberId`. Returns undefined if the id does not belong to this cluster. */
export function epochOf(id: unknown, clusterId: string): Epoch | undefined {
  const [, generation, revision, cluster] = /^(\d{1,15})-(\d{1,15})-(.+)$/.exec(typeof id === "string" ? id : "") ?? [];
  return cluster === clusterId ? { generation: Number(generation), revision: Number(revision) } : undefined;
}

/** Returns the names of sequential nodes, sorted as clients sort them: by sequence number, ignoring the prefix. */
export function numbered(names: readonly string[]): string[] {
  const numberOf = (name: string): number => Number(/(?:^|_)(-?\d{1,10})$/.exec(name)?.[1] ?? NaN);
  return names.filter((name) => !Number.isNaN(numberOf(name))).toSorted((a, b) => numberOf(a) - numberOf(b));
}

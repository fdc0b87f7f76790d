/**
 * Bounds the transfers of an agent in one direction, and gives each owner and each of its projects a share of them (21.3).
 *
 * A deploy token may be limited to any group, and can create groups within it. So each of the three outermost groups around a transfer
 * leaves one slot of the owner's share free, once that group has a slot. On an idle host, `/shop` gets two complete transfers and six
 * differences, `/ads/shop` two and five, and `/a/b/c` one and four. When a transfer ends, the owner's projects that are least related to it
 * have the next turn.
 */
import type { FetchRequest } from "../../core/interfaces/copy-transport.ts";
import type { TransferWait } from "../../core/model/volumes/copy-tasks.ts";
import { groupsOf } from "../../core/model/images/project-groups.ts";
import { onAbort } from "../../util/async/abort.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";

/**
 * Complete transfers can take hours, so they have slots of their own and never delay the differences. All owners together get at most
 * 8 complete transfers and 14 differences, and one owner gets at most 4 and 7. `perPeer` applies to each project.
 */
const LIMITS = { complete: { capacity: 7, perProject: 2, perPeer: 2 }, difference: { capacity: 12, perProject: 6, perPeer: 3 } } as const;

type Kind = keyof typeof LIMITS;

export interface Slot {
  /** Undefined if the transfer may begin immediately. */
  readonly waitsFor: TransferWait["cause"] | undefined;
  readonly granted: Promise<void>;
}

interface Transfer {
  readonly consumer: Consumer;
  readonly project: string | undefined;
  readonly groups: readonly string[];
  readonly peer: string;
  readonly begin: () => void;
}

export class TransferSlots {
  readonly #pools: Readonly<Record<Kind, Pool>> = { complete: new Pool("complete"), difference: new Pool("difference") };

  /** The slot is released when the signal fires, which the caller must ensure. */
  request(kind: Kind, { ownership, project }: Pick<FetchRequest, "ownership" | "project">, peer: string, signal: AbortSignal): Slot {
    const { promise: granted, resolve, reject } = Promise.withResolvers<void>();
    const pool = this.#pools[kind];
    const owner = ownership.owner || ownership.principal;
    const transfer: Transfer = { consumer: { key: owner, tier: "user" }, project, groups: groupsOf({ project }), peer, begin: resolve };
    // The caller may fail before it waits for the slot.
    granted.catch(() => {});
    const waitsFor = pool.add(transfer);
    onAbort(signal, () => {
      reject(signal.reason);
      pool.remove(transfer);
    });
    return { waitsFor, granted };
  }
}

/** The owners take turns, and so do the projects of each. The transfers of a project begin in order, except that one peer cannot take all its slots. */
class Pool {
  readonly #limits: (typeof LIMITS)[Kind];
  readonly #shares: Shares;
  /** By owner, in the order of their turns. No set is empty. */
  readonly #waiting = new Map<string, Set<Transfer>>();
  readonly #running = new Set<Transfer>();

  constructor(kind: Kind) {
    this.#limits = LIMITS[kind];
    this.#shares = new Shares(this.#limits.capacity);
  }

  add(transfer: Transfer): Slot["waitsFor"] {
    const { consumer, project } = transfer;
    const { key } = consumer;
    this.#waiting.set(key, (this.#waiting.get(key) ?? new Set<Transfer>()).add(transfer));
    this.#admit();
    if (this.#running.has(transfer)) return undefined;
    if (this.#runningOf(key).length === 0) return "host";
    return project !== undefined && this.#shares.hasRoom(consumer) ? "project" : "share";
  }

  remove(transfer: Transfer): void {
    const { key } = transfer.consumer;
    const queue = this.#waiting.get(key) ?? new Set<Transfer>();
    queue.delete(transfer);
    if (queue.size === 0) this.#waiting.delete(key);
    if (!this.#running.delete(transfer)) return;
    this.#shares.release(transfer.consumer);
    // The projects that are least related to this one have the next turn.
    if (queue.size > 0) this.#waiting.set(key, new Set([...queue].sort((a, b) => commonGroups(a, transfer) - commonGroups(b, transfer))));
    this.#admit();
  }

  /** An owner that gets a slot moves to the end of the map, where the iteration reaches it again. */
  #admit(): void {
    for (const [key, queue] of this.#waiting) {
      const running = this.#runningOf(key);
      const next = queue.values().find((transfer) => this.#mayBegin(transfer, running));
      if (next === undefined) continue;
      this.#shares.acquire(next.consumer);
      queue.delete(next);
      this.#waiting.delete(key);
      if (queue.size > 0) this.#waiting.set(key, queue);
      this.#running.add(next);
      next.begin();
    }
  }

  /**
   * `running` are the owner's transfers. A deploy token may be limited to any group around the project, and can create groups within its
   * own. So each of those groups that has a slot already must leave one of the owner's share free.
   */
  #mayBegin(transfer: Transfer, running: readonly Transfer[]): boolean {
    const { perProject, perPeer } = this.#limits;
    const own = running.filter(({ project }) => project === transfer.project);
    if (own.length >= perProject || own.filter(({ peer }) => peer === transfer.peer).length >= perPeer) return false;
    const keptFree = Math.max(0, ...running.map((each) => commonGroups(each, transfer)));
    return this.#shares.hasRoom(transfer.consumer, 1 + keptFree);
  }

  #runningOf(key: string): Transfer[] {
    return [...this.#running].filter(({ consumer }) => consumer.key === key);
  }
}

/** Counts the groups that contain both transfers. */
function commonGroups(a: Transfer, b: Transfer): number {
  return a.groups.filter((group) => b.groups.includes(group)).length;
}

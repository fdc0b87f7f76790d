/** Decides which masters are missing. The registry has no list of masters: a master's candidate key ends with its process. */
import { hostOf } from "../../core/model/network/host-port.ts";
import { describeMissingMaster, hostOfEndpoint } from "../../core/model/problems/cluster.ts";
import type { MissingMasters } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Shrinkage } from "../../wire/gen/mesarch/v1/overview.ts";

interface Master {
  readonly name: string;
  readonly address: string;
}

/** A restart takes less. */
const MISSING_AFTER_MS = 10_000;
/** No command removes a master that has no etcd member of its own. */
const REMEMBERED_MS = 24 * 3_600_000;
const MAX_REMEMBERED = 32;
/** With fewer members, etcd needs each one. */
const REDUNDANT_MEMBERS = 3;

export class MasterRoll {
  /** By name. */
  readonly #seen = new Map<string, { address: string; seenAt: number }>();

  /** Call it for each heartbeat of another master. Times are monotonic milliseconds. */
  noteHeartbeat(name: string, address: string, now: number): void {
    const known = this.#seen.get(name);
    if (known !== undefined) {
      known.address = address;
      known.seenAt = now;
      return;
    }
    // A new name takes the place of the master that has been missing longest.
    const [oldest] = [...this.#seen].sort(([, a], [, b]) => a.seenAt - b.seenAt);
    if (oldest !== undefined && (now - oldest[1].seenAt >= MISSING_AFTER_MS || this.#seen.size >= MAX_REMEMBERED)) this.#seen.delete(oldest[0]);
    this.#seen.set(name, { address, seenAt: now });
  }

  /**
   * @param queued the masters that have a candidate key.
   * @param etcdEndpoints given only if the host of each etcd member should have a master.
   */
  missing(own: Master, queued: readonly Master[], etcdEndpoints: readonly string[] | undefined, now: number): MissingMasters {
    const seen = Array.from(this.#seen, ([name, { address, seenAt }]) => ({ name, address, silentMs: now - seenAt }));
    const present = [own, ...seen.filter(({ silentMs }) => silentMs < MISSING_AFTER_MS), ...queued.filter(({ name }) => !this.#seen.has(name))];
    const presentHosts = new Set(present.map(({ address }) => hostOf(address)));
    const memberHosts = new Set(etcdEndpoints?.map(hostOfEndpoint));
    // A master that advertises another address than its etcd member cannot be matched with it.
    if (presentHosts.isSubsetOf(memberHosts)) {
      const nameOf = (host: string): string => seen.find(({ address }) => hostOf(address) === host)?.name ?? host;
      return { masters: Array.from(memberHosts.difference(presentHosts), (host) => ({ name: nameOf(host), address: host })), isComplete: true };
    }
    const isReplaced = ({ address }: Master): boolean => present.some((each) => each.address === address);
    const absent = seen.filter((master) => master.silentMs >= MISSING_AFTER_MS && master.silentMs < REMEMBERED_MS && !isReplaced(master));
    return { masters: absent.map(({ name, address }) => ({ name, address })), isComplete: false };
  }

  /** Finds a removal that has left no spare. A master without a member of its own counts as removed once it is no longer listed as missing. */
  shrinkage(members: Pick<Shrinkage, "before" | "left"> | undefined, missing: MissingMasters, now: number): Shrinkage | undefined {
    if (members !== undefined && members.left < Math.min(members.before, REDUNDANT_MEMBERS)) return { ...members, ofEtcd: true };
    if (missing.masters.length > 0) return undefined;
    const isLast = this.#seen.size > 0 && this.#seen.values().every(({ seenAt }) => now - seenAt >= REMEMBERED_MS);
    return isLast ? { before: this.#seen.size + 1, left: 1, ofEtcd: false } : undefined;
  }
}

export function describeMissing({ masters, isComplete }: MissingMasters): string[] {
  return masters.map((master) => describeMissingMaster(master, isComplete));
}

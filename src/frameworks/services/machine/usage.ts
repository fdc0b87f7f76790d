/** Counts what each owner stores and runs, so that one owner cannot take all of the framework's capacity. */
import { MesarchError } from "../../../sdk/index.ts";
import { reserveFor } from "../../../util/base/reserve.ts";
import { Accounts, recordBytes } from "../../common/accounts.ts";
import { keptAdvice } from "../kept-advice.ts";
import { Counter } from "./indexes.ts";
import type { Capacity, Settings } from "./settings.ts";

const NOTHING: Capacity = { objects: 0, instances: 0, bytes: 0, everyHost: 0 };
const KINDS = ["objects", "instances", "bytes", "everyHost"] as const;
const NAMES: Readonly<Record<keyof Capacity, string>> = {
  objects: "services, groups and secrets",
  instances: "instances",
  everyHost: "services with everyHost",
  bytes: "bytes of definitions and secrets",
};

/** Launches may take an owner this far beyond its limit of record bytes, so that an update that was accepted can finish. */
const LAUNCH_ALLOWANCE = 1.25;

export class Usage {
  readonly #accounts = new Accounts(NOTHING);
  /** By key. */
  readonly #records = new Map<string, { readonly principal: string; readonly bytes: number }>();
  readonly #recordBytes = new Counter<string>();

  add(principal: string, amounts: Partial<Capacity>): void {
    this.#accounts.add(principal, amounts);
  }

  setRecord(principal: string, key: string, valueBytes: number): void {
    this.deleteRecord(key);
    if (principal === "") return;
    const bytes = recordBytes(key, valueBytes);
    this.#records.set(key, { principal, bytes });
    this.#recordBytes.add(principal, bytes);
  }

  deleteRecord(key: string): void {
    const record = this.#records.get(key);
    if (record === undefined) return;
    this.#records.delete(key);
    this.#recordBytes.add(record.principal, -record.bytes);
  }

  recordBytes(principal: string): number {
    return this.#recordBytes.get(principal) ?? 0;
  }

  /** Returns why the owner may not store another instance, or undefined. */
  launchRefusal(principal: string, { recordBytesPerOwner }: Settings): string | undefined {
    if (this.recordBytes(principal) < recordBytesPerOwner * LAUNCH_ALLOWANCE) return undefined;
    return "the owner's records fill its share of the framework's store; remove or scale down other services, or purge what mesarch data kept lists";
  }

  /** Throws "exhausted" if `growth` would exceed a limit. */
  check(growth: Usage, settings: Settings, isAdmin: boolean = false): void {
    const exceeded = this.exceededBy(growth, settings, isAdmin);
    if (exceeded === undefined) return;
    const isFull = ([principal, { bytes }]: [string, Capacity]): boolean => this.recordBytes(principal) + bytes > settings.recordBytesPerOwner;
    const [principal] = growth.#accounts.byOwner.entries().find(isFull) ?? [];
    const advice = principal === undefined ? "" : keptAdvice(this.#keptIdsOf(principal), "a part of that");
    throw new MesarchError("exhausted", exceeded, { remedy: `Remove or scale down other services.${advice}` });
  }

  /** Describes a limit that `growth` would exceed, if any. The owner "" of an open cluster has only the framework's limits. */
  exceededBy(growth: Usage, { capacity, capacityPerOwner, recordBytesPerOwner }: Settings, isAdmin: boolean = false): string | undefined {
    for (const [principal, amounts] of growth.#accounts.byOwner) {
      if (principal === "") continue;
      const holder = `principal '${principal}'`;
      const exceeded = exceededLimit(this.#accounts.of(principal), amounts, capacityPerOwner, holder);
      if (exceeded !== undefined) return exceeded;
      if ((amounts.bytes > 0 || amounts.objects > 0) && this.recordBytes(principal) + amounts.bytes > recordBytesPerOwner) {
        return `${holder} may store at most ${recordBytesPerOwner} bytes, including the records of instances, volumes and removed services`;
      }
    }
    const exceeded = exceededLimit(this.#accounts.total, growth.#accounts.total, capacity, "the services framework");
    return exceeded ?? (isAdmin ? undefined : this.#reserveTakenBy(growth, capacity));
  }

  /** The services of which the owner has kept volumes. The key of their record is `removedID@VERSION`. */
  *#keptIdsOf(owner: string): Iterable<string> {
    for (const [key, { principal }] of this.#records) {
      if (principal === owner && key.startsWith("removed/")) yield key.slice("removed".length, key.lastIndexOf("@"));
    }
  }

  #reserveTakenBy(growth: Usage, capacity: Capacity): string | undefined {
    for (const [principal, amounts] of growth.#accounts.byOwner) {
      const kind = KINDS.find((each) => {
        // Every update, restart and rollback stores a version, and must remain possible.
        if (each === "bytes" && amounts.objects <= 0) return false;
        const free = capacity[each] - this.#accounts.total[each] - growth.#accounts.total[each];
        return principal !== "" && amounts[each] > 0 && free < reserveFor(this.#accounts.of(principal)[each] + amounts[each], capacity[each]);
      });
      if (kind !== undefined) return `the services framework has nearly ${capacity[kind]} ${NAMES[kind]}, and keeps the rest for smaller owners`;
    }
    return undefined;
  }
}

function exceededLimit(used: Capacity, growth: Capacity, limit: Capacity, holder: string): string | undefined {
  const kind = KINDS.find((each) => growth[each] > 0 && used[each] + growth[each] > limit[each]);
  return kind && `${holder} may have at most ${limit[kind]} ${NAMES[kind]}`;
}

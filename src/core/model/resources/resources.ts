/**
 * Resources of an agent, an offer or a task: an immutable value. An entry is identified by its name, the role it is
 * reserved to and its `Traits`; entries of different identity never merge (Mesos: "resource identity"). Amounts of
 * nothing are left out. A MOUNT disk and a volume, shared or not, behave like an item of a set: whole, and at most once.
 */
import { memoized } from "../../../util/base/memoized.ts";
import type { Resource } from "../../../wire/gen/mesos/v1/mesos.ts";
import { type Checked, accept, refuse } from "../checked.ts";
import { MAX_ENTRIES, type MesosForm, entriesFromMesos, entryToMesos } from "./mesos-resources.ts";
import { entryText, parseEntries } from "./parse-resources.ts";
import {
  type ResourceEntry,
  UNRESERVED,
  type VolumeEntry,
  compareEntries,
  identityText,
  includes,
  isNothing,
  isVolume,
  meet,
  quantityOf,
  sumOf,
  unitsIn,
  withTraits,
  without,
} from "./resource-entries.ts";
import { isDynamicallyReserved, isShared, reservationsOf } from "./resource-traits.ts";
import { isWithin } from "../offers/roles.ts";

export type { MesosForm, ResourceEntry, VolumeEntry };
export { UNRESERVED };

/** The effect of an offer operation: `consumed` is replaced by `converted`. See `conversionOf`. */
export interface Conversion {
  readonly consumed: Resources;
  readonly converted: Resources;
}

export class Resources {
  static readonly none = new Resources([]);

  /** Sorted by name, role, traits and kind; each once; none of them nothing. */
  readonly entries: readonly ResourceEntry[];
  /** Whether any entry is reserved to a role. */
  readonly hasReservations: boolean;
  /** Whether any entry has `traits`. Releases before registry format 3 refuse such resources. */
  readonly hasTraits: boolean;

  private constructor(entries: readonly ResourceEntry[]) {
    // The copy lacks the spare capacity that `push` has reserved.
    this.entries = entries.slice();
    let reserved = false;
    let traits = false;
    for (const entry of entries) {
      reserved ||= entry.role !== UNRESERVED;
      traits ||= entry.traits !== undefined;
    }
    this.hasReservations = reserved;
    this.hasTraits = traits;
  }

  /** The sum of entries given in any order. */
  static of(entries: Iterable<ResourceEntry>): Resources {
    const sorted = [...entries].filter((entry) => !isNothing(entry)).sort(compareEntries);
    const sums: ResourceEntry[] = [];
    for (let at = 0; at < sorted.length; ) {
      const first = sorted[at]!;
      let end = at + 1;
      while (end < sorted.length && compareEntries(first, sorted[end]!) === 0) end += 1;
      sums.push(end === at + 1 ? first : sumOf(first, ...sorted.slice(at + 1, end)));
      at = end;
    }
    return sums.length === 0 ? Resources.none : new Resources(sums);
  }

  /**
   * Reads the text syntax: `cpus:24;mem:1024;ports:[31000-32000];disks:{a,b}`, with a static reservation in
   * parentheses: `cpus(ads):4`, and a disk source in brackets: `disk[mount /mnt/a]:1024`. Repeated entries are added up.
   */
  static parse(text: string): Checked<Resources> {
    const entries = parseEntries(text);
    return entries.ok ? accept(Resources.of(entries.value)) : entries;
  }

  /** Reads Mesos messages of either reservation format; refuses what Mesos refuses and what is not supported here. */
  static fromMesos(resources: readonly Resource[]): Checked<Resources> {
    const entries = entriesFromMesos(resources);
    return entries.ok ? Resources.ofDistinct(entries.value) : entries;
  }

  /** Like `of`, but refuses a number, an item, a MOUNT disk or a volume id that is given twice. */
  static ofDistinct(entries: readonly ResourceEntry[]): Checked<Resources> {
    const sum = Resources.of(entries);
    const twice = countedTwice(entries, sum.entries);
    const error = twice === undefined ? undefined : `resource '${twice}': is given twice with overlapping values`;
    const problem = (sum.hasTraits ? repeatedVolumeError(entries) : undefined) ?? error;
    return problem === undefined ? accept(sum) : refuse(problem);
  }

  static sum(all: Iterable<Resources>): Resources {
    const entries: ResourceEntry[] = [];
    for (const one of all) for (const entry of one.entries) entries.push(entry);
    return Resources.of(entries);
  }

  get isEmpty(): boolean {
    return this.entries.length === 0;
  }

  /** Both together. Ranges and sets are united, so what is in both counts once; see `meets`. */
  add(other: Resources): Resources {
    if (other.entries.length === 0) return this;
    if (this.entries.length === 0) return other;
    const [a, b] = [this.entries, other.entries];
    const out: ResourceEntry[] = [];
    let i = 0;
    let j = 0;
    while (i < a.length && j < b.length) {
      const order = compareEntries(a[i]!, b[j]!);
      if (order === 0) out.push(sumOf(a[i++]!, b[j++]!));
      else out.push(order < 0 ? a[i++]! : b[j++]!);
    }
    while (i < a.length) out.push(a[i++]!);
    while (j < b.length) out.push(b[j++]!);
    return new Resources(out);
  }

  /** What remains without `other`; undefined when `other` is not contained in this. */
  subtract(other: Resources): Resources | undefined {
    if (other.entries.length === 0) return this;
    const [a, b] = [this.entries, other.entries];
    const out: ResourceEntry[] = [];
    let j = 0;
    for (const entry of a) {
      if (j < b.length && compareEntries(entry, b[j]!) === 0) {
        const rest = without(entry, b[j++]!);
        if (rest === undefined) return undefined;
        if (!isNothing(rest)) out.push(rest);
      } else {
        out.push(entry);
      }
    }
    if (j < b.length) return undefined;
    return out.length === 0 ? Resources.none : new Resources(out);
  }

  /** Whether all of `other` is in this, identity by identity. */
  contains(other: Resources): boolean {
    const [a, b] = [this.entries, other.entries];
    for (let i = 0, j = 0; j < b.length; i++, j++) {
      while (i < a.length && compareEntries(a[i]!, b[j]!) < 0) i++;
      if (i >= a.length || compareEntries(a[i]!, b[j]!) !== 0 || !includes(a[i]!, b[j]!)) return false;
    }
    return true;
  }

  equals(other: Resources): boolean {
    return this === other || (this.contains(other) && other.contains(this));
  }

  /** Whether a range or a set has something in both, so that adding them would lose it. */
  meets(other: Resources): boolean {
    const [a, b] = [this.entries, other.entries];
    for (let i = 0, j = 0; i < a.length && j < b.length; ) {
      const order = compareEntries(a[i]!, b[j]!);
      if (order === 0 && meet(a[i]!, b[j]!)) return true;
      if (order <= 0) i++;
      if (order >= 0) j++;
    }
    return false;
  }

  /**
   * Replaces what the conversion consumes by what it produces. Volume ids are unique per role on an agent, so only an
   * application to the agent's total detects every repeated id.
   */
  apply({ consumed, converted }: Conversion): Checked<Resources> {
    const rest = this.subtract(consumed);
    if (rest === undefined) return refuse(`${consumed.filter((entry) => !this.contains(new Resources([entry]))).toString()} is not available`);
    const error = repeatedVolumeError([...rest.entries, ...converted.entries]);
    if (error !== undefined) return refuse(error);
    if (rest.meets(converted)) return refuse(`${converted.toString()} overlaps resources that exist already`);
    const result = rest.add(converted);
    if (result.entries.length > MAX_ENTRIES) return refuse(`an agent can have at most ${MAX_ENTRIES} distinct resources, reservations and volumes`);
    return accept(result);
  }

  /** The persistent volumes, shared or not. */
  volumes(): VolumeEntry[] {
    return this.hasTraits ? this.entries.filter(isVolume) : [];
  }

  /** The shared volumes, which any number of tasks may use at the same time. */
  shared(): Resources {
    return this.hasTraits ? this.filter(isShared) : Resources.none;
  }

  /** Everything except shared volumes: what one task uses, no other task can. */
  exclusive(): Resources {
    return this.hasTraits ? this.filter((entry) => !isShared(entry)) : this;
  }

  /** The entries that offer operations made: dynamic reservations and volumes. */
  dynamic(): Resources {
    return this.hasTraits ? this.filter(isDynamic) : Resources.none;
  }

  /** These resources as the agent reported them: without dynamic reservations and volumes. */
  asReported(): Resources {
    if (!this.hasTraits) return this;
    const stripped = (entry: ResourceEntry): ResourceEntry =>
      withTraits(entry, { reservations: reservationsOf(entry).filter(({ type }) => type === "static"), volume: undefined, shared: false });
    return Resources.of(this.entries.map((entry) => (isDynamic(entry) ? stripped(entry) : entry)));
  }

  /** What is reserved to nobody. */
  unreserved(): Resources {
    return this.hasReservations ? this.filter((entry) => entry.role === UNRESERVED) : this;
  }

  /** What is reserved to exactly this role. */
  reservedTo(role: string): Resources {
    return this.filter((entry) => entry.role === role);
  }

  /** What a framework in `role` may be offered: unreserved, or reserved to the role or one of its ancestors. */
  usableBy(role: string): Resources {
    if (!this.hasReservations) return this;
    return this.filter((entry) => entry.role === UNRESERVED || entry.role === role || isWithin(role, entry.role));
  }

  filter(keep: (entry: ResourceEntry) => boolean): Resources {
    const kept = this.entries.filter(keep);
    if (kept.length === this.entries.length) return this;
    return kept.length === 0 ? Resources.none : new Resources(kept);
  }

  /** Amount of a scalar over all roles, in thousandths. */
  scalar(name: string): number {
    let sum = 0;
    for (const entry of this.entries) if (entry.kind === "scalar" && entry.name === name) sum += entry.value;
    return sum;
  }

  /** Thousandths of one name over all roles; a number of a range and an item of a set count as one unit. */
  quantity(name: string): number {
    let sum = 0;
    for (const entry of this.entries) if (entry.name === name) sum += quantityOf(entry);
    return sum;
  }

  toMesos(form: MesosForm = {}): Resource[] {
    return this.entries.map((entry) => entryToMesos(entry, form));
  }

  /** Differs for different resources. `parse` reads it back, unless an entry has traits other than a disk source. */
  toString(): string {
    return textOf(this);
  }
}

/** Every task of an ACCEPT that does not fit quotes the same offer, which may have thousands of ranges. */
const textOf = memoized(({ entries }: Resources) => entries.map(entryText).join(";"));

/** The name of a range or a set that several of the parts have something of, so that their sum has less than they. */
function countedTwice(parts: readonly ResourceEntry[], sums: readonly ResourceEntry[]): string | undefined {
  if (sums.length === parts.length) return undefined;
  const left = new Map(sums.map((sum) => [identityText(sum), unitsIn(sum)]));
  for (const part of parts) {
    if ((part.kind === "scalar" && part.traits?.indivisible !== true) || isNothing(part)) continue;
    const units = left.get(identityText(part))! - unitsIn(part);
    if (units < 0) return part.name;
    left.set(identityText(part), units);
  }
  return undefined;
}

function isDynamic(entry: ResourceEntry): boolean {
  return isDynamicallyReserved(entry) || isVolume(entry);
}

/** Role and id name a volume's directory, whatever its disk and the labels of its reservation. */
function repeatedVolumeError(entries: readonly ResourceEntry[]): string | undefined {
  const seen = new Set<string>();
  for (const { role, traits } of entries.filter(isVolume)) {
    const key = `${role} ${traits.volume.id}`;
    if (seen.has(key)) return `'disk.persistence.id': role '${role}' already has a volume '${traits.volume.id}'`;
    seen.add(key);
  }
  return undefined;
}

/** The instances that wrote to volumes with copies, and the data that each of them should have found. */
import { isDeepStrictEqual } from "node:util";
import { type Data, WRITE_MS } from "../../history/copy-events.ts";
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";

export interface Writer {
  readonly start: EventOf<"writerStart">;
  /** Infinity if it still ran at the end. */
  readonly endedAt: number;
  /** The writer that started before it on the same data. */
  readonly previous: Writer | undefined;
  /** A user has switched back to its volume, which a recovery had replaced. */
  readonly hasReturned: boolean;
}

/** The writes of one task that some data lacks. */
export interface Gap {
  readonly task: string;
  readonly first: number;
  readonly last: number;
}

export class Writers {
  readonly all: Writer[] = [];
  /** A forest over the names of volumes and lineages. */
  readonly #parents = new Map<string, string>();
  readonly #byTask = new Map<string, Writer>();

  constructor(evidence: Evidence) {
    for (const { value } of [...evidence.of("writerStart"), ...evidence.of("setChanged")]) {
      if (value.state !== undefined) this.#parents.set(this.familyOf(value.volume), this.familyOf(`lineage ${value.state.lineage}`));
    }
    const ends = new Map(evidence.of("writerEnd").map(({ t, value }) => [value.task, t]));
    const latest = new Map<string, Writer>();
    for (const start of evidence.of("writerStart")) {
      const family = this.familyOf(start.value.volume);
      const { task, volume } = start.value;
      const previous = latest.get(family);
      const leftAt = this.all.findLast((other) => other.start.value.volume === volume)?.start.t ?? 0;
      const isRequested = evidence.of("returnRequested").some(({ t, value }) => leftAt < t && t <= start.t && value.volumes.includes(volume));
      const hasReturned = (isRequested && previous?.start.value.volume !== volume) || this.#followsReturn(evidence, start, previous);
      const writer = { start, endedAt: ends.get(task) ?? Infinity, previous, hasReturned };
      latest.set(family, writer);
      this.#byTask.set(start.value.task, writer);
      this.all.push(writer);
    }
  }

  /** The volume to which a user switched back was recovered on its copy before it had an instance. The start finds that volume's own writes. */
  #followsReturn(evidence: Evidence, start: EventOf<"writerStart">, previous: Writer | undefined): boolean {
    if (previous === undefined) return false;
    const returned = evidence.of("returnRequested").flatMap(({ t, value }) => (previous.start.t < t && t <= start.t ? value.volumes : []));
    const left = leftBy(previous, start.t);
    return Object.keys(start.value.found).some((task) => !(task in left) && returned.includes(this.of(task)?.start.value.volume ?? ""));
  }

  /** Volumes have the same family if they have ever had the same lineage, so a conversion and its reversal keep it. */
  familyOf(volume: string): string {
    const parent = this.#parents.get(volume) ?? volume;
    return parent === volume ? volume : this.familyOf(parent);
  }

  of(task: string): Writer | undefined {
    return this.#byTask.get(task);
  }

  /** The writes of its predecessors that a writer did not find. */
  lostBy({ start, previous }: Writer): Gap[] {
    return previous === undefined ? [] : this.gaps(leftBy(previous, start.t), start.value.found);
  }

  /** The writes that `expected` has and `actual` lacks. */
  gaps(expected: Data, actual: Data): Gap[] {
    return Object.entries(expected).flatMap(([task, last]) => {
      const kept = actual[task];
      if (kept !== undefined && kept >= last) return [];
      return [{ task, first: Math.min(last, kept === undefined ? (this.of(task)?.start.t ?? last) : kept + WRITE_MS), last }];
    });
  }
}

/** The live files as a writer has left them, or as they are at the given time. */
export function leftBy({ start, endedAt }: Writer, time: number): Data {
  return { ...start.value.found, [start.value.task]: Math.min(endedAt, time) };
}

/** After a restore, only the disks show a later generation (21.7). I72 checks that the owner had asked to destroy its sets. */
export function followsPurgedGeneration(evidence: Evidence, writer: Writer): boolean {
  const { start, previous } = writer;
  const purged = previous?.start.value.state;
  if (previous === undefined || purged === undefined) return false;
  const restore = evidence.of("restored").findLast(({ seq }) => previous.start.seq < seq && seq < start.seq);
  if (restore === undefined) return false;
  if (!continuesOwnVolume(writer)) return false;
  const changes = evidence.of("setChanged").filter(({ seq, value }) => seq < restore.seq && value.state?.lineage === purged.lineage);
  const sets = new Map(changes.map(({ value }) => [value.volume, value]));
  if (sets.get(previous.start.value.volume)?.change !== "destroy") return false;
  const remaining = sets.values().filter(({ change }) => change !== "destroy");
  return remaining.every(({ state }) => state!.role !== "sealed" && state!.generation < purged.generation);
}

/**
 * Whether the index has gone back to an earlier volume after a restore, and its owner had accepted that after a notice named the later one.
 * The loss is then announced, although no recovery states it (21.7).
 */
export function isAcceptedLoss(evidence: Evidence, writer: Writer): boolean {
  const { start, previous } = writer;
  if (previous === undefined || !continuesOwnVolume(writer)) return false;
  const { service, index } = start.value;
  const restore = evidence.of("restored").findLast(({ seq }) => previous.start.seq < seq && seq < start.seq);
  const notice = evidence.of("volumeNamed").find(({ seq, value }) => {
    return seq > (restore?.seq ?? Infinity) && value.service === service && value.index === index && value.volume === previous.start.value.volume;
  });
  return evidence.of("volumeAccepted").some(({ seq, t, value }) => {
    if (seq < (notice?.seq ?? Infinity) || seq > start.seq || value.service !== service || value.from !== undefined) return false;
    const isRemoval = evidence.of("serviceChange").some((change) => change.t === t && change.value.service === service);
    return !isRemoval && (value.index ?? index) === index;
  });
}

/** Whether the writer finds exactly what the last one on the same volume has left. */
function continuesOwnVolume({ start, previous }: Writer): boolean {
  let last = previous;
  while (last !== undefined && last.start.value.volume !== start.value.volume) last = last.previous;
  return last !== undefined && isDeepStrictEqual(start.value.found, leftBy(last, start.t));
}

/**
 * Persist, then send (D2, rule 3.1). The pipeline queues the writes and messages of each step and hands out one batch
 * at a time. It releases a step's messages, in order, once the batch that completes the step is durable.
 *
 * It is synchronous and does no I/O. The master runs it over the registry, the agent over its journal.
 */

export interface Atom<Write> {
  /** Rows that must become durable together (3.8). */
  readonly writes: readonly Write[];
  readonly bytes: number;
}

export type RowEffect = "create" | "update" | "delete";

/** The maximum size of a batch. A single atom that exceeds it becomes a batch of its own. */
export interface Bounds {
  readonly rows: number;
  readonly bytes: number;
}

export interface PipelineBatch<Write, Message> {
  /** A batch without writes is a barrier. */
  readonly writes: readonly Write[];
  readonly bytes: number;
  /** The number of atoms in the batch. They are the oldest atoms that are not yet durable. */
  readonly atoms: number;
  /** The messages of the steps that this batch completes. */
  readonly messages: readonly Message[];
}

interface QueuedStep<Write, Message> {
  readonly atoms: readonly Atom<Write>[];
  readonly messages: readonly Message[];
  /** The number of this step's atoms that earlier batches have taken. */
  taken: number;
}

export class Pipeline<Write, Message> {
  readonly #bounds: Bounds;
  readonly #rowKey: (write: Write) => string;
  readonly #effectOf: (write: Write) => RowEffect;
  #queue: QueuedStep<Write, Message>[] = [];
  #rows = 0;
  #bytes = 0;
  #inFlight: PipelineBatch<Write, Message> | undefined;
  /** The steps that the batch in flight completes. */
  #inFlightSteps: QueuedStep<Write, Message>[] = [];
  /** The number of atoms of its first step that were durable before the batch in flight. */
  #durableAtoms = 0;

  /** `rowKey` identifies the row of a write. Within a batch, the last write to a row replaces the others (3.2). */
  constructor(bounds: Bounds, rowKey: (write: Write) => string, effectOf: (write: Write) => RowEffect = () => "update") {
    this.#bounds = bounds;
    this.#rowKey = rowKey;
    this.#effectOf = effectOf;
  }

  /** Queues the output of one step. Every prefix of `atoms` must lead to a legal state. */
  push(atoms: readonly Atom<Write>[], messages: readonly Message[]): void {
    if (atoms.length === 0 && messages.length === 0) return;
    this.#queue.push({ atoms, messages, taken: 0 });
    for (const atom of atoms) this.#count(atom, 1);
  }

  /** True while a batch is in flight. */
  get busy(): boolean {
    return this.#inFlight !== undefined;
  }

  /** The number of queued steps, plus one for a batch in flight. */
  get depth(): number {
    return this.#queue.length + (this.#inFlight === undefined ? 0 : 1);
  }

  /** The number of queued writes, without those in flight. */
  get rows(): number {
    return this.#rows;
  }

  /** The size of the queued writes, without those in flight. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns the next batch to persist, or undefined if one is in flight or the queue is empty. */
  next(maxRows: number = this.#bounds.rows): PipelineBatch<Write, Message> | undefined {
    if (this.#inFlight !== undefined || this.#queue.length === 0) return undefined;
    const rows = new Map<string, Write>();
    const created = new Set<string>();
    const messages: Message[] = [];
    this.#durableAtoms = this.#queue[0]!.taken;
    let atoms = 0;
    let bytes = 0;
    let completedSteps = 0;
    for (const step of this.#queue) {
      for (; step.taken < step.atoms.length; step.taken += 1) {
        const atom = step.atoms[step.taken]!;
        const fits = rows.size + atom.writes.length <= maxRows && bytes + atom.bytes <= this.#bounds.bytes;
        if (!fits && atoms > 0) break;
        this.#merge(atom, rows, created);
        this.#count(atom, -1);
        bytes += atom.bytes;
        atoms += 1;
      }
      if (step.taken < step.atoms.length) break;
      for (const message of step.messages) messages.push(message);
      completedSteps += 1;
    }
    this.#inFlightSteps = this.#queue.splice(0, completedSteps);
    this.#inFlight = { writes: [...rows.values()], bytes, atoms, messages };
    return this.#inFlight;
  }

  /** Marks the batch in flight as durable, and returns the messages that may now be sent. */
  complete(): readonly Message[] {
    const batch = this.#inFlight;
    this.#inFlight = undefined;
    this.#inFlightSteps = [];
    return batch?.messages ?? [];
  }

  /**
   * Returns the batch in flight to the front of the queue. The caller must know that it can never become durable. Its steps stay
   * separate, so that a reply is not labelled with the revision of writes that came several batches after it.
   */
  requeue(): void {
    this.#queue = this.#inFlightSteps.concat(this.#queue);
    for (const [i, step] of this.#queue.entries()) {
      const durable = i === 0 ? this.#durableAtoms : 0;
      for (const atom of step.atoms.slice(durable, step.taken)) this.#count(atom, 1);
      step.taken = durable;
    }
    this.complete();
  }

  /** Discards everything that is not yet durable, including the batch in flight. */
  clear(): void {
    this.#queue = [];
    this.#inFlight = undefined;
    this.#inFlightSteps = [];
    this.#rows = 0;
    this.#bytes = 0;
  }

  /** Adds an atom to the rows of a batch. `created` has the keys of the rows that did not exist before the batch. */
  #merge(atom: Atom<Write>, rows: Map<string, Write>, created: Set<string>): void {
    for (const write of atom.writes) {
      const key = this.#rowKey(write);
      // Deleting first moves the row to the position of its last write, which keeps every prefix legal.
      const isFirstWrite = !rows.delete(key);
      const effect = this.#effectOf(write);
      if (isFirstWrite && effect === "create") created.add(key);
      // Watchers never see a row that one batch creates and deletes, so the batch must not count it (3.10).
      if (effect === "delete" && created.delete(key)) continue;
      rows.set(key, write);
    }
  }

  #count({ writes, bytes }: Atom<Write>, sign: 1 | -1): void {
    this.#rows += sign * writes.length;
    this.#bytes += sign * bytes;
  }
}

/** Dates etcd's revisions on this process's monotonic clock, from the answers to its own transactions (5.6). It is pure. */

/** A revision was committed between these times. The first is -Infinity if this process has seen no earlier revision. */
export interface CommitBounds {
  readonly afterAt: number;
  readonly beforeAt: number;
}

/** etcd was at this revision when it answered the first of some transactions, and still when the last of them was sent. */
interface Sample {
  readonly revision: number;
  readonly firstAnsweredAt: number;
  readonly lastSentAt: number;
}

/** A standby adds at most one each second, and only the newest batch is looked up. */
const MAX_SAMPLES = 100;

export class RevisionTimes {
  /** By rising revision. */
  #samples: Sample[] = [];

  note(revision: number, sentAt: number, answeredAt: number): void {
    const last = this.#samples.at(-1);
    // After a restore, the same revisions are used again.
    if (last !== undefined && revision < last.revision) this.#samples = [];
    if (revision === last?.revision) this.#samples.splice(-1, 1, { ...last, lastSentAt: sentAt });
    else this.#samples.push({ revision, firstAnsweredAt: answeredAt, lastSentAt: sentAt });
    if (this.#samples.length > MAX_SAMPLES) this.#samples.shift();
  }

  /** The revision must exist by `now`. */
  boundsOf(revision: number, now: number): CommitBounds {
    return {
      afterAt: this.#samples.findLast((sample) => sample.revision < revision)?.lastSentAt ?? -Infinity,
      beforeAt: this.#samples.find((sample) => sample.revision >= revision)?.firstAnsweredAt ?? now,
    };
  }
}

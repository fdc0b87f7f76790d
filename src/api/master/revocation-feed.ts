/** A master's view of the committed revocations, which it passes on to each connected agent as a difference (1.9). */
import type { Clock } from "../../util/async/clock.ts";
import { sameContent } from "../../util/base/same-content.ts";
import type { RevocationSigner } from "../../core/interfaces/revocations.ts";
import { MAX_RECALLED_ENTRIES, missingFrom, union } from "../../core/model/access/recalled-revocations.ts";
import { NO_REVOCATIONS, type Revocations, updateFor } from "../../core/model/access/revocations.ts";
import type { EndedSessions, RecalledRevocations, RevocationUpdate, RevocationVersion } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { RevocationProofs } from "./revocation-proofs.ts";

/** Work for one turn of the event loop, counted in entries: a few milliseconds. */
const ENTRIES_PER_TURN = 4_000;
/** The cost of sending one message, in the same unit. */
const MESSAGE_COST = 20;
const NONE_ENDED: EndedSessions = { entries: [] };

interface Follower {
  known: RevocationVersion;
  readonly send: (update: RevocationUpdate) => void;
}

export class RevocationFeed {
  /** Called when `recalled` has grown. */
  onRecalled: () => void = () => {};
  readonly #clock: Clock;
  readonly #proofs: RevocationProofs | undefined;
  #recalled: RecalledRevocations | undefined;
  readonly #followers = new Set<Follower>();
  #meta: MetaRecord | undefined;
  #current: Revocations | undefined;
  /** Followers that have just connected. */
  readonly #joined = new Set<Follower>();
  /** The followers that have not been visited since the last change. */
  #round: Iterator<Follower> | undefined;
  /** Agents that are up to date all need the same update. */
  #last: { readonly known: RevocationVersion; readonly update: RevocationUpdate | undefined } | undefined;
  #isScheduled = false;

  constructor(clock: Clock, signer?: RevocationSigner) {
    this.#clock = clock;
    this.#proofs = signer && new RevocationProofs(signer);
  }

  /** Undefined until the registry has been read. */
  get current(): Revocations | undefined {
    return this.#current;
  }

  /** The browser sessions that were logged out. Agents accept no sessions, so they are not sent these. */
  get endedSessions(): EndedSessions | undefined {
    return this.#meta && (this.#meta.endedSessions ?? NONE_ENDED);
  }

  update(meta: MetaRecord): void {
    if (meta === this.#meta) return;
    this.#meta = meta;
    const { clusterId, generation, authorities, prefixesJwts, revocations: { stamp, entries } = NO_REVOCATIONS } = meta;
    const version = { clusterId, generation, tokenGeneration: authorities?.tokenGeneration ?? 0, stamp, ...(prefixesJwts && { prefixesJwts }) };
    const proof = this.#proofs?.ofTokenGeneration(clusterId, version.tokenGeneration);
    if (proof !== undefined) Object.assign(version, { proof });
    const isNew = !sameContent(version, this.#current?.version);
    this.#current = { version, since: 0, entries: this.#proofs?.withProofs(clusterId, entries) ?? entries };
    this.#last = undefined;
    if (!isNew || this.#followers.size === 0) return;
    this.#round = this.#followers.values();
    this.#schedule();
  }

  /** The revocations that agents have brought back, and that the leader has yet to store (1.13). */
  get recalled(): RecalledRevocations | undefined {
    return this.#recalled;
  }

  /** Takes an agent's report of the revocations that the registry lacks. */
  recall(report: RecalledRevocations): void {
    if (this.#current === undefined || this.#proofs === undefined) return;
    const { version, entries: stored } = this.#current;
    const pending = this.#recalled ?? { entries: [], tokenGeneration: 0 };
    // Most agents report the same entries, which are verified only once.
    const unknown = missingFrom(pending.entries, missingFrom(stored, report.entries.slice(0, MAX_RECALLED_ENTRIES)));
    const { entries, tokenGeneration } = this.#proofs.verified(version!.clusterId, { ...report, entries: unknown });
    if (entries.length === 0 && tokenGeneration <= Math.max(version!.tokenGeneration, pending.tokenGeneration)) return;
    this.#recalled = { entries: union(pending.entries, entries), tokenGeneration: Math.max(tokenGeneration, pending.tokenGeneration) };
    this.onRecalled();
  }

  /** Call it when the leader has stored this value of `recalled`. */
  forgetRecalled(stored: RecalledRevocations): void {
    if (this.#recalled === stored) this.#recalled = undefined;
  }

  /** Sends what an agent with this version lacks, now and after each change. Returns a function that stops this. */
  follow(known: RevocationVersion, send: Follower["send"]): () => void {
    const follower = { known, send };
    this.#followers.add(follower);
    this.#joined.add(follower);
    this.#schedule();
    return () => {
      this.#followers.delete(follower);
      this.#joined.delete(follower);
    };
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.after(0, () => this.#sendSome());
  }

  #sendSome(): void {
    this.#isScheduled = false;
    for (let spent = 0; spent < ENTRIES_PER_TURN;) {
      const follower = this.#joined.values().next().value ?? (this.#round?.next().value as Follower | undefined);
      if (follower === undefined) return;
      this.#joined.delete(follower);
      spent += MESSAGE_COST + this.#send(follower);
    }
    this.#schedule();
  }

  /** Returns the number of entries that were scanned or sent. */
  #send(follower: Follower): number {
    const current = this.#current;
    if (current === undefined) return 0;
    const isCached = sameContent(this.#last?.known, follower.known);
    if (!isCached) this.#last = { known: follower.known, update: updateFor(current, follower.known, this.#meta?.revocations?.recalledAt) };
    const { update } = this.#last!;
    if (update === undefined) return 0;
    follower.known = current.version!;
    follower.send(update);
    return (isCached ? update : current).entries.length;
  }
}

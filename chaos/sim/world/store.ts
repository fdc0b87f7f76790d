/** etcd as the simulation has it: the in-memory twin with time, leases that expire, and a log of every revision. */
import { restoreRegistry } from "../../../src/cli/restore-registry.ts";
import type { Batch, BatchResult, Candidate, RestorePort, RevisionChanges, RowWrite, WatchEnd } from "../../../src/core/interfaces/registry.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { epochText } from "../../../src/util/base/epoch.ts";
import { MemoryStore, type Link } from "../../twins/memory-store.ts";
import { CANDIDATES, MemoryStoreServer, type ServerSnapshot } from "../../twins/memory-store-server.ts";
import type { Unrecorded } from "../../history/event.ts";
import { RegistryMirror } from "../../history/registry-mirror.ts";
import { rowChange } from "../../history/rows.ts";
import type { Chance } from "./chance.ts";
import { RevisionScale } from "./revision-scale.ts";
import type { SimProcess, VirtualTime } from "./virtual-time.ts";

/** etcd notices an expired lease this much late at most, in milliseconds. */
const EXPIRY_LATE_MS = 600;
export const BACKUP_EVERY_MS = 15_000;
const WALL_START_S = 1_700_000_000;

/** The cluster of etcd members as one: what it did is what a majority did. */
export class SimStoreServer extends MemoryStoreServer {
  readonly #write: (event: Unrecorded) => void;
  /** How every client reaches it now, new ones too. */
  #link: Link = "up";
  readonly #clients = new Set<SimStore>();
  readonly #time: VirtualTime;
  #backups: { readonly rows: ServerSnapshot; readonly at: number }[] = [];
  /** Each of the moment in which a launch was written: what is ordered there has been done since. */
  readonly #oldCopies: ServerSnapshot[] = [];
  #copyIsDue = false;
  #restoredAtS = 0;
  readonly revisions = new RevisionScale();
  readonly mirror = new RegistryMirror();
  /** The batches that leaders have sent, by their head rows. */
  readonly batches = new WeakMap<Uint8Array, Batch>();
  /** The differences between loading the rows and following the revisions, checked with each backup (4.6). */
  readonly inconsistencies = new Set<string>();
  /** It holds what it should not, and nothing of that counts. */
  mistaken = false;
  /** The space that other users of etcd take. */
  foreignBytes = 0;
  /** Called as soon as a batch has been applied, before its leader knows. */
  onCommit: () => void = () => {};

  constructor(time: VirtualTime, chance: Chance, latencyMs: number, write: (event: Unrecorded) => void) {
    super((task) => void time.after(chance.tailed(latencyMs), task));
    this.#write = write;
    this.#time = time;
  }

  override get usedBytes(): number {
    return super.usedBytes + Math.round(this.foreignBytes);
  }

  /** Takes backups until the run ends. */
  keepBackups(): void {
    if (this.get("meta") !== undefined && !this.mistaken) this.#backups.push({ rows: this.snapshot(), at: this.revisions.of(this.revision) });
    if (!this.mistaken) for (const difference of this.mirror.differences(this.rows())) this.inconsistencies.add(difference);
    this.#copyIsDue = true;
    this.#time.after(BACKUP_EVERY_MS, () => this.keepBackups());
  }

  /** What an operator does whose masters are stopped: sets the members back, and tells the registry so (13.2). */
  restoreBackup(newerPassedOver: number): void {
    const index = Math.max(0, this.#backups.length - 1 - newerPassedOver);
    const backup = this.#backups[index];
    if (backup === undefined) return;
    this.#backups.length = index + 1;
    const keys = this.candidates().map(({ key }) => key);
    const from = this.revision;
    this.restore(backup.rows);
    this.revisions.setBack(from, this.revision);
    const at = { actor: "registry", kind: "observe", revision: this.revision } as const;
    this.#write({ ...at, op: "candidates", value: { added: [], removed: keys } });
    this.#write({ ...at, op: "restored", value: { to: backup.at } });
    // Whoever restores twice takes more than a second for it.
    this.#restoredAtS = Math.max(this.#restoredAtS + 1, WALL_START_S + Math.floor(this.#time.now / 1_000));
    void restoreRegistry(this.#restorePort(), { nowSeconds: this.#restoredAtS }, new AbortController().signal).then((generation) => this.revisions.begins(generation));
  }

  /** What somebody may take for the right data. */
  oldCopy(newerPassedOver: number): ServerSnapshot | undefined {
    return this.mistaken ? undefined : this.#oldCopies[Math.max(0, this.#oldCopies.length - 1 - newerPassedOver)];
  }

  /**
   * Somebody puts an old copy into the members, and tells the registry nothing of it. With `raised` revisions go on above
   * those given out, as etcd's tool offers it: no epoch shows it then. Returns what puts the right data back: what happened
   * to the wrong one is no part of the history.
   */
  mistakeBackup(old: ServerSnapshot, raised: boolean): () => void {
    const right = this.snapshot();
    const removed = this.candidates().map(({ key }) => key);
    this.#write({ actor: "registry", kind: "observe", revision: this.revision, op: "candidates", value: { added: [], removed } });
    this.mistaken = true;
    this.restore(raised ? { ...old, revision: this.revision + 1 } : old);
    return () => {
      // Above what was given out meanwhile, as etcd's own tool does it: whoever heard of that must hear of something newer.
      this.restore({ ...right, revision: Math.max(right.revision, this.revision) + 1 });
      this.mistaken = false;
    };
  }

  #restorePort(): RestorePort {
    return {
      read: async () => ({ meta: this.get("meta")!.value, head: this.get("head")!.value, agents: 0 }),
      replaceMeta: async (_before, meta) => {
        this.apply([{ key: "meta", value: meta }]);
        return "replaced";
      },
      [Symbol.asyncDispose]: async () => {},
    };
  }

  /** All members at once: no quorum, as clients see it. */
  set link(link: Link) {
    this.#link = link;
    for (const client of this.#clients) client.link = link;
  }

  /** A client that comes and, with its process, goes. */
  admit(client: SimStore, process: SimProcess): void {
    this.#clients.add(client);
    client.link = this.#link;
    process.onDeath(() => {
      this.#clients.delete(client);
      client.link = "hung";
      client.abandon();
    });
  }

  override restore(snapshot: ServerSnapshot): void {
    super.restore(snapshot);
    this.mirror.reset(this.rows());
  }

  override apply(writes: readonly RowWrite[], lease?: number): number {
    const before = this.revision;
    const revision = super.apply(writes, lease);
    if (revision > before && !this.mistaken) this.#record(writes, revision);
    return revision;
  }

  #record(writes: readonly RowWrite[], revision: number): void {
    const added = writes.filter(({ key, value }) => key.startsWith(CANDIDATES) && value !== undefined).map(({ key }) => key);
    const removed = writes.filter(({ key, value }) => key.startsWith(CANDIDATES) && value === undefined).map(({ key }) => key);
    if (added.length + removed.length > 0) {
      this.#write({ actor: "registry", kind: "observe", op: "candidates", revision, value: { added, removed } });
    }
    const rows = writes.filter(({ key }) => !key.startsWith(CANDIDATES));
    const { head, commit } = this.mirror.apply(revision, rows);
    if (commit !== undefined && head?.epoch !== undefined && head.n > 0) {
      const atoms = this.batches.get(writes.find(({ key }) => key === "head")!.value!)!.atoms as readonly (readonly Change[])[];
      const value = { ...commit, atoms: atoms.map((changes) => changes.map(rowChange)) };
      this.#write({ actor: "registry", kind: "observe", op: "commit", epoch: epochText(head.epoch), revision, value });
      if (commit.rows.some((row) => row.table === "task" && row.task?.state === "TASK_STAGING")) this.#keepCopy();
      this.onCommit();
    }
  }

  #keepCopy(): void {
    if (this.#copyIsDue) this.#oldCopies.push(this.snapshot());
    this.#copyIsDue = false;
  }
}

export interface SimStoreOptions {
  readonly server: SimStoreServer;
  readonly process: SimProcess;
  readonly time: VirtualTime;
  readonly chance: Chance;
  readonly latencyMs: number;
  /** The round trip to etcd's leader. An answer takes two, because that leader needs a follower. */
  readonly distanceMs?: number | undefined;
  /** How often a request that was given up reaches the store all the same. */
  readonly abandonedLands: number;
}

/** One master's client. Its lease runs out by the time of the store, whatever becomes of the master. */
export class SimStore extends MemoryStore {
  /** Extra time of every answer, in milliseconds. */
  slowMs = 0;
  /** Extra time of what its registry watch brings, in milliseconds. */
  watchLagMs = 0;
  /** The time until a starved master reads the answer to a batch. Its barriers cost little, and are not delayed. */
  batchLagMs = 0;
  readonly #options: SimStoreOptions;
  #ttlMs = 0;
  #cancelExpiry: () => void = () => {};

  constructor(options: SimStoreOptions) {
    const { server, process, time, chance, latencyMs, distanceMs = 0 } = options;
    super(server, (task) => void time.after(chance.tailed(latencyMs) + 2 * distanceMs + this.slowMs, () => process.deliver(task)));
    this.#options = options;
    this.abandonedLands = () => chance.happens(options.abandonedLands);
    this.roundTripMs = () => distanceMs;
    server.admit(this, process);
  }

  override get link(): Link {
    return super.link;
  }

  /** A dead process has none, whatever is healed. */
  override set link(link: Link) {
    super.link = this.#options.process.alive ? link : "hung";
  }

  override commit(batch: Batch, signal: AbortSignal, onAttempt?: (error: unknown) => void): Promise<BatchResult> {
    const { server, time, process } = this.#options;
    server.batches.set(batch.head, batch);
    const result = super.commit(batch, signal, onAttempt);
    if (this.batchLagMs === 0) return result;
    return result.finally(() => new Promise<void>((resolve) => void time.after(this.batchLagMs, () => process.deliver(resolve))));
  }

  override watch(from: number, onChanges: (changes: readonly RevisionChanges[]) => void, signal: AbortSignal): Promise<WatchEnd> {
    const { time } = this.#options;
    let until = 0;
    return this.#heard(signal, onChanges, (hear) => {
      const later = (changes: readonly RevisionChanges[]): void => {
        until = Math.max(time.now + this.watchLagMs, until);
        if (until <= time.now) hear(changes);
        else time.afterInOrder(until - time.now, () => hear(changes));
      };
      return super.watch(from, later, signal);
    });
  }

  override watchCandidates(onChange: (candidates: readonly Candidate[], revision: number) => void, signal: AbortSignal): Promise<void> {
    return this.#heard(signal, onChange, (hear) => super.watchCandidates(hear, signal));
  }

  /** What a watch brings reaches its process as everything does, and only while the watch lasts. */
  #heard<A extends readonly unknown[], T>(signal: AbortSignal, on: (...what: A) => void, watch: (hear: (...what: A) => void) => Promise<T>): Promise<T> {
    let over = false;
    const hear = (...what: A): void => this.#options.process.deliver(() => void (over || signal.aborted || on(...what)));
    return watch(hear).finally(() => (over = true));
  }

  override async grantLease(ttlSeconds: number, signal: AbortSignal): Promise<number> {
    const given = await super.grantLease(ttlSeconds, signal);
    this.#ttlMs = given * 1_000;
    this.#refresh();
    return given;
  }

  override async keepAlive(signal: AbortSignal): Promise<boolean> {
    const held = await super.keepAlive(signal);
    if (held) this.#refresh();
    return held;
  }

  override async revokeLease(signal: AbortSignal): Promise<void> {
    await super.revokeLease(signal);
    this.#cancelExpiry();
  }

  /** A new leader of etcd starts every lease anew. */
  restartLease(): void {
    if (this.#ttlMs > 0) this.#refresh();
  }

  #refresh(): void {
    const { time, chance } = this.#options;
    this.#cancelExpiry();
    this.#cancelExpiry = time.after(this.#ttlMs + chance.between(0, EXPIRY_LATE_MS), () => this.expireLease());
  }
}

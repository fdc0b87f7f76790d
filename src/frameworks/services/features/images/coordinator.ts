/** The image store during one term of the active instance: it collects the reports, hands out the plans, and removes unused images. */
import { randomUUID } from "node:crypto";
import type { StoredImage } from "../../../../core/model/images/uploaded-images.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import { delay, onAbort } from "../../../../util/async/abort.ts";
import { Wakeup } from "../../../../util/async/wakeup.ts";
import type { Log } from "../../../common/framework.ts";
import { TURN_MS } from "../../../common/steps.ts";
import type { MachineAccess } from "../../machine-access.ts";
import { Catalog, type Entry, hostOf, type ImageId } from "./catalog.ts";
import type { JobImages } from "./job-images.ts";
import { ABANDONED_MS, type Replica } from "./replica.ts";
import { POLL_MS, type SyncRequest, type SyncResponse } from "./standby.ts";
import { type Survey, surveyUses } from "./uses.ts";

/** The part of `Services` that the store needs. */
export interface Definitions {
  readonly lineageSince: number;
  readonly machine: Pick<MachineAccess, "read">;
  /** Resolves when the state that `queries` has shown is stored, and the masters have confirmed that this term has not ended. */
  confirm(): Promise<void>;
}

export interface CoordinatorOptions {
  readonly replica: Replica;
  readonly definitions: Definitions;
  readonly jobImages: JobImages;
  /** That of this instance. */
  readonly url: string;
  readonly log: Pick<Log, "info" | "warn">;
  /** Fires when the term has ended. */
  readonly signal: AbortSignal;
}

const REVIEW_MS = 300_000;
/** A standby is out of contact when its next poll is this late. */
const LATE_MS = 10_000;
/** By this time, the standbys have reported to a new active instance. */
const SETTLING_MS = 5_000;
const SETTLING_POLL_MS = 100;

export class Coordinator {
  readonly catalog: Catalog;
  readonly replica: Replica;
  readonly jobImages: JobImages;
  readonly #options: CoordinatorOptions;
  readonly #startedAt: number;
  readonly #polls: Set<Wakeup> = new Set();
  readonly #reviews: Wakeup;
  #revision: string = randomUUID();

  constructor(options: CoordinatorOptions) {
    const { replica, definitions, signal } = options;
    this.#options = options;
    this.replica = replica;
    this.jobImages = options.jobImages;
    this.catalog = new Catalog(definitions.lineageSince, replica.clock.wall() - replica.now());
    this.#startedAt = replica.now();
    this.#reviews = new Wakeup(replica.clock);
    const stopListening = replica.onChange(() => this.#reportOwn());
    onAbort(signal, () => {
      stopListening();
      for (const poll of this.#polls) poll.notify();
    });
    this.#reportOwn();
    void this.#reviewForever();
  }

  /** Before that, an image may seem to be on fewer hosts than it is. */
  get isSettled(): boolean {
    return this.replica.now() >= this.#startedAt + SETTLING_MS;
  }

  async sync(request: SyncRequest, signal: AbortSignal): Promise<SyncResponse> {
    const { replica, catalog } = this;
    // This instance may have sent the request just before it took over.
    if (request.url === this.#options.url) throw new MesarchError("conflict", "the active instance has the same address");
    const known = catalog.entries.size;
    replica.noteHost(hostOf(request.url), replica.now());
    if (catalog.report(request, replica.now(), replica.now() + POLL_MS + LATE_MS)) this.#publish();
    if (catalog.entries.size > known) this.#reviews.notify();
    if (request.revision === this.#revision) {
      const wakeup = new Wakeup(replica.clock);
      this.#polls.add(wakeup);
      await wakeup.wait(POLL_MS, signal);
      this.#polls.delete(wakeup);
    }
    if (signal.aborted || this.#options.signal.aborted) throw new MesarchError("unavailable", "the poll or the term has ended");
    const now = replica.now();
    const hosts = this.#knownHosts().map(([host, at]) => [host, now - at] as const);
    const { copies, removals } = catalog.planFor(request.url, now);
    const described = copies.map((copy) => ({ ...copy, uploadedFor: replica.disk.owners.get(copy.owner)?.images.get(copy.digest)?.uploadedFor }));
    return { copies: described, removals, revision: this.#revision, hosts };
  }

  stored(image: ImageId): StoredImage {
    const stored = this.catalog.stored(image, this.#knownHosts().length, this.replica.now());
    return this.isSettled ? stored : { hosts: stored.hosts, wantedHosts: stored.wantedHosts };
  }

  /** Protects an image that is being uploaded or applied. */
  claim(image: ImageId): void {
    this.catalog.claim(image, this.replica.now());
    this.#publish();
  }

  /** Claims the image if a host has it. Just after a takeover, it waits for the reports of the others. */
  async claimIfPresent(image: ImageId): Promise<boolean> {
    while (this.stored(image).hosts === 0 && !this.isSettled) await delay(SETTLING_POLL_MS, this.#options.signal, this.replica.clock);
    if (this.stored(image).hosts === 0) return false;
    this.claim(image);
    return true;
  }

  /** Brings the uses in the catalog up to date. */
  async review(): Promise<Survey> {
    const { clock } = this.replica;
    const steps = this.#options.definitions.machine.read((state) => surveyUses(state, this.jobImages.list));
    for (let endsAt = clock.now() + TURN_MS; ;) {
      const step = steps.next();
      if (step.done === true) {
        this.catalog.review(step.value, this.replica.now());
        return step.value;
      }
      if (clock.now() < endsAt) continue;
      await delay(0, this.#options.signal, clock);
      endsAt = clock.now() + TURN_MS;
    }
  }

  /**
   * Removes the images from all hosts, except those claimed after `since`: the number of claims when the deciding review began.
   * Those that cron has reported meanwhile stay too. An instance that has lost its term removes nothing. Returns the removed ones.
   */
  async remove(entries: readonly Entry[], since: number): Promise<Entry[]> {
    if (entries.length === 0) return [];
    await this.#options.definitions.confirm();
    const removed = entries.filter((entry) => entry.lastClaim <= since && !this.jobImages.has(entry));
    for (const entry of removed) entry.isRemoved = true;
    for (const { owner, digest } of removed) this.#options.log.info("an uploaded image is removed", { owner, digest });
    this.#publish();
    return removed;
  }

  async removeExpired(): Promise<void> {
    const since = this.catalog.claims;
    const areJobsKnown = await this.jobImages.check();
    await this.review();
    if (areJobsKnown) await this.remove(this.catalog.expired(this.replica.now()), since);
    // The review may have found uses of images that some hosts lack.
    this.#publish();
  }

  #knownHosts(): [string, number][] {
    this.replica.noteHost(hostOf(this.#options.url), this.replica.now());
    return this.replica.knownHosts();
  }

  #reportOwn(): void {
    if (this.catalog.report(this.replica.report(this.#options.url), this.replica.now(), Infinity)) this.#publish();
  }

  #publish(): void {
    const { url, log, signal } = this.#options;
    if (signal.aborted) return;
    this.#revision = randomUUID();
    for (const poll of this.#polls) poll.notify();
    const plan = this.catalog.planFor(url, this.replica.now());
    // A deploy token can cause a removal, which must not delete its owner's unfinished uploads.
    this.replica.follow(plan, ABANDONED_MS).catch((error: unknown) => log.warn("unused images cannot be removed; retrying", { error }));
  }

  async #reviewForever(): Promise<void> {
    const { log, signal } = this.#options;
    while (!signal.aborted) {
      try {
        if (this.catalog.entries.size > 0) await this.removeExpired();
      } catch (error) {
        if (!signal.aborted) log.warn("unused images cannot be removed; retrying", { error });
      }
      await this.#reviews.wait(REVIEW_MS, signal);
    }
  }
}

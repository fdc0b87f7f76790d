/** Remembers whose runs have used an image lately. Such an image is probably needed again: by a restart, a rollback, or a job's next run. */
import type { Clock } from "../../util/async/clock.ts";
import type { Account } from "./charges.ts";
import { isSameAccount } from "./image-shares.ts";

const RECENT_MS = 3_600_000;

interface Use {
  readonly account: Account;
  readonly at: number;
}

/** An image is identified by the digest of its configuration. */
export class RecentUses {
  readonly #clock: Clock;
  readonly #startedAt: number;
  readonly #uses = new Map<string, Use[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAt = clock.now();
  }

  add(image: string, account: Account): void {
    const others = (this.#uses.get(image) ?? []).filter((use) => !isSameAccount(use.account, account));
    this.#uses.set(image, [...others, { account, at: this.#clock.now() }]);
  }

  /** The uses before the agent's start are unknown, so the image's `puller` counts as a user at that time. */
  usersOf(image: string, puller: Account): Account[] {
    const uses = [...(this.#uses.get(image) ?? []), { account: puller, at: this.#startedAt }];
    return uses.filter((use) => this.#isRecent(use)).map(({ account }) => account);
  }

  forgetOld(): void {
    for (const [image, uses] of this.#uses) if (!uses.some((use) => this.#isRecent(use))) this.#uses.delete(image);
  }

  #isRecent({ at }: Use): boolean {
    return this.#clock.now() - at < RECENT_MS;
  }
}

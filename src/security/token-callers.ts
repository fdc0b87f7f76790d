/**
 * Callers that authenticate with a bearer token. A token is verified again while it is in use, which detects expiry, a removed
 * signing key and every other reason that its reader has to reject it (1.7).
 */
import type { Clock } from "../util/async/clock.ts";
import { ShareQueue } from "../util/async/share-queue.ts";
import { MesarchError, toMesarchError } from "../util/base/errors.ts";
import { sameContent } from "../util/base/same-content.ts";
import { Shares } from "../util/base/shares.ts";
import type { AccessError } from "../core/model/access/access.ts";
import { type EdgeCaller, type Grant, STRANGER } from "../core/model/access/caller.ts";
import { consumerOf, withAddress } from "../core/model/bounds/consumer.ts";
import { pools } from "../core/model/bounds/pools.ts";
import { tokenInfo } from "./authority.ts";
import type { CertificateChecks } from "./certificate-callers.ts";

/**
 * Resolves with undefined for a token of another kind; rejects with `unauthenticated` for an invalid token of its own kind.
 * `isInUse` is true when the token of an open request is verified again.
 */
export type ReadToken = (token: string, isInUse?: boolean) => Promise<TokenGrant | undefined>;

/** A browser session refers to the credential of its login, and has a check of its own. */
type TokenGrant = Grant & Pick<EdgeCaller, "credential" | "recheck">;

const MAX_CACHED = 1_000;
/** New requests with a token share one verification for this long. */
const CACHE_MS = 1_000;
/** The token of an open request is verified again after this long. */
const REVERIFY_MS = 3_000;

const CHANGED: AccessError = { code: "unavailable", message: "the rights that the token grants have changed; connect again" };

export class TokenCallers {
  readonly #readers: readonly ReadToken[];
  readonly #revoked: CertificateChecks["revoked"];
  readonly #clock: Clock;
  /** Only valid tokens enter the cache, so invalid ones cannot evict them. */
  readonly #cache = new Map<string, { readonly at: number; readonly caller: EdgeCaller }>();
  readonly #pending = new Map<string, Promise<EdgeCaller>>();
  readonly #queue = new ShareQueue(
    "token verifications",
    new Shares(pools.tokenChecks, pools.tokenChecksPerConsumer),
    new Shares(pools.waitingTokens, pools.waitingTokensPerConsumer),
  );

  constructor(readers: readonly ReadToken[], revoked: CertificateChecks["revoked"], clock: Clock) {
    this.#readers = readers;
    this.#revoked = revoked;
    this.#clock = clock;
  }

  /**
   * Rejects with `unauthenticated`, or with `exhausted` past the caller's share (13.17). A token that was valid before counts for
   * its principal, and any other for the address in `peer`.
   */
  callerOf(token: string, peer: string = ""): Promise<EdgeCaller> {
    const cached = this.#cache.get(token);
    if (cached !== undefined && this.#clock.now() - cached.at < CACHE_MS) return Promise.resolve(cached.caller);
    let pending = this.#pending.get(token);
    if (pending === undefined) {
      const consumer = consumerOf(withAddress(cached?.caller ?? STRANGER, peer));
      pending = this.#queue.run(consumer, () => this.#verify(token)).finally(() => this.#pending.delete(token));
      this.#pending.set(token, pending);
    }
    return pending;
  }

  async #verify(token: string): Promise<EdgeCaller> {
    const at = this.#clock.now();
    this.#cache.delete(token);
    const caller = this.#caller(token, await this.#read(token));
    this.#cache.set(token, { at, caller });
    if (this.#cache.size > MAX_CACHED) this.#cache.delete(this.#cache.keys().next().value!);
    return caller;
  }

  #caller(token: string, { recheck: ownCheck, ...grant }: TokenGrant): EdgeCaller {
    const credential = grant.isGuest === true ? undefined : (grant.credential ?? tokenInfo(token));
    let rejection: AccessError | undefined;
    let dueAt = this.#clock.now() + REVERIFY_MS;
    const verifyAgain = async (): Promise<void> => {
      dueAt = Infinity;
      try {
        // This bypasses the queue: a caller that fills its share must not escape the check.
        const { recheck: _, ...current } = await this.#read(token, true);
        if (!sameContent(current, grant)) rejection = CHANGED;
      } catch (error) {
        const { code, message } = toMesarchError(error);
        // Other errors, such as a master that is still starting, do not make the token invalid.
        if (code === "unauthenticated") rejection = { code, message };
      }
      dueAt = this.#clock.now() + REVERIFY_MS;
    };
    const recheck = (): AccessError | undefined => {
      if (rejection === undefined && this.#clock.now() >= dueAt) void verifyAgain();
      return rejection ?? ownCheck?.() ?? (credential && this.#revoked(grant, credential));
    };
    return { ...grant, credential, recheck };
  }

  async #read(token: string, isInUse = false): Promise<TokenGrant> {
    for (const read of this.#readers) {
      const grant = await read(token, isInUse);
      if (grant !== undefined) return grant;
    }
    throw new MesarchError("unauthenticated", "authentication failed: the token was not issued for this cluster", {
      remedy: "If the cluster's CA was replaced after the token was created, ask an admin for a new token.",
    });
  }
}

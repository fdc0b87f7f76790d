/**
 * The identity of a running process, stored in a file. The file is reloaded when it changes, and the certificate is renewed
 * before it expires.
 */
import { X509Certificate } from "node:crypto";
import { statSync } from "node:fs";
import { isIP } from "node:net";
import { backgroundClock, type Clock } from "../util/async/clock.ts";
import { MesarchError, toMesarchError } from "../util/base/errors.ts";
import type { TlsMaterial } from "../core/interfaces/server-security.ts";
import type { RenewableIdentity } from "../core/interfaces/identities.ts";
import { memoized } from "../util/base/memoized.ts";
import type { HeldAuthority } from "../wire/gen/mesarch/v1/credentials.ts";
import { loadIdentity, saveIdentity } from "./identity-file.ts";
import { hasKeyIdentifiers } from "./key-identifiers.ts";
import { type Identity, identityText, isDue } from "./own-identity.ts";
import { heldAuthority } from "./replacement/known-authorities.ts";

export interface StoredIdentityOptions {
  readonly path: string;
  /** Returns the current addresses of the masters that can renew the certificate. Default: none. */
  readonly masters?: () => readonly string[];
  /** A token for obtaining the first certificate. Without a token, the file must exist. */
  readonly token?: string | undefined;
  /** Renews a certificate without key identifiers now instead of when it is due. Default: false. */
  readonly needsKeyIdentifiers?: boolean;
  readonly clock?: Clock;
  readonly log?: { info(message: string, fields?: object): void; warn(message: string, fields?: object): void };
}

const CHECK_INTERVAL_MS = 60 * 60_000;
const RETRY_MS = 5_000;

const heldBy = memoized(heldAuthority);

export class StoredIdentity implements RenewableIdentity {
  readonly #options: StoredIdentityOptions;
  readonly #clock: Clock;
  #token: string | undefined;
  #identity: Identity | undefined;
  #material: TlsMaterial | undefined;
  /** The modification time of the file when it was last read. */
  #changedAt: number | undefined;
  /** The identity in the file. A restart, and other readers of the file, depend on this one. */
  #saved: Identity | undefined;
  /** A new identity that is not saved yet, for example because the disk is full. */
  #unsaved: Identity | undefined;
  #checking: Promise<void> = Promise.resolve();
  #lastWarning = "";
  #isRevocationChecked = false;
  #isRenewalRequested = false;
  /** The master that has asked for the renewal in progress. It is known to have the new CA, and has room for the request. */
  #requester: string | undefined;
  #requested: Promise<void> | undefined;

  /**
   * Throws `invalid` if the file is invalid, or is missing and there is no token, and `unauthenticated` if its login has ended. Renewal
   * continues until this object is garbage-collected.
   */
  constructor(options: StoredIdentityOptions) {
    this.#options = options;
    this.#token = options.token;
    this.#clock = options.clock ?? backgroundClock;
    this.#read();
    if (this.#identity === undefined && options.token === undefined) {
      throw new MesarchError("invalid", `there is no identity at ${options.path}`, { remedy: "Log in with mesarch login." });
    }
    const endsMs = this.#identity?.grant?.endsMs ?? Infinity;
    if (this.#clock.wall() >= endsMs && options.token === undefined) throw loginEnded(endsMs);
    this.#check();
  }

  /** Returns the same object until the identity changes, and undefined until there is one. A deleted or corrupted file is ignored. */
  readonly material = (): TlsMaterial | undefined => {
    try {
      this.#read();
    } catch {
      // Keep the identity that was loaded earlier, which may stay valid for a long time.
    }
    return this.#material;
  };

  get identity(): Identity | undefined {
    return this.#identity;
  }

  /** Resolves when no renewal is in progress. */
  settled(): Promise<void> {
    return this.#checking;
  }

  /** Renews the certificate once, unless it names this address. A master puts the source address of the request into it. */
  renewFor(address: string): void {
    this.#checking = this.#checking.then(async () => {
      const chain = this.#identity?.chain;
      if (chain === undefined || isIP(address) === 0 || new X509Certificate(chain).checkIP(address) !== undefined) return;
      this.#isRenewalRequested = true;
      await this.#renewIfNeeded();
    });
  }

  held(): HeldAuthority | undefined {
    this.material();
    return this.#saved && heldBy(this.#saved);
  }

  renewOnRequest(reported: HeldAuthority, master: string): Promise<void> {
    // Every master asks, and one renewal serves them all.
    this.#requested ??= this.#checking = this.#checking.then(async () => {
      if (this.held() === reported) {
        [this.#isRenewalRequested, this.#requester] = [this.#unsaved === undefined, master];
        await this.#renewIfNeeded();
      }
      [this.#requested, this.#requester] = [undefined, undefined];
    });
    return this.#requested;
  }

  #read(): void {
    const { path } = this.#options;
    const changedAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs;
    if (changedAt === undefined || changedAt === this.#changedAt) return;
    const identity = loadIdentity(path);
    this.#changedAt = changedAt;
    if (identity === undefined || (this.#identity !== undefined && identityText(identity) === identityText(this.#identity))) return;
    [this.#saved, this.#unsaved] = [identity, undefined];
    this.#use(identity);
  }

  #use(identity: Identity): void {
    if (identity === this.#identity) return;
    this.#identity = identity;
    this.#material = { key: identity.key, cert: identity.chain, ca: identity.authorities };
  }

  #check(): void {
    this.#checking = this.#renewIfNeeded().then((next) => StoredIdentity.#scheduleCheck(new WeakRef(this), this.#clock, next));
  }

  /** This is static so that the timer's closure does not capture `this`, which would prevent garbage collection. */
  static #scheduleCheck(reference: WeakRef<StoredIdentity>, clock: Clock, ms: number): void {
    clock.after(ms, () => {
      const instance = reference.deref();
      if (instance !== undefined) instance.#check();
    });
  }

  /** Resolves to the delay until the next check, in milliseconds. */
  async #renewIfNeeded(): Promise<number> {
    const { log } = this.#options;
    try {
      this.material();
      const identity = await this.#next(this.#clock.wall());
      if (identity !== undefined) {
        this.#unsaved = identity;
        this.#isRenewalRequested = false;
        log?.info("this process has a new certificate", { until: new Date(identity.until).toISOString() });
      }
      await this.#save();
      this.#lastWarning = "";
      return CHECK_INTERVAL_MS;
    } catch (error) {
      const { message, remedy } = toMesarchError(error);
      if (message !== this.#lastWarning && this.#unsaved === undefined) log?.warn(`cannot obtain a certificate: ${message}`, { remedy });
      else if (message !== this.#lastWarning) log?.warn(`cannot save the new certificate: ${message}`, { remedy });
      this.#lastWarning = message;
      return this.#identity === undefined ? RETRY_MS : CHECK_INTERVAL_MS / 10;
    }
  }

  async #save(): Promise<void> {
    const identity = this.#unsaved;
    if (identity === undefined) return;
    // A renewal is used immediately. The first identity is saved before use: if its new key were lost, a restart would change the name.
    if (this.#identity !== undefined) this.#use(identity);
    await saveIdentity(this.#options.path, identity);
    [this.#saved, this.#unsaved] = [identity, undefined];
    this.#use(identity);
  }

  /** Returns undefined if the current identity is still good. An expired certificate cannot be renewed: that needs a token. */
  async #next(now: number): Promise<Identity | undefined> {
    const [present, token] = [this.#unsaved ?? this.#identity, this.#token];
    const masters = (): string[] => [...new Set([...(this.#requester ? [this.#requester] : []), ...(this.#options.masters?.() ?? [])])];
    const isCurrent =
      present !== undefined &&
      !this.#isRenewalRequested &&
      // A renewal would not extend a login by single sign-on.
      (present.grant?.endsMs !== undefined ? now < present.until : !isDue(present, now)) &&
      (this.#options.needsKeyIdentifiers !== true || hasKeyIdentifiers(present.chain));
    if (token === undefined && isCurrent) return undefined;
    // Loaded lazily, because most processes never need it.
    const { enrolByToken, isForOtherCa: isOfOther, renew } = await loadEnrolment();
    // Either the cluster's CA was reset and only the token is accepted, or it was replaced and only the certificate is.
    if (present !== undefined && token !== undefined && isOfOther(token, present, now)) {
      return enrolByToken(masters(), token, present.key).catch(async (error: unknown) => {
        const renewed = await renew(masters(), present).catch(() => Promise.reject(error));
        this.#token = undefined;
        return renewed;
      });
    }
    if (present !== undefined && token !== undefined && !this.#isRevocationChecked && now < present.until) {
      const { replaceIfRevoked } = await loadEnrolment();
      const next = await replaceIfRevoked(masters(), present, token, now);
      this.#isRevocationChecked = true;
      if (next !== undefined) return next;
    }
    if (isCurrent) return undefined;
    if (present !== undefined && now < present.until) return renew(masters(), present);
    if (token !== undefined) return enrolByToken(masters(), token, present?.key);
    if (present?.grant?.endsMs !== undefined) throw loginEnded(present.grant.endsMs);
    throw new Error(
      "the certificate has expired, unless the clock of this host is ahead: restart the agent with a new --join-token, or log in again",
    );
  }
}

function loginEnded(endsMs: number): MesarchError {
  return new MesarchError("unauthenticated", `your login ended at ${new Date(endsMs).toISOString()}`, { remedy: "Run mesarch login --sso." });
}

let enrolment: Promise<typeof import("./enrolment.ts")> | undefined;

/** Imports the module once; lazy-modules.ts says why. */
export function loadEnrolment(): Promise<typeof import("./enrolment.ts")> {
  return (enrolment ??= import("./enrolment.ts"));
}

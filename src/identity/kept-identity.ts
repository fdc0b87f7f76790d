/**
 * An identity that is kept in a file: what a process shows of itself for as long as it runs. The file is read again when it
 * changes, and the identity is renewed in time.
 */
import { statSync } from "node:fs";
import { backgroundClock, type Clock } from "../async/clock.ts";
import { MesarchError, toMesarchError } from "../base/errors.ts";
import type { TlsMaterial } from "../ports/door-security.ts";
import { loadIdentity, saveIdentity } from "./identity-file.ts";
import { hasKeyIdentifiers } from "./key-identifiers.ts";
import { type Identity, identityText, isDue } from "./own-identity.ts";

export interface KeptIdentityOptions {
  readonly path: string;
  /** Who renews it, as they are known now. Default: nobody that this process knows. */
  readonly masters?: () => readonly string[];
  /** For the first one. Undefined: the file has to be there. */
  readonly token?: string | undefined;
  /** Renews a certificate without key identifiers now instead of when it is due. Default: false. */
  readonly needsKeyIdentifiers?: boolean;
  readonly clock?: Clock;
  readonly log?: { info(message: string, fields?: object): void; warn(message: string, fields?: object): void };
}

const LOOK_MS = 60 * 60_000;
const RETRY_MS = 5_000;

export class KeptIdentity {
  readonly #options: KeptIdentityOptions;
  readonly #clock: Clock;
  #identity: Identity | undefined;
  #material: TlsMaterial | undefined;
  /** Of the file, when it was read. */
  #changedAt: number | undefined;
  /** Not yet in the file: the disk may be full. */
  #unsaved: Identity | undefined;
  #looking: Promise<void> = Promise.resolve();
  #said = "";
  #isRevocationChecked = false;

  /** Throws `invalid` for a file that is none, or not there. It is looked after until nobody shows the identity any more. */
  constructor(options: KeptIdentityOptions) {
    this.#options = options;
    this.#clock = options.clock ?? backgroundClock;
    this.#read();
    if (this.#identity === undefined && options.token === undefined) {
      throw new MesarchError("invalid", `there is no identity at ${options.path}`, { remedy: "Log in with mesarch login." });
    }
    this.#look();
  }

  /** The same object until it changes; undefined until there is one. A file that is gone or damaged by now changes nothing. */
  readonly material = (): TlsMaterial | undefined => {
    try {
      this.#read();
    } catch {
      // What it said before may count for long.
    }
    return this.#material;
  };

  get identity(): Identity | undefined {
    return this.#identity;
  }

  /** Resolves when nothing is being renewed. */
  settled(): Promise<void> {
    return this.#looking;
  }

  #read(): void {
    const { path } = this.#options;
    const changedAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs;
    if (changedAt === undefined || changedAt === this.#changedAt) return;
    const identity = loadIdentity(path);
    this.#changedAt = changedAt;
    if (identity === undefined || (this.#identity !== undefined && identityText(identity) === identityText(this.#identity))) return;
    this.#unsaved = undefined;
    this.#use(identity);
  }

  #use(identity: Identity): void {
    if (identity === this.#identity) return;
    this.#identity = identity;
    this.#material = { key: identity.key, cert: identity.chain, ca: identity.authorities };
  }

  #look(): void {
    this.#looking = this.#renewed().then((next) => KeptIdentity.#lookAgain(new WeakRef(this), this.#clock, next));
  }

  /** Apart from where `this` is known, which would be held by the timer, too. */
  static #lookAgain(held: WeakRef<KeptIdentity>, clock: Clock, ms: number): void {
    clock.after(ms, () => {
      const kept = held.deref();
      if (kept !== undefined) kept.#look();
    });
  }

  /** Resolves with when to look again. */
  async #renewed(): Promise<number> {
    const { log } = this.#options;
    try {
      this.material();
      const identity = await this.#next(this.#clock.wall());
      if (identity !== undefined) {
        this.#unsaved = identity;
        log?.info("this process has a new certificate", { until: new Date(identity.until).toISOString() });
      }
      await this.#save();
      this.#said = "";
      return LOOK_MS;
    } catch (error) {
      const { message, remedy } = toMesarchError(error);
      if (message !== this.#said && this.#unsaved === undefined) log?.warn(`cannot obtain a certificate: ${message}`, { remedy });
      else if (message !== this.#said) log?.warn(`cannot save the new certificate: ${message}`, { remedy });
      this.#said = message;
      return this.#identity === undefined ? RETRY_MS : LOOK_MS / 10;
    }
  }

  async #save(): Promise<void> {
    const identity = this.#unsaved;
    if (identity === undefined) return;
    // The first one has a new key: whoever lost that would be somebody else after a restart.
    if (this.#identity !== undefined) this.#use(identity);
    await saveIdentity(this.#options.path, identity);
    this.#unsaved = undefined;
    this.#use(identity);
  }

  /** Undefined: the present one will do. One that has expired cannot ask for the next: that takes a token again. */
  async #next(now: number): Promise<Identity | undefined> {
    const [present, { token, masters = () => [] }] = [this.#unsaved ?? this.#identity, this.#options];
    const isCurrent =
      present !== undefined && !isDue(present, now) && (this.#options.needsKeyIdentifiers !== true || hasKeyIdentifiers(present.chain));
    if (token === undefined && isCurrent) return undefined;
    // Most who show an identity never need this.
    const { enrolByToken, isOfOther, renew } = await loadEnrolment();
    // The cluster has begun anew, and knows nobody by the certificates that it gave out before.
    if (present !== undefined && token !== undefined && isOfOther(token, present, now)) return enrolByToken(masters(), token, present.key);
    if (present !== undefined && token !== undefined && !this.#isRevocationChecked && now < present.until) {
      const { replaceIfRevoked } = await loadEnrolment();
      const next = await replaceIfRevoked(masters(), present, token, now);
      this.#isRevocationChecked = true;
      if (next !== undefined) return next;
    }
    if (isCurrent) return undefined;
    if (present !== undefined && now < present.until) return renew(masters(), present);
    if (token !== undefined) return enrolByToken(masters(), token, present?.key);
    throw new Error(
      "the certificate has expired, unless the clock of this host is ahead: restart the agent with a new --join-token, or log in again",
    );
  }
}

let enrolment: Promise<typeof import("./enrolment.ts")> | undefined;

/** Imports the module once; lazy-modules.ts says why. */
export function loadEnrolment(): Promise<typeof import("./enrolment.ts")> {
  return (enrolment ??= import("./enrolment.ts"));
}

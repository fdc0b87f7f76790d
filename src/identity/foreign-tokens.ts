/**
 * Tokens that others issue, such as a company's identity provider or Kubernetes, by the keys that they publish (a JWKS). `sub`
 * is the principal, `aud` has to name us, and the claim `mesarch` may say more:
 *
 *     { "aud": "mesarch", "sub": "ads", "exp": …, "mesarch": { "kind": "framework", "roles": ["ads"], "users": ["web"] } }
 */
import type { LocalJWKSet } from "jose";
import type { Clock } from "../async/clock.ts";
import { MesarchError } from "../base/errors.ts";
import { newNameError } from "../model/ids.ts";
import type { Grant } from "../model/caller.ts";
import { readWritten } from "../model/written.ts";
import { guest, GUEST_MEMBERS } from "./guests.ts";

const AUDIENCE = "mesarch";
const REFRESH_MS = 5 * 60_000;
/** A token with an unknown key may mean a new one, but not more often. */
const PAUSE_MS = 10_000;
const SKEW_SECONDS = 60;

export interface ForeignTokensOptions {
  /** The JWKS, as text. Ends within seconds, whoever has it. */
  readonly read: () => Promise<string>;
  /** How long keys count without being read again. */
  readonly refreshMs?: number;
  readonly clock: Clock;
  readonly log: { warn(message: string): void };
}

export class ForeignTokens implements Disposable {
  readonly #options: ForeignTokensOptions;
  #keys: LocalJWKSet | undefined;
  #reading: Promise<void> | undefined;
  #readAt = -Infinity;
  #said = "";
  #cancel: () => void = () => {};

  constructor(options: ForeignTokensOptions) {
    this.#options = options;
  }

  /** Reads the keys now, and again from time to time. Rejects if they cannot be used now; they may be later. */
  async start(): Promise<void> {
    const { clock, refreshMs = REFRESH_MS } = this.#options;
    const again = (): void => void this.start().catch(this.warn);
    this.#cancel();
    this.#cancel = clock.after(this.#keys === undefined ? PAUSE_MS : refreshMs, again);
    await this.#refresh();
    this.#said = "";
  }

  readonly warn = ({ message }: Error): void => {
    if (message !== this.#said) this.#options.log.warn(`cannot load the keys of --jwt-keys; previously loaded keys stay in use: ${message}`);
    this.#said = message;
  };

  /** Waits for nobody as long as the key is known. Rejects with `unauthenticated`. */
  async read(token: string): Promise<Grant | undefined> {
    const known = this.#keys;
    try {
      return await this.#grantOf(token);
    } catch (error) {
      const { errors } = await import("jose");
      if (error instanceof errors.JWSInvalid) return undefined;
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw refusal(error, errors);
      if (this.#options.clock.now() - this.#readAt >= PAUSE_MS || this.#reading !== undefined) await this.#refresh().catch(() => {});
      if (this.#keys === known) throw refusal(error, errors);
      return this.#grantOf(token).catch((again: unknown) => {
        throw refusal(again, errors);
      });
    }
  }

  async #grantOf(token: string): Promise<Grant> {
    const { errors, jwtVerify } = await import("jose");
    if (this.#keys === undefined) throw new errors.JWKSNoMatchingKey();
    const currentDate = new Date(this.#options.clock.wall());
    const { payload } = await jwtVerify(token, this.#keys, {
      audience: AUDIENCE,
      requiredClaims: ["sub", "exp"],
      clockTolerance: SKEW_SECONDS,
      currentDate,
    });
    const { sub = "", [AUDIENCE]: said = {} } = payload;
    const read = readWritten(said, (whole) => guest(sub, whole.members(GUEST_MEMBERS)));
    const trouble =
      sub === ""
        ? "its sub claim is empty"
        : (newNameError("its sub claim", sub) ?? (read.ok ? undefined : `its claim ${AUDIENCE} is not valid: ${read.error}`));
    if (trouble !== undefined || !read.ok) throw new MesarchError("unauthenticated", `authentication failed: the token was rejected: ${trouble}`);
    return read.value;
  }

  /** One at a time, for all who wait. */
  #refresh(): Promise<void> {
    return (this.#reading ??= this.#readKeys().finally(() => {
      this.#reading = undefined;
      this.#readAt = this.#options.clock.now();
    }));
  }

  async #readKeys(): Promise<void> {
    const { createLocalJWKSet } = await import("jose");
    const text = await this.#options.read();
    try {
      // To JSON a byte order mark is no blank.
      this.#keys = createLocalJWKSet(JSON.parse(text.trim()) as Parameters<typeof createLocalJWKSet>[0]);
    } catch {
      throw new MesarchError("invalid", 'this is not a JSON Web Key Set of the form {"keys": […]}');
    }
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }
}

function refusal(error: unknown, { JWKSNoMatchingKey, JWTClaimValidationFailed, JWTExpired }: typeof import("jose").errors): unknown {
  if (error instanceof MesarchError) return error;
  const why =
    error instanceof JWTExpired
      ? "it has expired"
      : error instanceof JWKSNoMatchingKey
        ? "it is not signed by a known key"
        : error instanceof JWTClaimValidationFailed
          ? `its claim ${error.claim} is ${error.reason === "missing" ? "missing" : "not valid"}`
          : "it is not valid";
  return new MesarchError("unauthenticated", `authentication failed: the token was rejected: ${why}`);
}

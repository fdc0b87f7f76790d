/** Verifies JWTs against the keys that an external issuer publishes (a JWKS), and keeps those keys current. */
import type { JWTPayload, JWTVerifyOptions, LocalJWKSet } from "jose";
import type { Clock } from "../util/async/clock.ts";
import { MesarchError } from "../util/base/errors.ts";
import { loadJose } from "./lazy-modules.ts";

/** A token without `kid` costs one signature check for each key of its type, before its sender is authenticated. */
const MAX_KEYS_TRIED = 16;
const REFRESH_MS = 5 * 60_000;
/** A token with an unknown key triggers a reload, since the key may be new. This is the minimum interval between such reloads. */
const MIN_RELOAD_INTERVAL_MS = 10_000;
const SKEW_SECONDS = 60;
const IN_THE_FUTURE = "it is in the future; compare the clocks of the issuer and the cluster";

export interface IssuerKeysOptions {
  /** Returns the JWKS as text. It must settle within seconds, whatever the source. */
  readonly read: () => Promise<string>;
  /** The interval between periodic reloads of the keys. */
  readonly refreshMs?: number;
  readonly clock: Clock;
  readonly log: { warn(message: string): void };
}

export interface Expectations extends Pick<JWTVerifyOptions, "issuer" | "audience" | "maxTokenAge"> {
  /** By claim: what to add to the error if the claim is present, but fails its check. */
  readonly hints: Readonly<Record<string, string>>;
}

export class IssuerKeys implements Disposable {
  readonly #source: string;
  readonly #options: IssuerKeysOptions;
  #keys: LocalJWKSet | undefined;
  #reading: Promise<void> | undefined;
  #readAt = -Infinity;
  #lastWarning = "";
  #cancel: () => void = () => {};

  /** `source` names the keys in warnings. */
  constructor(source: string, options: IssuerKeysOptions) {
    this.#source = source;
    this.#options = options;
  }

  /** Loads the keys and schedules periodic reloads. Rejects if this load fails; the reloads still run. */
  async start(): Promise<void> {
    const { clock, refreshMs = REFRESH_MS } = this.#options;
    const again = (): void => void this.start().catch(this.warn);
    this.#cancel();
    this.#cancel = clock.after(this.#keys === undefined ? MIN_RELOAD_INTERVAL_MS : refreshMs, again);
    await this.#refresh();
    this.#lastWarning = "";
  }

  readonly warn = ({ message }: Error): void => {
    if (message !== this.#lastWarning)
      this.#options.log.warn(`cannot load the keys of ${this.#source}; previously loaded keys stay in use: ${message}`);
    this.#lastWarning = message;
  };

  get isLoaded(): boolean {
    return this.#keys !== undefined;
  }

  /**
   * Returns the claims, or undefined if the token is no JWT. Waits for a reload only if the signing key is unknown. Rejects with
   * `unauthenticated`.
   */
  async verify(token: string, { hints, ...expected }: Expectations): Promise<JWTPayload | undefined> {
    const known = this.#keys;
    try {
      return await this.#claimsOf(token, expected);
    } catch (error) {
      const { errors } = await loadJose();
      if (error instanceof errors.JWSInvalid) return undefined;
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw refusal(error, errors, hints);
      if (this.#options.clock.now() - this.#readAt >= MIN_RELOAD_INTERVAL_MS || this.#reading !== undefined) await this.#refresh().catch(() => {});
      if (this.#keys === known) throw refusal(error, errors, hints);
      return this.#claimsOf(token, expected).catch((again: unknown) => {
        throw refusal(again, errors, hints);
      });
    }
  }

  async #claimsOf(token: string, expected: JWTVerifyOptions): Promise<JWTPayload> {
    const { errors } = await loadJose();
    if (this.#keys === undefined) throw new errors.JWKSNoMatchingKey();
    const currentDate = new Date(this.#options.clock.wall());
    return verify(token, this.#keys, { ...expected, requiredClaims: ["sub", "exp"], clockTolerance: SKEW_SECONDS, currentDate });
  }

  /** Concurrent callers share one reload. */
  #refresh(): Promise<void> {
    return (this.#reading ??= this.#readKeys().finally(() => {
      this.#reading = undefined;
      this.#readAt = this.#options.clock.now();
    }));
  }

  async #readKeys(): Promise<void> {
    const { createLocalJWKSet } = await loadJose();
    const text = await this.#options.read();
    try {
      // `trim` removes a byte order mark, which JSON does not accept as white space.
      this.#keys = createLocalJWKSet(JSON.parse(text.trim()) as Parameters<typeof createLocalJWKSet>[0]);
    } catch {
      throw new MesarchError("invalid", 'this is not a JSON Web Key Set of the form {"keys": […]}');
    }
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }
}

/** Tries each key that fits the token. Without `kid`, a signature that fits no key may be from a key that was not fetched yet. */
async function verify(token: string, keys: LocalJWKSet, options: JWTVerifyOptions): Promise<JWTPayload> {
  const { decodeProtectedHeader, errors, jwtVerify } = await loadJose();
  try {
    return (await jwtVerify(token, keys, options)).payload;
  } catch (error) {
    if (error instanceof errors.JWSSignatureVerificationFailed && decodeProtectedHeader(token).kid === undefined)
      throw new errors.JWKSNoMatchingKey();
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    let tried = 0;
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (failure) {
        // A TypeError reports a key that cannot be used, such as an RSA key that is too short.
        if (!(failure instanceof errors.JWSSignatureVerificationFailed || failure instanceof TypeError)) throw failure;
      }
      if ((tried += 1) === MAX_KEYS_TRIED) break;
    }
    throw new errors.JWKSNoMatchingKey();
  }
}

function refusal(error: unknown, errors: typeof import("jose").errors, hints: Expectations["hints"]): MesarchError {
  if (error instanceof errors.JWTExpired) return rejection(error.claim === "iat" ? "it was issued too long ago" : "it has expired");
  if (error instanceof errors.JWKSNoMatchingKey) return rejection("it is not signed by a known key");
  if (!(error instanceof errors.JWTClaimValidationFailed)) return rejection("it is not valid");
  const hint = error.claim === "nbf" || error.claim === "iat" ? IN_THE_FUTURE : hints[error.claim];
  return rejection(`its claim ${error.claim} is ${error.reason === "missing" ? "missing" : `not valid${hint === undefined ? "" : `: ${hint}`}`}`);
}

export function rejection(reason: string, remedy?: string): MesarchError {
  return new MesarchError("unauthenticated", `authentication failed: the token was rejected: ${reason}`, { remedy });
}

/**
 * Verifies JWTs of an external issuer, such as a company's identity provider or Kubernetes, against the keys that it publishes
 * (a JWKS). `jwt-claims.ts` then decides who the caller is.
 */
import type { JWTPayload, JWTVerifyOptions, LocalJWKSet } from "jose";
import type { Clock } from "../util/async/clock.ts";
import { MesarchError } from "../util/base/errors.ts";
import type { Grant } from "../core/model/access/caller.ts";
import { type ClaimMapping, grantFromClaims } from "./jwt-claims.ts";
import { loadJose } from "./lazy-modules.ts";

const DEFAULT_AUDIENCES: readonly string[] = ["mesarch"];
/** A token without `kid` costs one signature check for each key of its type, before its sender is authenticated. */
const MAX_KEYS_TRIED = 16;
const REFRESH_MS = 5 * 60_000;
/** A token with an unknown key triggers a reload, since the key may be new. This is the minimum interval between such reloads. */
const MIN_RELOAD_INTERVAL_MS = 10_000;
const SKEW_SECONDS = 60;

export interface ForeignTokensOptions extends ClaimMapping {
  /** `iss` must be one of these. */
  readonly issuers: readonly string[];
  /** Returns the parts of the mapping that depend on the cluster. It may throw `unavailable`. */
  readonly clusterMapping?: (() => ClaimMapping) | undefined;
  /** `aud` must contain one of these. Default: `mesarch`. */
  readonly audiences?: readonly string[] | undefined;
  /** Returns the JWKS as text. It must settle within seconds, whatever the source. */
  readonly read: () => Promise<string>;
  /** The interval between periodic reloads of the keys. */
  readonly refreshMs?: number;
  readonly clock: Clock;
  readonly log: { warn(message: string): void };
}

export class ForeignTokens implements Disposable {
  readonly #options: ForeignTokensOptions;
  #keys: LocalJWKSet | undefined;
  #reading: Promise<void> | undefined;
  #readAt = -Infinity;
  #lastWarning = "";
  #cancel: () => void = () => {};

  constructor(options: ForeignTokensOptions) {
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
    if (message !== this.#lastWarning) this.#options.log.warn(`cannot load the keys of --jwt-keys; previously loaded keys stay in use: ${message}`);
    this.#lastWarning = message;
  };

  /** Verifies a token. Waits for a reload only if the signing key is unknown. Rejects with `unauthenticated`. */
  async read(token: string): Promise<Grant | undefined> {
    const known = this.#keys;
    try {
      return await this.#grantOf(token);
    } catch (error) {
      const { errors } = await loadJose();
      if (error instanceof errors.JWSInvalid) return undefined;
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw refusal(error, errors);
      if (this.#options.clock.now() - this.#readAt >= MIN_RELOAD_INTERVAL_MS || this.#reading !== undefined) await this.#refresh().catch(() => {});
      if (this.#keys === known) throw refusal(error, errors);
      return this.#grantOf(token).catch((again: unknown) => {
        throw refusal(again, errors);
      });
    }
  }

  async #grantOf(token: string): Promise<Grant> {
    const { errors } = await loadJose();
    if (this.#keys === undefined) throw new errors.JWKSNoMatchingKey();
    const { issuers, audiences = DEFAULT_AUDIENCES, clock } = this.#options;
    const payload = await verify(token, this.#keys, {
      issuer: [...issuers],
      audience: [...audiences],
      requiredClaims: ["sub", "exp"],
      clockTolerance: SKEW_SECONDS,
      currentDate: new Date(clock.wall()),
    });
    const grant = grantFromClaims(payload, { ...this.#options, ...this.#options.clusterMapping?.() });
    if (!grant.ok) throw rejection(grant.error);
    return grant.value;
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

/** Explains a claim that is present but fails its check. */
const CLAIM_HINTS: Readonly<Record<string, string>> = {
  iss: ": it is not listed in --jwt-issuer",
  aud: ": it is not listed in --jwt-audience",
  nbf: ": it is in the future; compare the clocks of the issuer and the cluster",
};

function refusal(error: unknown, { JWKSNoMatchingKey, JWTClaimValidationFailed, JWTExpired }: typeof import("jose").errors): unknown {
  if (error instanceof MesarchError) return error;
  if (error instanceof JWTExpired) return rejection("it has expired");
  if (error instanceof JWKSNoMatchingKey) return rejection("it is not signed by a known key");
  if (!(error instanceof JWTClaimValidationFailed)) return rejection("it is not valid");
  return rejection(`its claim ${error.claim} is ${error.reason === "missing" ? "missing" : `not valid${CLAIM_HINTS[error.claim] ?? ""}`}`);
}

function rejection(reason: string): MesarchError {
  return new MesarchError("unauthenticated", `authentication failed: the token was rejected: ${reason}`);
}

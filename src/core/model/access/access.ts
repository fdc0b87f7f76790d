/** Access is granted when a request starts, and checked again for as long as the request stays open. */

/** Why an open request may not continue. */
export interface AccessError {
  /** `unavailable`: the caller may still have access, and should connect again to be authenticated with its current credentials. */
  readonly code: "unauthenticated" | "refused" | "unavailable";
  readonly message: string;
  /** An open stream is closed only if the error lasts this long. New calls are rejected immediately. Default 0. */
  readonly graceMs?: number;
}

/** Returns undefined while access is still allowed. It is called every second for each open stream, so it must be cheap. */
export type AccessCheck = () => AccessError | undefined;

/** Identifies a token or certificate, for revocation. A renewed certificate has the same `id`, `parents` and `stamp`. */
export interface CredentialInfo {
  readonly type: "token" | "certificate";
  readonly id: string;
  /** Ids of the credentials that this one was obtained with, nearest first. */
  readonly parents: readonly string[];
  /** A revocation of the principal applies to this credential if it has a higher stamp. */
  readonly stamp: number;
  /** Milliseconds since 1970. */
  readonly expiresMs: number;
  /** Tokens only: the token generation in which it was created. */
  readonly generation?: number | undefined;
  /** The built-in CA that signed it: the common name for a certificate, and the fingerprint for a token. */
  readonly issuer?: string | undefined;
}

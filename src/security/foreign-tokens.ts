/** Authenticates callers by JWTs of an external issuer, such as a company's identity provider or Kubernetes. */
import type { Grant } from "../core/model/access/caller.ts";
import { IssuerKeys, type IssuerKeysOptions, rejection } from "./issuer-keys.ts";
import { type ClaimMapping, grantFromClaims } from "./jwt-claims.ts";

const DEFAULT_AUDIENCES: readonly string[] = ["mesarch"];
const HINTS = { iss: "it is not listed in --jwt-issuer", aud: "it is not listed in --jwt-audience" };

export interface ForeignTokensOptions extends ClaimMapping, IssuerKeysOptions {
  /** `iss` must be one of these. */
  readonly issuers: readonly string[];
  /** Returns the parts of the mapping that depend on the cluster. It may throw `unavailable`. */
  readonly clusterMapping?: (() => ClaimMapping) | undefined;
  /** `aud` must contain one of these. Default: `mesarch`. */
  readonly audiences?: readonly string[] | undefined;
}

export class ForeignTokens extends IssuerKeys {
  readonly #options: ForeignTokensOptions;

  constructor(options: ForeignTokensOptions) {
    super("--jwt-keys", options);
    this.#options = options;
  }

  /** Returns undefined if the token is no JWT. Rejects with `unauthenticated`. */
  async read(token: string): Promise<Grant | undefined> {
    const { issuers, audiences = DEFAULT_AUDIENCES, clusterMapping } = this.#options;
    const claims = await this.verify(token, { issuer: [...issuers], audience: [...audiences], hints: HINTS });
    if (claims === undefined) return undefined;
    const grant = grantFromClaims(claims, { ...this.#options, ...clusterMapping?.() });
    if (!grant.ok) throw rejection(grant.error);
    return grant.value;
  }
}

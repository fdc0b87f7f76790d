/** Verifies the JWTs that people and CI jobs exchange for the cluster's own credentials (1.14). It stores nothing, so any master can do that. */
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { pools } from "../../core/model/bounds/pools.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { Checked } from "../../core/model/checked.ts";
import type { Clock } from "../../util/async/clock.ts";
import { ShareQueue } from "../../util/async/share-queue.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { Shares } from "../../util/base/shares.ts";
import type { LoginSettings } from "../../wire/gen/mesarch/v1/identity.ts";
import { IssuerKeys, rejection } from "../issuer-keys.ts";
import type { Claims } from "../jwt-claims.ts";
import { loadJose } from "../lazy-modules.ts";
import { type Admission, admitJob, admitPerson } from "./admission.ts";
import { discoverKeys } from "./discovery.ts";
import type { LoginIssuer, SsoSettings, TrustedIssuer } from "./settings.ts";

/** GitLab issues a job's JWT before it prepares the job, which may take minutes. */
const MAX_AGE_SECONDS = 600;
const SETUP_REMEDY = "Ask an admin for a token from mesarch token create, or to set it up: see docs/cluster/teams.md.";

export interface Verified extends Admission {
  /** When the JWT was issued, in milliseconds since 1970. */
  readonly issuedMs: number;
  readonly lifeMs: number;
}

export interface SingleSignOnOptions {
  readonly clock: Clock;
  readonly log: { warn(message: string): void };
  /** Returns an issuer's JWKS. Default: `discoverKeys`. */
  readonly readKeys?: (issuer: string) => Promise<string>;
}

export class SingleSignOn implements Disposable {
  readonly #options: SingleSignOnOptions;
  #settings: SsoSettings = { login: undefined, ci: [] };
  /** By issuer. */
  readonly #keys = new Map<string, IssuerKeys>();
  readonly #queue = new ShareQueue(
    "token verifications",
    new Shares(pools.tokenChecks, pools.tokenChecksPerConsumer),
    new Shares(pools.waitingTokens, pools.waitingTokensPerConsumer),
  );

  constructor(options: SingleSignOnOptions) {
    this.#options = options;
  }

  /** Applies new settings, and starts to load the keys of new issuers. */
  configure(settings: SsoSettings): void {
    const { clock, log, readKeys = discoverKeys } = this.#options;
    this.#settings = settings;
    const issuers = new Set([settings.login ?? [], settings.ci].flat().map(({ issuer }) => issuer));
    for (const issuer of new Set(this.#keys.keys()).difference(issuers)) {
      this.#keys.get(issuer)![Symbol.dispose]();
      this.#keys.delete(issuer);
    }
    for (const issuer of issuers.difference(this.#keys)) {
      const keys = new IssuerKeys(issuer, { read: () => readKeys(issuer), clock, log });
      this.#keys.set(issuer, keys);
      keys.start().catch(keys.warn);
    }
  }

  loginSettings(): LoginSettings {
    const { issuer, audience: clientId, scopes } = this.#requireLogin();
    return { issuer, clientId, scopes: [...scopes] };
  }

  /** `caller` selects the share of the queue. Rejects with `unauthenticated` if the ID token gives no login. */
  async verifyPerson(caller: Caller, idToken: string, team: string | undefined): Promise<Verified> {
    const login = this.#requireLogin();
    return this.#verify(caller, idToken, login, (claims) => admitPerson(claims, login, team));
  }

  /** Like `verifyPerson`, for the JWT of a CI job. */
  async verifyJob(caller: Caller, jwt: string, project: string | undefined): Promise<Verified> {
    const { ci } = this.#settings;
    if (ci.length === 0) throw new MesarchError("refused", "this master trusts no CI system", { remedy: SETUP_REMEDY });
    const named = await unverifiedIssuer(jwt);
    const system = ci.find(({ issuer }) => issuer === named);
    if (system === undefined)
      throw rejection(`its issuer '${printable(named.slice(0, 200).toWellFormed())}' is not a CI system in the file of --sso`);
    return this.#verify(caller, jwt, system, (claims) => admitJob(claims, system, project));
  }

  async #verify(caller: Caller, jwt: string, trusted: TrustedIssuer, admit: (claims: Claims) => Checked<Admission>): Promise<Verified> {
    const { issuer, audience, lifeMs } = trusted;
    const keys = this.#keys.get(issuer)!;
    const hints = { iss: `it must be ${issuer}`, aud: "it must name this cluster, as in the file of --sso" };
    const verify = (): Promise<Claims | undefined> => keys.verify(jwt, { issuer, audience, maxTokenAge: MAX_AGE_SECONDS, hints });
    const claims = await this.#queue.run(consumerOf(caller), verify).catch((error: unknown) => {
      throw keys.isLoaded ? error : new MesarchError("unavailable", `this master cannot load the keys of ${issuer}; its log has the reason`);
    });
    if (claims === undefined) throw rejection("it is not a JWT");
    const admitted = admit(claims);
    if (!admitted.ok) throw rejection(admitted.error, "Ask an admin to compare its claims with the rules in the masters' --sso file.");
    return { ...admitted.value, issuedMs: Number(claims["iat"]) * 1_000, lifeMs };
  }

  #requireLogin(): LoginIssuer {
    const { login } = this.#settings;
    if (login === undefined) throw new MesarchError("refused", "this master has no issuer for logins", { remedy: SETUP_REMEDY });
    return login;
  }

  [Symbol.dispose](): void {
    for (const keys of this.#keys.values()) keys[Symbol.dispose]();
  }
}

async function unverifiedIssuer(jwt: string): Promise<string> {
  const { decodeJwt } = await loadJose();
  try {
    return String(decodeJwt(jwt).iss);
  } catch {
    throw rejection("it is not a JWT");
  }
}

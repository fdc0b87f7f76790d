/**
 * The bearer tokens of browser sessions: `mesarch-session.<claims>.<signature>`. A token has its owner's rights, and refers to the
 * credential that the owner logged in with, so every revocation of that credential ends it too. Masters store nothing but logouts.
 */
import { randomBytes } from "node:crypto";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { memoized } from "../../util/base/memoized.ts";
import type { BrowserSessions } from "../../core/interfaces/browser-sessions.ts";
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";
import type { AccessError, CredentialInfo } from "../../core/model/access/access.ts";
import { SESSION_LIFE_MS, type SessionToken } from "../../core/model/browser/browser-api.ts";
import { type EdgeCaller, type Grant, grantText, readGrant } from "../../core/model/access/caller.ts";
import type { EndedSessions } from "../../wire/gen/mesarch/v1/credentials.ts";
import { derivedId, newCredentialId } from "../credential-info.ts";
import type { Credential } from "../password-callers.ts";
import type { ReadToken } from "../token-callers.ts";
import { isSignedByMaster, PasswordSigner, signAsMaster, trustedKeys } from "./signatures.ts";

const PREFIX = "mesarch-session.";
/** The page renews its token well before this time, until the session ends. */
export const TOKEN_LIFE_MS: number = 15 * 60_000;
export const CODE_LIFE_MS: number = 2 * 60_000;
/** Verification is synchronous. A token with an EC certificate takes about 1.5 KiB. */
const MAX_TOKEN_LENGTH = 24 * 1024;
const MAX_TRACKED_SESSIONS = 10_000;
const MAX_CODES = 1_000;
const MAX_CODES_PER_PRINCIPAL = 10;
const REMEDY = "Log in again.";

interface Claims {
  readonly id: string;
  readonly grant: string;
  /** When this token expires, and when the session does. Milliseconds since 1970. */
  readonly expiresMs: number;
  readonly endsMs: number;
  /** The certificate or cluster token of the login, and the CAs that were trusted then. Both are absent for a password. */
  readonly credential?: CredentialInfo;
  readonly trust?: readonly string[];
}

export interface SessionTokensOptions {
  readonly isRequired: boolean;
  readonly clock: Clock;
  readonly material?: (() => TlsMaterial | undefined) | undefined;
  readonly credentials?: (() => ReadonlyMap<string, Credential>) | undefined;
  /** The contents of the --authority-key file. */
  readonly keyFile?: string | undefined;
  /** Returns undefined until this master has read the registry. */
  readonly ended: () => EndedSessions | undefined;
}

const idsOf = memoized(({ entries }: EndedSessions) => new Set(entries.map(({ id }) => id)));

export class SessionTokens implements BrowserSessions {
  readonly #options: SessionTokensOptions;
  readonly #passwords: PasswordSigner;
  /** The expiry of the newest token that this master has seen of each session. A terminal or a download lasts until then. */
  readonly #renewedUntil = new Map<string, number>();
  readonly #codes = new Map<string, { readonly principal: string; readonly createdMs: number; readonly issued: SessionToken }>();

  constructor(options: SessionTokensOptions) {
    this.#options = options;
    this.#passwords = new PasswordSigner(options.keyFile);
  }

  get isRequired(): boolean {
    return this.#options.isRequired;
  }

  get hasPasswords(): boolean {
    return (this.#options.credentials?.().size ?? 0) > 0;
  }

  async issue(caller: EdgeCaller, authorization: string | undefined): Promise<SessionToken> {
    if (caller.principal === "") throw new MesarchError("unauthenticated", "logging in requires a link from mesarch ui, a password or a token");
    const [scheme = "", presented = ""] = authorization?.trim().split(/ +/) ?? [];
    if (caller.session !== undefined) return this.#sign(claimsOf(presented)!);
    const { credential } = caller;
    // A copy of an external JWT would outlive the removal of its key.
    if (credential === undefined && /^bearer$/i.test(scheme)) return { token: presented };
    if (credential === undefined && !/^basic$/i.test(scheme)) throw new MesarchError("refused", "this caller cannot have a browser session");
    const endsMs = Math.floor(Math.min(this.#options.clock.wall() + SESSION_LIFE_MS, credential?.expiresMs ?? Infinity));
    const owner = credential && { credential, trust: trustedKeys(this.#material()) };
    return this.#sign({ id: newCredentialId(), grant: grantText(caller as Grant), endsMs, ...owner });
  }

  async #sign(session: Omit<Claims, "expiresMs">): Promise<SessionToken> {
    const nowMs = Math.floor(this.#options.clock.wall());
    const claims: Claims = { ...session, expiresMs: Math.min(nowMs + TOKEN_LIFE_MS, session.endsMs) };
    if (claims.expiresMs <= nowMs) throw invalid("the session has expired");
    const text = PREFIX + Buffer.from(JSON.stringify(claims)).toString("base64url");
    const signature =
      claims.credential === undefined ? await this.#passwords.sign(text, this.#password(claims)) : signAsMaster(text, this.#material());
    const token = `${text}.${signature}`;
    if (token.length > MAX_TOKEN_LENGTH) throw new MesarchError("invalid", "the caller has too many roles and users for a browser session");
    this.#track(claims);
    return { token, lifeMs: claims.expiresMs - nowMs };
  }

  readonly read: ReadToken = async (token, isInUse = false) => {
    if (!token.startsWith(PREFIX)) return undefined;
    const { clock, ended } = this.#options;
    const claims = claimsOf(token);
    if (claims === undefined) throw invalid();
    // Without the registry, this master knows neither logouts nor revocations.
    if (ended() === undefined) throw new MesarchError("unavailable", "this master has not read the registry yet");
    const [text, signature] = [token.slice(0, token.lastIndexOf(".")), token.slice(token.lastIndexOf(".") + 1)];
    const { id, endsMs, expiresMs, credential, trust = [] } = claims;
    let grant = readGrant(claims.grant)!;
    if (credential === undefined) {
      const password = this.#password(claims);
      if (!(await this.#passwords.verify(text, signature, password))) throw invalid();
      grant = password.grant;
    } else {
      const material = this.#material();
      if (!isSignedByMaster(text, signature, material, clock.wall())) throw invalid();
      if (!trust.every((key) => trustedKeys(material).includes(key))) throw invalid("a CA was removed since this session began");
    }
    if (!isInUse && clock.wall() >= expiresMs) throw invalid("the session has expired");
    const key = this.#track(claims);
    const recheck = (): AccessError | undefined => {
      if (clock.wall() >= (this.#renewedUntil.get(key) ?? expiresMs)) return { code: "unauthenticated", message: "the session has expired" };
      return idsOf(ended()!).has(id) ? { code: "unauthenticated", message: "the session has ended by logging out" } : undefined;
    };
    return { ...grant, credential, recheck, session: { id, endsMs, hasPassword: credential === undefined } };
  };

  async createCode(caller: EdgeCaller, authorization: string | undefined): Promise<{ code: string; lifeMs: number }> {
    if (caller.session !== undefined) throw new MesarchError("refused", "a browser session cannot create login links");
    const issued = await this.issue(caller, authorization);
    const { principal } = caller;
    const createdMs = this.#options.clock.now();
    for (const [code, entry] of this.#codes) if (createdMs - entry.createdMs >= CODE_LIFE_MS) this.#codes.delete(code);
    const own = [...this.#codes].filter(([, entry]) => entry.principal === principal);
    if (own.length >= MAX_CODES_PER_PRINCIPAL) this.#codes.delete(own[0]![0]);
    if (this.#codes.size >= MAX_CODES) throw new MesarchError("exhausted", "too many login links are unused; try again in two minutes");
    const code = randomBytes(24).toString("base64url");
    this.#codes.set(code, { principal, createdMs, issued });
    return { code, lifeMs: CODE_LIFE_MS };
  }

  redeem(code: string): SessionToken {
    const entry = this.#codes.get(code);
    this.#codes.delete(code);
    const ageMs = this.#options.clock.now() - (entry?.createdMs ?? -Infinity);
    if (entry === undefined || ageMs >= CODE_LIFE_MS) {
      throw new MesarchError("unauthenticated", "this login link has expired, or has been used", { remedy: "Run mesarch ui for a new one." });
    }
    const { token, lifeMs } = entry.issued;
    return { token, lifeMs: lifeMs && Math.max(0, Math.floor(lifeMs - ageMs)) };
  }

  /** Returns the session's key in `#renewedUntil`. It includes the grant, because the owner of a password can sign any id. */
  #track({ id, grant, expiresMs }: Claims): string {
    const key = derivedId(`${id} ${grant}`);
    const untilMs = Math.max(expiresMs, this.#renewedUntil.get(key) ?? 0);
    this.#renewedUntil.delete(key);
    this.#renewedUntil.set(key, untilMs);
    if (this.#renewedUntil.size > MAX_TRACKED_SESSIONS) this.#renewedUntil.delete(this.#renewedUntil.keys().next().value!);
    return key;
  }

  #password({ grant }: Pick<Claims, "grant">): Credential {
    const credential = this.#options.credentials?.().get(readGrant(grant)!.principal);
    if (credential === undefined) throw invalid();
    return credential;
  }

  #material(): TlsMaterial {
    if (this.#options.material === undefined) throw invalid();
    const material = this.#options.material();
    if (material === undefined) throw new MesarchError("unavailable", "this master has no certificate yet");
    return material;
  }
}

/** Parses a token without verifying it. Only the fields that verification needs are checked; the signature covers the others. */
function claimsOf(token: string): Claims | undefined {
  const parts = token.length > MAX_TOKEN_LENGTH ? [] : token.split(".");
  try {
    const claims = JSON.parse(Buffer.from(parts[1]!, "base64url").toString()) as Claims;
    // The owner of a password can sign any claims, and `id` and `endsMs` reach the registry when it logs out.
    const isValid =
      /^[0-9a-f]{16}$/.test(claims.id) && typeof claims.id === "string" && [claims.expiresMs, claims.endsMs].every(Number.isSafeInteger);
    return parts.length === 3 && isValid && typeof claims.grant === "string" && readGrant(claims.grant) !== undefined ? claims : undefined;
  } catch {
    return undefined;
  }
}

function invalid(message: string = "the session is not valid, or its password has changed"): MesarchError {
  return new MesarchError("unauthenticated", message, { remedy: REMEDY });
}

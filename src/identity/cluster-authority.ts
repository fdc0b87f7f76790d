/**
 * A master's part in the cluster's authority: begins it where there is none, has a certificate of its own, and gives others
 * theirs. Any master with the key file can, whoever leads.
 */
import { delay } from "../async/abort.ts";
import type { Clock } from "../async/clock.ts";
import { MesarchError, toMesarchError } from "../base/errors.ts";
import { denial, type Policy } from "../core/authorization/policy.ts";
import { type Caller, type EdgeCaller, type Grant, type Kind, readGrant, TOKEN_LIFE_MS } from "../model/caller.ts";
import type { Identities } from "../ports/identities.ts";
import type { TlsMaterial } from "../ports/door-security.ts";
import { ChangeAuthorityRequest_Change as Change, type EnrollResponse } from "../wire/gen/mesarch/v1/identity.ts";
import type { Authorities } from "../wire/gen/mesarch/v1/registry.ts";
import { Authority, certificatesOf, keyName, tokenInfo, TokenReader } from "./authority.ts";
import { identityText, isDue, readIdentity } from "./own-identity.ts";
import { type Revocations, revokedReason } from "../model/revocations.ts";
import type { IssuedCredential } from "../wire/gen/mesarch/v1/credentials.ts";
import { certificateLineage, issuedIdentity, issuedToken, tokenLineage } from "./issuance.ts";
import { IssuedRecorder } from "./issued-recorder.ts";
import { Shares } from "../base/shares.ts";
import { consumerOf } from "../model/consumer.ts";
import { loadCertificates } from "./lazy-modules.ts";

/** What the registry has of it. */
export interface AuthorityRecords {
  current(): Authorities | undefined;
  /** Whether this master leads, and may write it. */
  readonly isLeading: boolean;
  /** Rejects where this master does not lead, or the registry has others by now than those `before`, from which they were made. */
  write(authorities: Authorities, before: Authorities | undefined): Promise<void>;
  revocations?(): Revocations | undefined;
  /** Asks the leader to list these credentials, and to remove what has expired. */
  recordIssued?(entries: IssuedCredential[]): Promise<void>;
}

export interface ClusterAuthorityOptions {
  /** What the file contains. */
  readonly keyFile: string;
  /** An authority that this file does not open gives way to a new one, and its certificates and tokens are void. */
  readonly mayReset?: boolean;
  readonly master: string;
  /** Names and addresses by which others may reach this master. */
  readonly hosts: readonly string[];
  readonly policy: Policy;
  readonly clock: Clock;
  readonly log: { info(message: string, fields?: object): void; warn(message: string, fields?: object): void };
}

/** Who may have a certificate. Masters make their own. */
const ENROLLED: readonly (Kind | undefined)[] = ["framework", "viewer", "operator", "admin", "agent"];
/** Requests that wait, and of these, of one principal. */
const MOST_WAITING = 1_000;
const MOST_OF_ONE = 20;
/** After each: making one takes some milliseconds of a process that may lead. */
const REST_MS = 25;
const LOOK_MS = 60 * 60_000;
const RETRY_MS = 5_000;

export class ClusterAuthority implements Identities, Disposable {
  readonly #options: ClusterAuthorityOptions;
  #records: AuthorityRecords | undefined;
  #record: Authorities | undefined;
  #authority: Authority | undefined;
  #tokens: TokenReader | undefined;
  readonly #recorder: IssuedRecorder;
  #material: (TlsMaterial & { readonly since: number; readonly until: number }) | undefined;
  /** One after the other: making certificates keeps the process busy. */
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  readonly #joining = new Shares(MOST_WAITING / 2);
  readonly #renewing = new Shares(MOST_WAITING / 2, MOST_OF_ONE);
  readonly #ready = Promise.withResolvers<void>();
  #cancelLook: () => void = () => {};
  #said = "";

  constructor(options: ClusterAuthorityOptions) {
    this.#options = options;
    this.#recorder = new IssuedRecorder(async (entries) => this.#records?.recordIssued?.(entries), options.clock);
  }

  /** From then on `look` may be called. */
  attach(records: AuthorityRecords): void {
    this.#records = records;
  }

  /** To be called when the registry's authority may have changed, or this master leads. */
  look(): void {
    this.#lookAgain(LOOK_MS);
    this.#inTurn(() => this.#refresh()).then(
      () => (this.#said = ""),
      (error: unknown) => {
        this.#lookAgain(RETRY_MS);
        const { message, remedy } = toMesarchError(error);
        if (message !== this.#said) this.#options.log.warn(`this master has no certificate: ${message}`, { remedy });
        this.#said = message;
      },
    );
  }

  #lookAgain(ms: number): void {
    this.#cancelLook();
    this.#cancelLook = this.#options.clock.after(ms, () => this.look());
  }

  /** Resolves when this master has its first certificate. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** What this master proves itself with; undefined until the registry was read. */
  material(): TlsMaterial | undefined {
    return this.#material;
  }

  /** Undefined for what is no token of this cluster. */
  async read(token: string): Promise<Grant | undefined> {
    if (this.#tokens === undefined) throw new MesarchError("unavailable", "this master has not read the registry yet");
    return this.#tokens.read(token, this.#options.clock.wall());
  }

  /** `address`: from which it was asked. */
  async enroll(caller: EdgeCaller, request: Uint8Array, address: string): Promise<EnrollResponse> {
    if (!ENROLLED.includes(caller.kind as Kind) || caller.isGuest === true)
      throw new MesarchError("refused", "requesting a certificate requires a token or a certificate issued by this cluster");
    // Many agents may join with one token, which names no principal: they are counted by address.
    const consumer = consumerOf({ ...caller, address });
    const shares = caller.principal === "" ? this.#joining : this.#renewing;
    if (!shares.tryAcquire(consumer)) throw tooMany();
    const { response, entries } = await this.#inTurn(() => this.#certificateFor(caller, request, address)).finally(() => shares.release(consumer));
    await this.#recorder.record(entries);
    return response;
  }

  async #certificateFor(
    caller: EdgeCaller,
    request: Uint8Array,
    address: string,
  ): Promise<{ response: EnrollResponse; entries: IssuedCredential[] }> {
    const authority = this.#need();
    const { publicKeyIn } = await loadCertificates();
    // Whoever joins by a token for all agents is named by its key, so that it stays itself, and nobody else can become it.
    const principal = caller.principal || keyName(publicKeyIn(request));
    const grant = { ...caller, kind: caller.kind as Kind, principal };
    const hosts = caller.kind === "agent" && address !== "" ? [address] : [];
    const { credential } = caller;
    const revocations = this.#records?.revocations?.();
    // The request has waited for its turn, and only now is the name of a joining agent known.
    const revoked = credential && revocations && revokedReason(revocations.version!.tokenGeneration, revocations.entries, grant, credential);
    if (revoked !== undefined)
      throw new MesarchError("unauthenticated", revoked, { remedy: "Ask an admin to create a new token with mesarch token create." });
    const now = this.#options.clock.wall();
    const lineage = certificateLineage(credential);
    const response = { certificates: await authority.issue(request, grant, hosts, now, lineage), authorities: await authority.trustedBy(grant.kind) };
    return { response, entries: issuedIdentity({ ...grant, principal: caller.principal }, lineage, credential, now) };
  }

  async createToken(caller: EdgeCaller, text: string, lifeMs: number): Promise<string> {
    this.#mayManage(caller);
    const grant = readGrant(text);
    if (grant === undefined || !ENROLLED.includes(grant.kind))
      throw new MesarchError("invalid", "tokens can only be created for frameworks, viewers, operators, admins and agents");
    if (grant.principal === "" && grant.kind !== "agent")
      throw new MesarchError("invalid", `a token for a ${grant.kind} needs the name of its principal`);
    if (!(lifeMs >= TOKEN_LIFE_MS.min && lifeMs <= TOKEN_LIFE_MS.max))
      throw new MesarchError("invalid", "a token's lifetime must be between 1 minute and 3650 days");
    const now = this.#options.clock.wall();
    const lineage = tokenLineage(caller, grant, lifeMs, this.#records?.revocations?.()?.version?.stamp ?? 0);
    const token = await this.#need().token(grant, lifeMs, now, lineage);
    await this.#recorder.record(issuedToken(grant, tokenInfo(token)!, caller.principal, now));
    return token;
  }

  async change(caller: Caller, change: Change): Promise<void> {
    this.#mayManage(caller);
    const before = this.#need() && this.#record!;
    const after = await this.#changed(before, change);
    await this.#records!.write(after, before);
    // Whoever is told that it is done may rely on it, here at least.
    await this.#inTurn(() => this.#refresh());
  }

  async #changed(before: Authorities, change: Change): Promise<Authorities> {
    switch (change) {
      case Change.CHANGE_REPLACE:
        return Authority.next(before, this.#options.keyFile, this.#options.clock.wall());
      case Change.CHANGE_FORGET_EARLIER: {
        const { signedByPrevious: _, ...last } = before.issuers.at(-1)!;
        return { ...before, issuers: [last] };
      }
      case Change.CHANGE_REVOKE_TOKENS:
        return { ...before, tokenGeneration: before.tokenGeneration + 1 };
      default:
        throw new MesarchError("invalid", "the request does not specify a change");
    }
  }

  #mayManage(caller: Caller): void {
    // Also while strangers may do all else: what they made would be good for ever.
    const denied = caller.kind === undefined ? "only an authenticated admin may do this" : denial(this.#options.policy, caller, "manageIdentities");
    if (denied !== undefined) throw new MesarchError("refused", denied, { remedy: "Log in with mesarch login, as an admin." });
  }

  #need(): Authority {
    if (this.#authority === undefined) throw new MesarchError("unavailable", "this master has not read the cluster's authority yet");
    return this.#authority;
  }

  async #refresh(): Promise<void> {
    const { keyFile, clock, log } = this.#options;
    let record = this.#records?.current();
    if (record === undefined) {
      if (this.#records?.isLeading !== true) return;
      record = await Authority.next(undefined, keyFile, clock.wall());
      await this.#records!.write(record, undefined);
      log.info("the cluster now has a built-in certificate authority: the masters issue its certificates and tokens");
    }
    if (record !== this.#record) {
      const opened = await Authority.open(record, keyFile).catch((error: unknown) => {
        const isLocked = toMesarchError(error).code === "refused";
        if (isLocked && this.#options.mayReset === true && this.#records?.isLeading === true) return undefined;
        throw error;
      });
      if (opened === undefined) {
        const before = record;
        record = { ...(await Authority.next(undefined, keyFile, clock.wall())), tokenGeneration: before.tokenGeneration + 1 };
        await this.#records!.write(record, before);
        log.warn("the cluster has a new authority: everyone with a certificate from the previous one needs a new token");
      }
      this.#authority = opened ?? (await Authority.open(record, keyFile));
      this.#tokens = new TokenReader(certificatesOf(this.#authority.trusted), record.tokenGeneration);
      this.#record = record;
      // The present certificate serves until there is the next.
      await this.#renew(this.#authority);
    } else if (this.#material === undefined || isDue(this.#material, clock.wall())) await this.#renew(this.#authority!);
  }

  async #renew(authority: Authority): Promise<void> {
    const { master: principal, hosts, clock } = this.#options;
    const { makeRequest } = await loadCertificates();
    const { key, request } = await makeRequest();
    const chain = await authority.issue(request, { kind: "master", principal }, hosts, clock.wall());
    const identity = readIdentity(identityText({ key, chain, authorities: authority.trusted }));
    if (!identity.ok) throw new Error(identity.error);
    const { since, until } = identity.value;
    // With the authority itself, so that who knows only its fingerprint can find it.
    this.#material = { key, cert: chain + authority.trusted, ca: authority.trusted, since, until };
    this.#ready.resolve();
  }

  async #inTurn<T>(act: () => Promise<T>): Promise<T> {
    if (this.#waiting >= MOST_WAITING) throw tooMany();
    this.#waiting += 1;
    const done = this.#last.then(act).finally(() => (this.#waiting -= 1));
    this.#last = done.catch(() => {}).then(() => delay(REST_MS, undefined, this.#options.clock));
    return done;
  }

  [Symbol.dispose](): void {
    this.#cancelLook();
    this.#recorder[Symbol.dispose]();
  }
}

function tooMany(): MesarchError {
  return new MesarchError("exhausted", "too many concurrent certificate requests; try again");
}

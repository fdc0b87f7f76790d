/**
 * The master's side of the built-in CA. It creates the CA if none exists, maintains the master's own certificate, and issues
 * certificates to clients. Any master that has the key file can issue, whether or not it leads.
 */
import { delay } from "../util/async/abort.ts";
import type { Clock } from "../util/async/clock.ts";
import { MesarchError, toMesarchError } from "../util/base/errors.ts";
import { delegateDenial } from "../core/authorization/delegation.ts";
import { denial, type Policy } from "../core/authorization/policy.ts";
import { type Caller, type EdgeCaller, type Grant, type Kind, MASTER_TOKEN_LIFE_MS, readGrant, TOKEN_LIFE_MS } from "../core/model/access/caller.ts";
import { authorOf, holderError } from "../core/model/access/holder.ts";
import type { Exchanged, HolderStream, Identities } from "../core/interfaces/identities.ts";
import type { ReportingCaller, TlsMaterial } from "../core/interfaces/server-security.ts";
import {
  ChangeAuthorityRequest_Change as Change,
  type EnrollResponse,
  type ExchangeTokenRequest,
  type ExchangeTokenResponse,
  type HostProtection,
  type JoinMasterResponse,
  type LogInRequest,
  type LogInResponse,
  type LoginSettings,
} from "../wire/gen/mesarch/v1/identity.ts";
import type { Authorities, MetaRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { Authority, certificatesOf, keyName, tokenInfo, TokenReader } from "./authority.ts";
import { identityText, isDue, readIdentity } from "./own-identity.ts";
import { type Revocations, revokedReason } from "../core/model/access/revocations.ts";
import type { CredentialPage, IssuedCredential } from "../wire/gen/mesarch/v1/credentials.ts";
import { certificateLineage, issuedIdentity, issuedToken, tokenLineage, withEndOfLogin } from "./issuance.ts";
import type { Lineage } from "./credential-info.ts";
import { IssuedRecorder } from "./issued-recorder.ts";
import { Shares } from "../util/base/shares.ts";
import { consumerOf } from "../core/model/bounds/consumer.ts";
import { hostProtectionOf } from "../core/model/network/host-protection.ts";
import { loadCertificates } from "./lazy-modules.ts";
import { forgetRefusal } from "../core/model/access/renewals.ts";
import { CertificateHolders } from "./replacement/certificate-holders.ts";
import { withCaStates } from "./replacement/credential-states.ts";
import { type KnownAuthority, knownAuthorities } from "./replacement/known-authorities.ts";
import { exchangedCaller } from "./sso/exchanged-caller.ts";
import type { SingleSignOn } from "./sso/single-sign-on.ts";
import { reportLogin } from "./report-login.ts";
import { describeCredential, JOIN_ACTION } from "../core/model/change-history.ts";

/** Access to the CA's state in the registry. */
export interface AuthorityRecords {
  current(): Authorities | undefined;
  /** Whether this master is the leader, and can therefore write. */
  readonly isLeading: boolean;
  /** Compare-and-swap: rejects if this master is not the leader, or if the stored value is no longer `before`. */
  write(authorities: Authorities, before: Authorities | undefined, actor?: Caller["actor"]): Promise<void>;
  /** The addresses of the machines with the host name of this agent, if there are several. */
  namesakesOf?(principal: string): string[] | undefined;
  /** The names of the running masters that would renew a login beyond its end. */
  mastersWithoutLogins?(): string[];
  meta?(): MetaRecord | undefined;
  revocations?(): Revocations | undefined;
  /** Asks the leader to list these credentials, and to remove what has expired. */
  recordIssued?(entries: IssuedCredential[]): Promise<void>;
}

export interface ClusterAuthorityOptions {
  /** The contents of the key file. */
  readonly keyFile: string;
  /** If the key file does not unlock the stored CA, replace that CA. This invalidates all its certificates and tokens. */
  readonly mayReset?: boolean;
  readonly master: string;
  /** Names and addresses by which others may reach this master. */
  readonly hosts: readonly string[];
  readonly policy: Policy;
  readonly sso?: SingleSignOn | undefined;
  /** Reads what a new master needs to access etcd. Without it, this master admits no new masters. */
  readonly etcdAccess?: (() => Promise<Omit<JoinMasterResponse, "authorityKey">>) | undefined;
  readonly clock: Clock;
  readonly log: { info(message: string, fields?: object): void; warn(message: string, fields?: object): void };
}

/** The kinds of caller that may request a certificate. Masters issue their own. */
const ENROLLED: readonly (Kind | undefined)[] = ["framework", "reader", "viewer", "operator", "admin", "agent"];
/** Limits on pending requests: in total, and for each principal. */
const MAX_PENDING = 1_000;
const MAX_PENDING_PER_PRINCIPAL = 20;
/** The pause after each request. Issuing takes several milliseconds of CPU, and this process may be the leader. */
const PAUSE_MS = 25;
const CHECK_INTERVAL_MS = 60 * 60_000;
const RETRY_MS = 5_000;
const NO_HOLDER = "a token for an agent or a master has no holder, because the host must outlast the person who added it";
const NO_JOINS = "Masters join with a token only in a cluster that mesarch setup created. See docs/cluster/manual-setup.md for other clusters.";

export class ClusterAuthority implements Identities, Disposable {
  readonly #options: ClusterAuthorityOptions;
  #records: AuthorityRecords | undefined;
  #record: Authorities | undefined;
  #authority: Authority | undefined;
  #tokens: TokenReader | undefined;
  readonly #recorder: IssuedRecorder;
  readonly #holders: CertificateHolders;
  #known: readonly KnownAuthority[] = [];
  #material: (TlsMaterial & { readonly since: number; readonly until: number }) | undefined;
  /** The tail of a serial queue. Requests run one at a time, because issuing is CPU-intensive. */
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  readonly #joining = new Shares(MAX_PENDING / 2);
  readonly #renewing = new Shares(MAX_PENDING / 2, MAX_PENDING_PER_PRINCIPAL);
  readonly #ready = Promise.withResolvers<void>();
  #cancelCheck: () => void = () => {};
  #lastWarning = "";

  constructor(options: ClusterAuthorityOptions) {
    this.#options = options;
    this.#recorder = new IssuedRecorder(async (entries) => this.#records?.recordIssued?.(entries), options.clock);
    this.#holders = new CertificateHolders(options.clock);
  }

  /** Must be called before `check`. */
  attach(records: AuthorityRecords): void {
    this.#records = records;
  }

  /** Reloads the CA and renews this master's certificate if needed. Call it when the stored CA may have changed. */
  check(): void {
    this.#scheduleCheck(CHECK_INTERVAL_MS);
    this.#enqueue(() => this.#refresh()).then(
      () => (this.#lastWarning = ""),
      (error: unknown) => {
        this.#scheduleCheck(RETRY_MS);
        const { message, remedy } = toMesarchError(error);
        if (message !== this.#lastWarning) this.#options.log.warn(`this master has no certificate: ${message}`, { remedy });
        this.#lastWarning = message;
      },
    );
  }

  /** Call it when this master becomes the leader. */
  onElected(): void {
    this.#holders.expectClients();
    this.check();
  }

  #scheduleCheck(ms: number): void {
    this.#cancelCheck();
    this.#cancelCheck = this.#options.clock.after(ms, () => this.check());
  }

  /** Resolves when this master has its first certificate. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Returns this master's TLS material, or undefined until the registry has been read. */
  material(): TlsMaterial | undefined {
    return this.#material;
  }

  /** Returns undefined if this cluster did not issue the token. */
  async read(token: string): Promise<Grant | undefined> {
    if (this.#tokens === undefined) throw new MesarchError("unavailable", "this master has not read the registry yet");
    return this.#tokens.read(token, this.#options.clock.wall());
  }

  async checkHostName({ kind, principal }: EdgeCaller): Promise<string[]> {
    if (kind !== "agent") throw new MesarchError("refused", "only an agent may check its host name", { remedy: "Run mesarch status instead." });
    return this.#records?.namesakesOf?.(principal) ?? [];
  }

  hostProtection({ kind }: EdgeCaller): HostProtection {
    if (kind !== "agent" && kind !== "master")
      throw new MesarchError("refused", "this is not a token for an agent or a master", { remedy: "Create one with mesarch token create." });
    const meta = this.#records?.meta?.();
    if (meta === undefined) throw new MesarchError("unavailable", "this master has not read the registry yet");
    return hostProtectionOf(meta);
  }

  /** `address` is the source address of the request. */
  async enroll(caller: EdgeCaller, request: Uint8Array, address: string): Promise<EnrollResponse> {
    if (caller.kind === "deployer")
      throw new MesarchError("refused", "a deploy token gets no certificate", { remedy: "Set MESARCH_TOKEN to the token instead of logging in." });
    if (!ENROLLED.includes(caller.kind as Kind) || caller.isGuest === true)
      throw new MesarchError("refused", "requesting a certificate requires a token or a certificate issued by this cluster");
    if (caller.session !== undefined) throw new MesarchError("refused", "a browser session cannot request a certificate, which would outlive it");
    // Many agents may join with one token, which names no principal: they are counted by address.
    const consumer = consumerOf({ ...caller, address });
    const shares = caller.principal === "" ? this.#joining : this.#renewing;
    if (!shares.tryAcquire(consumer)) throw tooMany();
    const { response, entries, lineage } = await this.#enqueue(() => this.#certificateFor(caller, request, address)).finally(() =>
      shares.release(consumer),
    );
    // A renewal is no new login, and neither is the use of a token that `mesarch run` has made for itself.
    const isLogin = caller.credential?.type === "token" && lineage.parents.length === 1;
    await Promise.all([this.#recorder.record(entries), isLogin && reportLogin(caller, caller, lineage.id)]);
    return response;
  }

  async #certificateFor(
    caller: EdgeCaller,
    request: Uint8Array,
    address: string,
  ): Promise<{ response: EnrollResponse; entries: IssuedCredential[]; lineage: Lineage }> {
    const authority = this.#requireAuthority();
    const { publicKeyIn } = await loadCertificates();
    // An agent that joins with a shared token is named after its key. The name is stable, and no other agent can claim it.
    const principal = caller.principal || keyName(publicKeyIn(request));
    const grant = { ...caller, kind: caller.kind as Kind, principal };
    // Agents and trusted frameworks are servers, too. Only the address that they call from is known to be theirs.
    const isServer = caller.kind === "agent" || delegateDenial(this.#options.policy, caller) === undefined;
    const hosts = isServer && address !== "" ? [address] : [];
    const { credential } = caller;
    const revocations = this.#records?.revocations?.();
    // The request has waited for its turn, and only now is the name of a joining agent known.
    const revoked = credential && revocations && revokedReason(revocations.version!.tokenGeneration, revocations.entries, grant, credential);
    if (revoked !== undefined)
      throw new MesarchError("unauthenticated", revoked, { remedy: "Ask an admin to create a new token with mesarch token create." });
    const now = this.#options.clock.wall();
    const lineage = certificateLineage(credential);
    const response = { certificates: await authority.issue(request, grant, hosts, now, lineage), authorities: await authority.trustedBy(grant.kind) };
    return { response, lineage, entries: issuedIdentity({ ...grant, principal: caller.principal }, lineage, credential, now, authority.fingerprint) };
  }

  loginSettings(): LoginSettings {
    return this.#requireSso().loginSettings();
  }

  async logIn(caller: EdgeCaller, { idToken, request, team }: LogInRequest): Promise<Exchanged<LogInResponse>> {
    const verified = await this.#requireSso().verifyPerson(caller, idToken, team);
    const [older] = this.#records?.mastersWithoutLogins?.() ?? [];
    if (older !== undefined)
      throw new MesarchError("refused", `master ${older} is too old for single sign-on`, { remedy: "Upgrade all masters first." });
    const { principal } = verified.grant;
    if (this.#options.policy.trustedFrameworks?.values().some((each) => each === principal) === true)
      throw new MesarchError("refused", `the team '${principal}' has the name of a trusted framework`, { remedy: "Rename it in the file of --sso." });
    const person = exchangedCaller(verified, this.#records?.revocations?.(), this.#options.clock.wall());
    const response = { issued: await this.enroll(person, request, ""), otherTeams: [...verified.alternatives] };
    await reportLogin(caller, person, person.credential.id);
    return { response, grant: verified.grant, credentialId: person.credential.id };
  }

  async exchangeToken(caller: EdgeCaller, { jwt, project }: ExchangeTokenRequest): Promise<Exchanged<ExchangeTokenResponse>> {
    const verified = await this.#requireSso().verifyJob(caller, jwt, project);
    const { credential: _, ...grant } = exchangedCaller(verified, this.#records?.revocations?.(), this.#options.clock.wall());
    const token = await this.#issueToken(grant, grant, verified.lifeMs);
    await reportLogin(caller, verified.grant, tokenInfo(token)!.id);
    return { response: { token, otherProjects: [...verified.alternatives] }, grant: verified.grant, credentialId: tokenInfo(token)!.id };
  }

  #requireSso(): SingleSignOn {
    const { sso } = this.#options;
    if (sso !== undefined) return sso;
    throw new MesarchError("refused", "this master has no single sign-on", { remedy: "An admin can set it up: see docs/cluster/teams.md." });
  }

  async createToken(caller: EdgeCaller, text: string, lifeMs: number): Promise<string> {
    this.#requireManagePermission(caller);
    const grant = readGrant(text);
    const isJoinToken = grant?.kind === "master" && this.#options.etcdAccess !== undefined;
    if (isJoinToken && lifeMs > MASTER_TOKEN_LIFE_MS.max) throw new MesarchError("invalid", "a token for a master may be valid for one day at most");
    if (grant === undefined || !(isJoinToken || grant.project !== undefined || ENROLLED.includes(grant.kind)))
      throw new MesarchError(
        "invalid",
        "tokens can only be created for frameworks, readers, viewers, operators, admins, agents and the deployers of a project",
        {
          remedy: grant?.kind === "master" ? NO_JOINS : undefined,
        },
      );
    if (grant.principal === "" && grant.kind !== "agent")
      throw new MesarchError("invalid", `a token for a ${grant.kind} needs the name of its principal`);
    const invalid = grant.holder === undefined ? undefined : isJoinToken || grant.kind === "agent" ? NO_HOLDER : holderError(grant.holder);
    if (invalid !== undefined) throw new MesarchError("invalid", invalid);
    if (!(lifeMs >= TOKEN_LIFE_MS.min && lifeMs <= TOKEN_LIFE_MS.max))
      throw new MesarchError("invalid", "a token's lifetime must be between 1 minute and 3650 days");
    if (caller.session !== undefined) throw new MesarchError("refused", "a browser session cannot create tokens, which would outlive it");
    return this.#issueToken(caller, grant, lifeMs);
  }

  async createDrillToken(caller: EdgeCaller, user: string): Promise<string> {
    this.#requireManagePermission(caller);
    const grant: Grant = { kind: "framework", principal: caller.principal, roles: ["*"], users: [...new Set(["root", user])] };
    return this.#issueToken(caller, grant, TOKEN_LIFE_MS.min);
  }

  async #issueToken(caller: ReportingCaller, grant: Grant, lifeMs: number): Promise<string> {
    const now = this.#options.clock.wall();
    const version = this.#records?.revocations?.()?.version;
    const lineage = tokenLineage(caller, grant, lifeMs, version?.stamp ?? 0);
    const marksDrills = caller.kind === "admin" && grant.kind === "framework" && grant.principal === caller.principal;
    // What an admin creates for the admin's own use ends with that person's access.
    const held = withEndOfLogin(caller, { ...grant, holder: grant.holder ?? (marksDrills ? caller.holder : undefined) });
    const token = await this.#requireAuthority().token({ ...held, marksDrills }, lifeMs, now, lineage, version?.clusterId);
    const listed = issuedToken(held, tokenInfo(token)!, authorOf(caller) ?? "", now);
    const change = { action: "credential.create", ...describeCredential(held, lineage.id) };
    await Promise.all([this.#recorder.record(listed), listed.length > 0 && caller.reportChange?.(change)]);
    return token;
  }

  async joinMaster(caller: ReportingCaller): Promise<JoinMasterResponse> {
    // A certificate is not enough: that of a master cannot be revoked, and an external CA or issuer must not give out these keys.
    const hasToken = caller.kind === "master" && caller.credential?.type === "token" && caller.isGuest !== true && caller.session === undefined;
    const denied = hasToken ? denial(this.#options.policy, caller, "joinMasters") : "joining as a master requires a token for a master";
    if (denied !== undefined) {
      caller.audit?.("join master", undefined, 403, denied);
      throw new MesarchError("refused", denied, { remedy: "Ask an admin to create one with mesarch token create master." });
    }
    const { etcdAccess, keyFile } = this.#options;
    if (etcdAccess === undefined) throw new MesarchError("refused", "this master admits no new masters", { remedy: NO_JOINS });
    await caller.reportChange?.({ action: JOIN_ACTION, subject: caller.actor!.address, fields: ["master"] });
    return { ...(await etcdAccess()), authorityKey: keyFile, ...this.#separatesUsers };
  }

  follow(caller: EdgeCaller, peer: string): HolderStream | undefined {
    return this.#holders.follow(caller, peer.replace(/:\d+$/, "").replace(/^::ffff:/, ""));
  }

  /** Adds which CA each credential of the page depends on. */
  completePage(page: CredentialPage, issued: readonly IssuedCredential[]): CredentialPage {
    this.#requireAuthority();
    return withCaStates(page, issued, this.#known, this.#holders);
  }

  async change(caller: Caller, change: Change, force: boolean = false): Promise<void> {
    this.#requireManagePermission(caller);
    const before = this.#requireAuthority() && this.#record!;
    const refusal = change === Change.CHANGE_FORGET_EARLIER && !force ? forgetRefusal(this.#holders.renewals()) : undefined;
    if (refusal !== undefined) throw refusal;
    const after = await this.#changed(before, change);
    await this.#records!.write(after, before, caller.actor);
    // Apply the change locally before responding, so that the caller can rely on it, at least on this master.
    await this.#enqueue(() => this.#refresh());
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

  #requireManagePermission(caller: Caller): void {
    // This applies even if anonymous callers may do everything else: their tokens would stay valid after authentication is required.
    const denied = caller.kind === undefined ? "only an authenticated admin may do this" : denial(this.#options.policy, caller, "manageIdentities");
    if (denied !== undefined) throw new MesarchError("refused", denied, { remedy: "Log in with mesarch login, as an admin." });
  }

  #requireAuthority(): Authority {
    if (this.#authority === undefined) throw new MesarchError("unavailable", "this master has not read the cluster's authority yet");
    return this.#authority;
  }

  async #refresh(): Promise<void> {
    const { keyFile, clock, log } = this.#options;
    let record = this.#records?.current();
    if (record === undefined) {
      if (this.#records?.isLeading !== true) return;
      record = { ...(await Authority.next(undefined, keyFile, clock.wall())), ...this.#separatesUsers };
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
      this.#known = knownAuthorities(this.#authority.trusted);
      this.#holders.setAuthorities(this.#known.map(({ name }) => name));
      // The current certificate stays in use until the new one is ready.
      await this.#renew(this.#authority);
    } else if (this.#material === undefined || isDue(this.#material, clock.wall())) await this.#renew(this.#authority!);
    await this.#recordSeparateUsers(record);
  }

  get #separatesUsers(): Pick<Authorities, "separatesUsers"> {
    return this.#options.policy.separatesUsers === true ? { separatesUsers: true } : {};
  }

  /** `setup --snapshot` and `token create` read the leader's option from the registry. */
  async #recordSeparateUsers(record: Authorities): Promise<void> {
    const { separatesUsers: recorded, ...rest } = record;
    if (this.#records?.isLeading !== true || recorded === this.#separatesUsers.separatesUsers) return;
    await this.#records.write({ ...rest, ...this.#separatesUsers }, record).catch(() => this.#scheduleCheck(RETRY_MS));
  }

  async #renew(authority: Authority): Promise<void> {
    const { master: principal, hosts, clock } = this.#options;
    const { makeRequest } = await loadCertificates();
    const { key, request } = await makeRequest();
    const chain = await authority.issue(request, { kind: "master", principal }, hosts, clock.wall());
    const identity = readIdentity(identityText({ key, chain, authorities: authority.trusted }));
    if (!identity.ok) throw new Error(identity.error);
    const { since, until } = identity.value;
    // The chain includes the CA certificates, so that a client that knows only a CA's fingerprint can obtain that certificate.
    this.#material = { key, cert: chain + authority.trusted, ca: authority.trusted, since, until };
    this.#ready.resolve();
  }

  async #enqueue<T>(act: () => Promise<T>): Promise<T> {
    if (this.#waiting >= MAX_PENDING) throw tooMany();
    this.#waiting += 1;
    const done = this.#last.then(act).finally(() => (this.#waiting -= 1));
    this.#last = done.catch(() => {}).then(() => delay(PAUSE_MS, undefined, this.#options.clock));
    return done;
  }

  [Symbol.dispose](): void {
    this.#cancelCheck();
    this.#recorder[Symbol.dispose]();
    this.#holders[Symbol.dispose]();
  }
}

function tooMany(): MesarchError {
  return new MesarchError("exhausted", "too many concurrent certificate requests; try again");
}

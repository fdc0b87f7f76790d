/** Decides when certificates are ordered, and stores the results. acme/issuer.ts does the I/O. */
import { MesarchError } from "../../../../sdk/index.ts";
import { backoffMs } from "../../../../util/base/backoff.ts";
import { type AcmeRecord, type CertificateRecord, keys } from "../records.ts";
import type { State } from "../state.ts";
import { liveIngresses } from "./ingresses.ts";
import { coversHost, parseCertificate } from "./pem.ts";

/** Attempts begin after 0, 1, 4, 13 and 40 minutes, and then hourly, because authorities limit failed validations. */
const FIRST_RETRY_MS = 60_000;
const RETRY_FACTOR = 3;
const MAX_RETRY_MS = 3_600_000;
const RENEWAL_SHARE_OF_LIFETIME = 2 / 3;
const MAX_ORDERS = 4;
const MAX_ORDERS_PER_OWNER = 2;
/** They are kept so that a service that is removed and applied again needs no new one. */
const MAX_UNUSED_CERTIFICATES = 200;
const MAX_ERROR_LENGTH = 500;

/** Ends all backoffs. The account stays as long as the directory does. */
export function enableAcme(state: State, settings: Omit<AcmeRecord, "id">): void {
  const old = state.routing.acme;
  const { accountKey } = old?.directory === settings.directory ? old : settings;
  state.routing.acme = { ...settings, accountKey, id: state.newId() };
  state.put("", keys.acme, state.routing.acme, { secret: true });
}

/** The certificates stay in use, and are no longer renewed. */
export function disableAcme(state: State): void {
  state.routing.acme = undefined;
  state.delete(keys.acme);
}

export function orderDueAt({ routing: { acme, certificates } }: State, host: string): number {
  if (acme === undefined) return Infinity;
  const { issued, attempt } = certificates.get(host) ?? {};
  return Math.max(issued?.directory === acme.directory ? issued.renewAt : 0, attempt?.settingsId === acme.id ? attempt.retryAt : 0);
}

/** Returns the host whose order has been due for longest, if another order may begin. */
export function nextOrder(state: State, inProgress: ReadonlySet<string>): string | undefined {
  const { acmeHosts, names } = state.routing;
  if (inProgress.size >= MAX_ORDERS || !liveIngresses(state).some(({ httpPort }) => httpPort !== undefined)) return undefined;
  const byOwner = Map.groupBy(inProgress, (host) => names.get(host)?.principal);
  let next: { host: string; dueAt: number } | undefined;
  for (const host of acmeHosts) {
    const dueAt = orderDueAt(state, host);
    if (dueAt > state.now || dueAt >= (next?.dueAt ?? Infinity) || inProgress.has(host)) continue;
    if ((byOwner.get(names.get(host)!.principal)?.length ?? 0) < MAX_ORDERS_PER_OWNER) next = { host, dueAt };
  }
  return next?.host;
}

/** The backoff is stored before the authority is contacted, so it also holds if every order ends in a takeover. */
export function beginOrder(state: State, host: string): AcmeRecord {
  const acme = state.routing.acme!;
  const record = state.routing.certificates.get(host);
  const { count = 0, error } = record?.attempt?.settingsId === acme.id ? record.attempt : {};
  const retryAt = state.now + backoffMs(count, FIRST_RETRY_MS, MAX_RETRY_MS, RETRY_FACTOR);
  store(state, { ...record, host, attempt: { settingsId: acme.id, count: count + 1, retryAt, error } });
  return acme;
}

export function failOrder(state: State, host: string, error: string): void {
  const record = state.routing.certificates.get(host);
  if (record?.attempt !== undefined) store(state, { ...record, attempt: { ...record.attempt, error: error.slice(0, MAX_ERROR_LENGTH) } });
}

/** @param pem the chain and its key. */
export function completeOrder(state: State, host: string, directory: string, pem: string): void {
  const parsed = parseCertificate(pem);
  if (!parsed.ok) throw new MesarchError("invalid", `the authority's certificate cannot be used: ${parsed.error}`);
  if (!coversHost(parsed.value, host)) throw new MesarchError("invalid", "the authority's certificate was issued for other names");
  const { certificate, leaf } = parsed.value;
  const validFrom = leaf.validFromDate.getTime();
  const expiresAt = leaf.validToDate.getTime();
  // The lower bound prevents a loop of orders if the clocks disagree.
  const renewAt = Math.max(validFrom + (expiresAt - validFrom) * RENEWAL_SHARE_OF_LIFETIME, state.now + MAX_RETRY_MS);
  store(state, { host, issued: { certificate, directory, expiresAt, renewAt } });
  if (state.routing.acmeHosts.has(host)) state.routing.log.record("certificates", host);
}

/** Without a response, it withdraws the challenge. Returns the revision that has the change. */
export function setChallenge({ routing: { challenges, log } }: State, token: string, response: string | undefined): number {
  if (response === undefined) challenges.delete(token);
  else if (/^[\w-]{1,128}$/.test(token) && /^[\w.-]{1,256}$/.test(response)) challenges.set(token, response);
  else throw new MesarchError("invalid", "the authority sent an invalid challenge");
  log.record("challenges", token, response !== undefined);
  return log.revision;
}

export function reviewCertificateUse(state: State, host: string): void {
  const { certificates, acmeHosts, unusedCertificates } = state.routing;
  if (certificates.has(host) && !acmeHosts.has(host)) unusedCertificates.add(host);
  else unusedCertificates.delete(host);
}

/** Call it between commands: within one, a certificate is unused while its route moves to another service. */
export function pruneCertificates(state: State): void {
  const { certificates, unusedCertificates } = state.routing;
  for (const host of unusedCertificates) {
    if (unusedCertificates.size <= MAX_UNUSED_CERTIFICATES) return;
    unusedCertificates.delete(host);
    certificates.delete(host);
    state.delete(keys.certificate(host));
  }
}

export function rememberCertificate(state: State, record: CertificateRecord): void {
  state.routing.certificates.set(record.host, record);
  reviewCertificateUse(state, record.host);
}

function store(state: State, record: CertificateRecord): void {
  rememberCertificate(state, record);
  state.put("", keys.certificate(record.host), record, { secret: true });
}

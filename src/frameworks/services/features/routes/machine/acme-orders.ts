/** Stores the ACME settings and the results of orders. order-schedule.ts decides when they begin, and acme/issuer.ts does the I/O. */
import { MesarchError } from "../../../../../sdk/index.ts";
import { backoffMs } from "../../../../../util/base/backoff.ts";
import type { State } from "../../../machine/state.ts";
import { chargeOrder, combined, limitOwner, refundFailure } from "./order-budgets.ts";
import { kindOf } from "./order-schedule.ts";
import { coversHost, parseCertificate } from "./pem.ts";
import { type AcmeRecord, type CertificateRecord, routingKeys } from "./routing-records.ts";
import { RoutingState } from "./routing-state.ts";
import { keepIfNeeded, reviewStandbys, servedCertificate } from "./standbys.ts";

/** The authority has asked for a pause. */
export interface Pause {
  readonly scope: "account" | "owner" | "host";
  readonly ms: number;
  /** It narrows the owner's pause to the new certificates in this domain. */
  readonly domain?: string | undefined;
}

export const ORDER_TIMEOUT_MS = 300_000;
/** Attempts begin after 0, 1, 4, 13 and 40 minutes, and so on until they are a day apart. */
const FIRST_RETRY_MS = 60_000;
const RETRY_FACTOR = 3;
const MAX_RETRY_MS = 86_400_000;
/** While the host has a working certificate, a backoff lasts at most this share of its remaining time, or the minimum. */
const RETRY_SHARE_OF_REMAINDER = 1 / 4;
const MIN_RETRY_LIMIT_MS = 600_000;
const RENEWAL_SHARE_OF_LIFETIME = 2 / 3;
/** It prevents a loop of orders if the clocks disagree. */
const MIN_RENEWAL_DELAY_MS = 3_600_000;
/** They are kept so that a service that is removed and applied again needs no new one. */
const MAX_UNUSED_CERTIFICATES = 200;
const MAX_ERROR_LENGTH = 500;

/** Ends all backoffs and refills the budgets, but ends no pause that the authority has asked for. The account stays as long as the directory does. */
export function enableAcme(state: State, settings: Omit<AcmeRecord, "id">): void {
  const old = state.of(RoutingState).acme;
  const { accountKey, limit } = old?.directory === settings.directory ? old : settings;
  storeSettings(state, { ...settings, accountKey, limit, id: state.newId() });
}

/** The certificates stay in use, and are no longer renewed. */
export function disableAcme(state: State): void {
  state.of(RoutingState).acme = undefined;
  state.delete(routingKeys.acme);
}

/** Makes the host's order due. It still waits for its owner's budget, and for the authority. */
export function requestRenewal(state: State, host: string): void {
  const { acme, acmeHosts, certificates } = state.of(RoutingState);
  if (!acmeHosts.has(host)) throw new MesarchError("invalid", `${host} does not have tls: auto`, { remedy: "To renew a secret, set it again." });
  if (acme === undefined) throw new MesarchError("conflict", "ACME is disabled", { remedy: "Ask an admin to run mesarch route acme enable." });
  const record = certificates.get(host);
  if (record === undefined) return;
  store(state, { ...record, isRequested: true, attempt: record.attempt && { ...record.attempt, retryAt: state.now, error: undefined } });
}

/** The backoff and the budget are stored before the authority is contacted, so they also hold if every order ends in a takeover. */
export function beginOrder(state: State, host: string): AcmeRecord {
  const { acme, certificates, names } = state.of(RoutingState);
  const record = certificates.get(host);
  const { count = 0, error } = record?.attempt?.settingsId === acme!.id ? record.attempt : {};
  const lastOrder = { principal: names.get(host)!.principal, kind: kindOf(state, host), startedAt: state.now };
  chargeOrder(state, lastOrder.principal, lastOrder.kind);
  const attempt = { settingsId: acme!.id, count: count + 1, retryAt: retryTime(state, record, count), error };
  store(state, { ...record, host, lastOrder, attempt });
  return acme!;
}

export function failOrder(state: State, host: string, error: string): void {
  const record = state.of(RoutingState).certificates.get(host);
  if (record?.attempt === undefined) return;
  const retryAt = retryTime(state, record, record.attempt.count - 1);
  store(state, { ...record, attempt: { ...record.attempt, retryAt, error: error.slice(0, MAX_ERROR_LENGTH) } });
}

/** Call it for an order that the authority has ended with a request for a pause. */
export function pauseOrders(state: State, host: string, directory: string, { scope, ms, domain }: Pause, reason: string): void {
  const { acme, certificates } = state.of(RoutingState);
  const record = certificates.get(host);
  if (acme?.directory !== directory || record?.lastOrder === undefined) return;
  const { principal, kind } = record.lastOrder;
  const limit = { directory, until: state.now + ms, reason: reason.slice(0, MAX_ERROR_LENGTH), domain };
  if (scope === "account") {
    storeSettings(state, { ...acme, limit: combined(state, acme.limit, limit) });
    refundFailure(state, principal, kind);
  }
  if (scope === "owner") limitOwner(state, principal, limit);
  if (scope === "host" || domain !== undefined) store(state, { ...record, limit });
}

/** @param pem the chain and its key. */
export function completeOrder(state: State, host: string, directory: string, pem: string): void {
  const { now } = state;
  const routing = state.of(RoutingState);
  const parsed = parseCertificate(pem);
  if (!parsed.ok) throw new MesarchError("invalid", `the authority's certificate cannot be used: ${parsed.error}`);
  if (!coversHost(parsed.value, host)) throw new MesarchError("invalid", "the authority's certificate was issued for other names");
  const { certificate, leaf } = parsed.value;
  const validFrom = leaf.validFromDate.getTime();
  const expiresAt = leaf.validToDate.getTime();
  const { issued: old, lastOrder } = routing.certificates.get(host) ?? {};
  if (old !== undefined && old.expiresAt > now && (expiresAt <= now || validFrom > old.expiresAt)) {
    throw new MesarchError("invalid", "the authority's certificate is expired, or begins after the current one ends. Check the clocks");
  }
  const renewAt = Math.max(validFrom + (expiresAt - validFrom) * RENEWAL_SHARE_OF_LIFETIME, now + MIN_RENEWAL_DELAY_MS);
  const record = { host, lastOrder, issued: { certificate, directory, expiresAt, renewAt } };
  const previous = servedCertificate(state, host);
  rememberCertificate(state, record);
  keepIfNeeded(state, host, previous);
  store(state, record);
  reviewStandbys(state, routingKeys.certificate(host));
  if (lastOrder !== undefined) refundFailure(state, lastOrder.principal, lastOrder.kind);
  if (routing.acmeHosts.has(host)) routing.log.record("certificates", host);
}

/** Without a response, it withdraws the challenge. Returns the revision that has the change. */
export function setChallenge(state: State, token: string, response: string | undefined): number {
  const { challenges, log } = state.of(RoutingState);
  if (response === undefined) challenges.delete(token);
  else if (/^[\w-]{1,128}$/.test(token) && /^[\w.-]{1,256}$/.test(response)) challenges.set(token, response);
  else throw new MesarchError("invalid", "the authority sent an invalid challenge");
  log.record("challenges", token, response !== undefined);
  return log.revision;
}

export function reviewCertificateUse(state: State, host: string): void {
  const { certificates, acmeHosts, unusedCertificates } = state.of(RoutingState);
  if (certificates.has(host) && !acmeHosts.has(host)) unusedCertificates.add(host);
  else unusedCertificates.delete(host);
}

/**
 * Call it between commands: within one, a certificate is unused while its route moves to another service.
 * The owner with the most unused records loses its oldest. The record of an order that may be in progress stays.
 */
export function pruneCertificates(state: State): void {
  const { certificates, unusedCertificates } = state.of(RoutingState);
  if (unusedCertificates.size <= MAX_UNUSED_CERTIFICATES) return;
  const isSettled = ({ attempt, lastOrder }: CertificateRecord): boolean =>
    attempt === undefined || attempt.error !== undefined || (lastOrder?.startedAt ?? 0) + ORDER_TIMEOUT_MS < state.now;
  const records = Array.from(unusedCertificates, (host) => certificates.get(host)!).filter(isSettled);
  const byOwner = [...Map.groupBy(records, ({ lastOrder }) => lastOrder?.principal).values()];
  for (let excess = records.length - MAX_UNUSED_CERTIFICATES; excess > 0; excess--) {
    const { host } = byOwner.reduce((most, each) => (each.length > most.length ? each : most)).shift()!;
    unusedCertificates.delete(host);
    certificates.delete(host);
    state.delete(routingKeys.certificate(host));
  }
}

export function rememberCertificate(state: State, record: CertificateRecord): void {
  state.of(RoutingState).certificates.set(record.host, record);
  reviewCertificateUse(state, record.host);
}

function retryTime({ now }: State, record: CertificateRecord | undefined, earlierFailures: number): number {
  const remainingMs = (record?.issued?.expiresAt ?? 0) - now;
  const limitMs = remainingMs > 0 ? Math.max(MIN_RETRY_LIMIT_MS, remainingMs * RETRY_SHARE_OF_REMAINDER) : Infinity;
  return now + backoffMs(earlierFailures, FIRST_RETRY_MS, Math.min(limitMs, MAX_RETRY_MS), RETRY_FACTOR);
}

function storeSettings(state: State, record: AcmeRecord): void {
  state.of(RoutingState).acme = record;
  state.put("", routingKeys.acme, record, { secret: true });
}

function store(state: State, record: CertificateRecord): void {
  rememberCertificate(state, record);
  state.put("", routingKeys.certificate(record.host), record, { secret: true });
}

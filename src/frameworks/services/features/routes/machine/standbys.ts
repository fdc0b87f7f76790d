/**
 * Keeps a working certificate in use while its replacement is expired, not valid yet, or not issued yet. The kept one is a standby of the
 * replacement's source, which is a secret or the ACME record of a host. It ends when the source becomes valid, or when it expires itself.
 */
import { hash } from "node:crypto";
import { memoized } from "../../../../../util/base/memoized.ts";
import { certificateId } from "../../../../routing/certificate-ids.ts";
import type { Certificate } from "../../../../routing/table.ts";
import type { State } from "../../../machine/state.ts";
import { coversHost, isValidAt, parseCertificate, type ParsedCertificate } from "./pem.ts";
import { routingKeys, type StandbyRecord } from "./routing-records.ts";
import { RoutingState } from "./routing-state.ts";
import { secretCertificate, secretKeyOf } from "./secret-certificates.ts";

/** A source has several if its hosts had different certificates before. */
const MAX_STANDBYS_PER_SOURCE = 100;
const MAX_REVIEW_DELAY_MS = 86_400_000;

const parse = memoized(({ chain, key }: Certificate) => parseCertificate(chain + key));

/** Returns the certificate that the ingresses get for the host. */
export function servedCertificate(state: State, host: string): Certificate | undefined {
  return standbyOf(state, host)?.certificate ?? configuredCertificate(state, host);
}

export function standbyOf(state: State, host: string): StandbyRecord | undefined {
  const { standbys, names } = state.of(RoutingState);
  if (standbys.size === 0) return undefined;
  return standbys.get(sourceOf(state, host) ?? "")?.find(({ principal, certificate }) => {
    const parsed = parse(certificate);
    return principal === names.get(host)!.principal && parsed.ok && coversHost(parsed.value, host);
  });
}

/**
 * Call it when the host's source has changed, and before that change is stored.
 *
 * @param previous what the host's owner served before.
 */
export function keepIfNeeded(state: State, host: string, previous: Certificate | undefined): void {
  const source = sourceOf(state, host);
  if (previous === undefined || source === undefined || isValid(state, configuredCertificate(state, host))) return;
  const others = state.of(RoutingState).standbys.get(source) ?? [];
  if (standbyOf(state, host) !== undefined || others.length >= MAX_STANDBYS_PER_SOURCE || !isValid(state, previous)) return;
  const { principal } = state.of(RoutingState).names.get(host)!;
  const record = { source, principal, certificate: previous, expiresAt: parsedOf(previous)!.leaf.validToDate.getTime() };
  rememberStandby(state, record);
  state.put(principal, keyOf(record), record, { secret: true });
  // It may also cover other hosts of the source.
  for (const each of hostsOf(state, source)) state.of(RoutingState).log.record("certificates", each);
}

export function rememberStandby(state: State, record: StandbyRecord): void {
  const { standbys } = state.of(RoutingState);
  standbys.set(record.source, [...(standbys.get(record.source) ?? []), record]);
  reviewStandbysSoon(state, record.source);
}

/** The review waits for the end of the command, because within one a route may move to another service. */
export function reviewStandbysSoon(state: State, source: string | undefined): void {
  if (source !== undefined && state.of(RoutingState).standbys.has(source)) state.deadlines.setEarlier(`standby:${source}`, state.now);
}

/** Call it after a change of the source has been stored. */
export function reviewStandbys(state: State, source: string): void {
  const { standbys, names, log } = state.of(RoutingState);
  const before = standbys.get(source);
  if (before === undefined) return;
  const hosts = hostsOf(state, source);
  const configured = hosts.length === 0 ? undefined : parsedOf(configuredCertificate(state, hosts[0]!));
  const isNeeded = hosts.length > 0 && (configured === undefined || !isValidAt(configured, state.now));
  const after = before.filter(({ principal, expiresAt }) => isNeeded && expiresAt > state.now && principal === names.get(hosts[0]!)!.principal);
  for (const record of before) if (!after.includes(record)) state.delete(keyOf(record));
  if (after.length < before.length) for (const host of hosts) log.record("certificates", host);
  if (after.length === 0) return void standbys.delete(source);
  standbys.set(source, after);
  const times = [configured?.leaf.validFromDate.getTime() ?? 0, ...after.map(({ expiresAt }) => expiresAt), state.now + MAX_REVIEW_DELAY_MS];
  state.deadlines.setEarlier(`standby:${source}`, Math.min(...times.filter((time) => time > state.now)));
}

/** Returns the key of the record from which the host's certificate comes. */
export function sourceOf(state: State, host: string): string | undefined {
  const { tls, principal = "" } = state.of(RoutingState).names.get(host) ?? {};
  if (tls === undefined) return undefined;
  return tls === "auto" ? routingKeys.certificate(host) : secretKeyOf(principal, tls.secret);
}

function hostsOf(state: State, source: string): string[] {
  const prefix = routingKeys.certificate("");
  if (!source.startsWith(prefix)) return [...state.of(RoutingState).hostsBySecret.get(source)];
  return [source.slice(prefix.length)].filter((host) => state.of(RoutingState).acmeHosts.has(host));
}

function configuredCertificate(state: State, host: string): Certificate | undefined {
  const { tls, principal = "" } = state.of(RoutingState).names.get(host) ?? {};
  if (tls === undefined) return undefined;
  if (tls === "auto") return state.of(RoutingState).certificates.get(host)?.issued?.certificate;
  const parsed = secretCertificate(state, principal, tls.secret, host);
  return parsed.ok ? parsed.value.certificate : undefined;
}

function isValid({ now }: State, certificate: Certificate | undefined): boolean {
  const parsed = parsedOf(certificate);
  return parsed !== undefined && isValidAt(parsed, now);
}

function parsedOf(certificate: Certificate | undefined): ParsedCertificate | undefined {
  const parsed = certificate && parse(certificate);
  return parsed?.ok === true ? parsed.value : undefined;
}

function keyOf({ source, principal, certificate }: StandbyRecord): string {
  return routingKeys.standby(hash("sha256", JSON.stringify([source, principal, certificateId(certificate)])));
}

/** Reads the routing table in pages. Call it only when the machine is reconciled, because backends are missing before that. */
import type { FeedEntry, FeedPage, FeedPosition } from "../../../../routing/feed.ts";
import type { Certificate } from "../../../../routing/table.ts";
import type { State } from "../../../machine/state.ts";
import type { Change } from "./change-log.ts";
import { routedService, survivorsOf } from "./pools.ts";
import { RoutingState } from "./routing-state.ts";
import { secretKeyOf } from "./secret-certificates.ts";
import { servedCertificate } from "./standbys.ts";
import { withHosts } from "./tracing.ts";

/** A page ends with the entry that reaches this cost, which takes a few milliseconds. A backend costs 1. */
const PAGE_COST = 2_000;
const ENTRY_COST = 5;
/** It may have to be parsed. */
const CERTIFICATE_COST = 100;

export function feedPage(state: State, received: FeedPosition | undefined, tracesRequests: boolean = false): FeedPage {
  const { log, traceKey } = state.of(RoutingState);
  const feed = state.settings.idPrefix;
  const from = received?.feed === feed && log.canContinue(received) ? received : { feed, revision: 0, snapshotRevision: log.revision };
  const entries: FeedEntry[] = [];
  const sentHosts = new Map<Certificate, string>();
  let cost = 0;
  let { revision } = log;
  for (const change of log.after(from.revision)) {
    const entry = change.kind === "certificates" ? certificateEntry(state, change, sentHosts) : entryOf(state, change);
    entries.push(entry);
    cost += costOf(entry);
    if (cost < PAGE_COST) continue;
    revision = change.revision;
    break;
  }
  const frameworkId = state.settings.term?.frameworkId;
  const page = { startsSnapshot: from !== received, entries, position: { ...from, revision }, frameworkId, isComplete: revision === log.revision };
  return tracesRequests ? { ...page, traceKey } : page;
}

function entryOf(state: State, { kind, key }: Change): FeedEntry {
  if (kind === "services") {
    const value = routedService(state, key);
    return { kind, key, value: value && withHosts(state, key, value) };
  }
  if (kind === "survivors") return { kind, key, value: survivorsOf(state, key) };
  if (kind === "acceptedLineages") return { kind, key, value: true };
  return { kind: "challenges", key, value: state.of(RoutingState).challenges.get(key) };
}

/** @param sentHosts for each certificate, a host with which the reader has received it. */
function certificateEntry(state: State, { key, revision }: Change, sentHosts: Map<Certificate, string>): FeedEntry {
  const value = servedCertificate(state, key);
  if (value === undefined) return { kind: "certificates", key, value };
  const sameAs = sentHosts.get(value) ?? earlierHost(state, key, value, revision);
  sentHosts.set(value, sameAs ?? key);
  return sameAs === undefined ? { kind: "certificates", key, value } : { kind: "certificates", key, sameAs };
}

/** The reader gets the changes in order, so it has the current certificate of every host whose latest change precedes this revision. */
function earlierHost(state: State, host: string, certificate: Certificate, revision: number): string | undefined {
  const { names, hostsBySecret, log } = state.of(RoutingState);
  const { tls, principal } = names.get(host)!;
  if (typeof tls !== "object") return undefined;
  const others = hostsBySecret.get(secretKeyOf(principal, tls.secret)).values();
  return others.find((other) => log.revisionOf("certificates", other) < revision && servedCertificate(state, other) === certificate);
}

function costOf({ kind, value }: FeedEntry): number {
  if (kind === "certificates") return value === undefined ? ENTRY_COST : CERTIFICATE_COST;
  if (kind === "survivors") return ENTRY_COST + (value?.length ?? 0);
  const pools = kind === "services" ? (value?.pools ?? []) : [];
  const listed = pools.flatMap(({ httpRoutes, allowByPort = {} }) => [
    ...httpRoutes.flatMap(({ allow, users, except }) => [allow, users?.digests, users?.hashes, except]),
    ...Object.values(allowByPort),
  ]);
  const featureCost = listed.reduce((sum, list) => sum + (list?.length ?? 0), 0);
  return pools.reduce((sum, { backends, httpRoutes }) => sum + backends.length + httpRoutes.length, ENTRY_COST + featureCost);
}

/** Reads the routing table in pages. Call it only when the machine is reconciled, because backends are missing before that. */
import type { FeedEntry, FeedPage, FeedPosition } from "../../../routing/feed.ts";
import type { Certificate } from "../../../routing/table.ts";
import type { State } from "../state.ts";
import type { Change } from "./change-log.ts";
import { routedService, survivorsOf } from "./pools.ts";
import { secretCertificate } from "./secret-certificates.ts";

/** A page ends with the entry that reaches this cost, which takes a few milliseconds. A backend costs 1. */
const PAGE_COST = 2_000;
const ENTRY_COST = 5;
/** It may have to be parsed. */
const CERTIFICATE_COST = 100;

export function feedPage(state: State, received: FeedPosition | undefined): FeedPage {
  const { log } = state.routing;
  const feed = state.settings.idPrefix;
  const from = received?.feed === feed && log.canContinue(received) ? received : { feed, revision: 0, snapshotRevision: log.revision };
  const entries: FeedEntry[] = [];
  let cost = 0;
  let { revision } = log;
  for (const change of log.after(from.revision)) {
    const entry = entryOf(state, change);
    entries.push(entry);
    cost += costOf(entry);
    if (cost < PAGE_COST) continue;
    revision = change.revision;
    break;
  }
  const frameworkId = state.settings.term?.frameworkId;
  return { startsSnapshot: from !== received, entries, position: { ...from, revision }, frameworkId, isComplete: revision === log.revision };
}

function entryOf(state: State, { kind, key }: Change): FeedEntry {
  if (kind === "services") return { kind, key, value: routedService(state, key) };
  if (kind === "certificates") return { kind, key, value: certificateOf(state, key) };
  if (kind === "survivors") return { kind, key, value: survivorsOf(state, key) };
  if (kind === "acceptedLineages") return { kind, key, value: true };
  return { kind, key, value: state.routing.challenges.get(key) };
}

function costOf({ kind, value }: FeedEntry): number {
  if (kind === "certificates") return CERTIFICATE_COST;
  if (kind === "survivors") return ENTRY_COST + (value?.length ?? 0);
  const pools = kind === "services" ? (value?.pools ?? []) : [];
  const listed = pools.flatMap(({ httpRoutes, allowByPort = {} }) => [
    ...httpRoutes.flatMap(({ allow, users, except }) => [allow, users?.digests, except]),
    ...Object.values(allowByPort),
  ]);
  const featureCost = listed.reduce((sum, list) => sum + (list?.length ?? 0), 0);
  return pools.reduce((sum, { backends, httpRoutes }) => sum + backends.length + httpRoutes.length, ENTRY_COST + featureCost);
}

function certificateOf(state: State, host: string): Certificate | undefined {
  const { tls, principal = "" } = state.routing.names.get(host) ?? {};
  if (tls === undefined) return undefined;
  if (tls === "auto") return state.routing.certificates.get(host)?.issued?.certificate;
  const parsed = secretCertificate(state, principal, tls.secret, host);
  return parsed.ok ? parsed.value.certificate : undefined;
}

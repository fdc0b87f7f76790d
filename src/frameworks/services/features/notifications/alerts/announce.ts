/** Turns the incidents that have begun or ended into notifications, at a bounded rate (27.3). It does no I/O and reads no clock. */
import { PROBLEM_KINDS, type ProblemKind } from "../../../../../core/model/problems/problem.ts";
import { nextTokenAt, takeTokens } from "../../../../../util/base/token-bucket.ts";
import type { Notification, NotificationItem } from "../channels/notification.ts";
import { type Incident, type Incidents, isInfrastructure } from "./incident.ts";
import { clip, impairmentKeyOf } from "./problem.ts";

export type Draft = Pick<Notification, "event" | "title" | "items">;

/** A token bucket for each class of incidents: the time at which it is full again, in milliseconds since 1970. */
export type Budgets = Readonly<Record<"infrastructure" | "workloads", number>>;

export interface Announcement {
  readonly incidents: Incidents;
  readonly budgets: Budgets;
  readonly drafts: readonly Draft[];
}

export const FULL_BUDGETS: Budgets = { infrastructure: 0, workloads: 0 };

const BURST = 10;
const REFILL_MS = 60_000;
const MAX_ITEMS = 20;
const MAX_SUBJECT_BYTES = 256;
/** Each is followed by the subject. */
const NAMES: Readonly<Partial<Record<ProblemKind, string>>> = {
  host: "the outage of host",
  master: "the outage of master",
  etcd: "the etcd problem",
  disk: "the lack of space on",
  cluster: "the masters' warning of the kind",
  restore: "the loss of definitions of",
  service: "the outage of service",
  unrecovered: "the failure to recover",
  route: "the problem with the routes of",
  ingress: "the outage of the ingress on",
  rollout: "the failure of the rollout of",
  degraded: "the degradation of",
  job: "the failure of job",
  volume: "the lack of space in a volume of",
  backup: "the problem with the backups of",
  copy: "the problem with the copy of",
  image: "the problem with the image for the copy of",
  diverged: "the retention of replaced data of",
  capacity: "the lack of spare room for",
  certificate: "the problem with the certificate of",
  telemetry: "the failure to export the telemetry of",
};

/** While a class has no token, its incidents stay as they are. They share the next notification, also those that have ended by then. */
export function announce(before: Incidents, given: Budgets, now: number): Announcement {
  const [incidents, budgets, drafts] = [new Map(before), { ...given }, [] as Draft[]];
  for (const name of ["infrastructure", "workloads"] as const) {
    // The clock of an earlier term may have been ahead.
    budgets[name] = Math.min(budgets[name], now + (BURST + 2) * REFILL_MS);
    if (nextTokenAt(budgets[name], BURST, REFILL_MS) > now) continue;
    const own = [...before.values()].filter((each) => each.cause === undefined && isInfrastructure(each) === (name === "infrastructure"));
    const ended = own.filter((each) => !isEvent(each) && each.end !== undefined);
    const begun = own.filter((each) => !isEvent(each) && each.end === undefined && !each.isAnnounced);
    const events = own.filter((each) => isEvent(each) && !each.isAnnounced);
    const count = drafts.length;
    if (ended.length > 0) drafts.push(recoveryDraft(ended, consequencesOf(ended, before)));
    if (begun.length > 0) drafts.push(problemDraft(begun, consequencesOf(begun, before)));
    if (events.length > 0) drafts.push(eventDraft(events));
    for (const incident of [...begun, ...events]) incidents.set(incident.key, { ...incident, isAnnounced: true, announcedAt: now });
    for (const { key } of [...own.filter(({ end }) => end !== undefined), ...consequencesOf(ended, before)]) incidents.delete(key);
    if (drafts.length > count) budgets[name] = takeTokens(budgets[name], (drafts.length - count) * REFILL_MS, now);
  }
  return { incidents, budgets, drafts };
}

/** Lists the open incidents, for a channel that is new or has missed notifications. Undefined if there is nothing to report. */
export function catchUpDraft(incidents: Incidents, missed: number): Draft | undefined {
  const open = [...incidents.values()].filter((each) => each.cause === undefined && each.isAnnounced && !isEvent(each));
  const draft = open.length === 0 ? undefined : problemDraft(open, consequencesOf(open, incidents));
  if (missed === 0) return draft;
  const title = `Up to ${missed} notifications could not be delivered`;
  if (draft !== undefined) return { ...draft, title: `${title}. ${draft.title}` };
  // An incident that waits for the rate limit follows in a notification of its own.
  const isAnyWaiting = incidents.values().some((each) => !isEvent(each) && each.end === undefined);
  if (isAnyWaiting) return { event: "problem", title, items: [] };
  return { event: "recovery", title: `${title}. No problem is open`, items: [] };
}

function consequencesOf(causes: readonly Incident[], incidents: Incidents): Incident[] {
  const keys = new Set(causes.map(({ key }) => key));
  return [...incidents.values()].filter(({ cause }) => cause !== undefined && keys.has(cause));
}

function problemDraft(incidents: readonly Incident[], consequences: readonly Incident[]): Draft {
  const { title } = byImportance(incidents)[0]!;
  const all = [...incidents, ...consequences.filter(({ end }) => end === undefined)];
  return { event: "problem", title: withOthers(title, incidents), items: itemsOf(all, ({ message }) => message) };
}

/** A recovery of data has no end to announce, and is no open problem. */
function isEvent({ kind }: Incident): boolean {
  return kind === "recovery";
}

function eventDraft(incidents: readonly Incident[]): Draft {
  return { ...problemDraft(incidents, []), event: "recovery" };
}

/** It quotes neither the title nor the message of a problem, because these are no longer true. */
function recoveryDraft(incidents: readonly Incident[], consequences: readonly Incident[]): Draft {
  const describe = (incident: Incident): string => {
    const { end, isAnnounced, cause } = incident;
    const early = isAnnounced || cause !== undefined ? "" : " before it could be reported";
    return end === "removed" ? `removed${early}, which ends ${nameOf(incident)}` : `resolved${early}: ${nameOf(incident)} has ended`;
  };
  const title = withOthers(recoveryTitle(byImportance(incidents)[0]!), incidents);
  return { event: "recovery", title, items: itemsOf([...incidents, ...consequences], describe) };
}

function recoveryTitle(incident: Incident): string {
  const { kind, subject, share, end } = incident;
  if (isImpairment(incident) && end !== "removed") return `Resolved: ${nameOf(incident)}`;
  if ((kind !== "host" && kind !== "master") || share === "summary") return `Resolved: ${nameOf(incident)}`;
  return `${kind === "host" ? "Host" : "Master"} ${clip(subject, MAX_SUBJECT_BYTES)} ${end === "removed" ? "was removed" : "is back"}`;
}

function isImpairment({ key, subject }: Incident): boolean {
  return key === impairmentKeyOf(subject);
}

function nameOf(incident: Incident): string {
  const { kind, subject, share } = incident;
  if (isImpairment(incident)) return `the inability to start tasks on ${clip(subject, MAX_SUBJECT_BYTES)}`;
  return `${(share === "summary" ? undefined : NAMES[kind]) ?? "the problem with"} ${clip(subject, MAX_SUBJECT_BYTES)}`;
}

function withOthers(title: string, { length }: readonly Incident[]): string {
  return length === 1 ? title : `${title} (and ${length - 1} more)`;
}

function itemsOf(incidents: readonly Incident[], describe: (incident: Incident) => string): NotificationItem[] {
  const sorted = byImportance(incidents);
  const listed = sorted.length <= MAX_ITEMS ? sorted : sorted.slice(0, MAX_ITEMS - 1);
  const items = listed.map((each) => ({
    ...(each.code && { code: each.code }),
    kind: each.kind,
    subject: clip(each.subject, MAX_SUBJECT_BYTES),
    message: describe(each),
  }));
  const others = sorted.slice(listed.length);
  if (others.length === 0) return items;
  const message = clip(others.map(({ subject }) => subject).join(", "), 1_000);
  return [...items, { kind: others[0]!.kind, subject: `${others.length} more`, message }];
}

/** Hosts and masters come first. Then the shares take turns, so that one owner cannot fill the list. */
function byImportance(incidents: readonly Incident[]): Incident[] {
  const byKind = incidents.toSorted((a, b) => PROBLEM_KINDS.indexOf(a.kind) - PROBLEM_KINDS.indexOf(b.kind));
  const shares = Map.groupBy(byKind, ({ share }) => share).values();
  const turns = new Map(shares.flatMap((list) => list.map((each, turn) => [each, isInfrastructure(each) ? -1 : turn] as const)));
  return byKind.sort((a, b) => turns.get(a)! - turns.get(b)!);
}

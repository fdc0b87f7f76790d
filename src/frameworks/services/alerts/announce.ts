/** Turns the incidents that have begun or ended into notifications, at a bounded rate (27.3). It does no I/O and reads no clock. */
import type { Notification, NotificationItem } from "../notifications/notification.ts";
import { type Incident, type Incidents, isInfrastructure } from "./incident.ts";
import { clip } from "./problem.ts";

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
const KIND_ORDER: readonly NotificationItem["kind"][] = ["host", "master", "service", "rollout", "job", "backup", "copy", "certificate"];

/** While a class has no token, its incidents stay as they are. They share the next notification, also those that have ended by then. */
export function announce(before: Incidents, given: Budgets, now: number): Announcement {
  const [incidents, budgets, drafts] = [new Map(before), { ...given }, [] as Draft[]];
  for (const name of ["infrastructure", "workloads"] as const) {
    // The clock of an earlier term may have been ahead.
    budgets[name] = Math.min(budgets[name], now + (BURST + 1) * REFILL_MS);
    if (budgets[name] - now > (BURST - 1) * REFILL_MS) continue;
    const own = [...before.values()].filter((each) => each.cause === undefined && isInfrastructure(each) === (name === "infrastructure"));
    const ended = own.filter(({ end }) => end !== undefined);
    const begun = own.filter(({ end, isAnnounced }) => end === undefined && !isAnnounced);
    const count = drafts.length;
    if (ended.length > 0) drafts.push(recoveryDraft(ended, consequencesOf(ended, before)));
    if (begun.length > 0) drafts.push(problemDraft(begun, consequencesOf(begun, before)));
    for (const { key } of [...ended, ...consequencesOf(ended, before)]) incidents.delete(key);
    for (const incident of begun) incidents.set(incident.key, { ...incident, isAnnounced: true, announcedAt: now });
    if (drafts.length > count) budgets[name] = Math.max(budgets[name], now) + (drafts.length - count) * REFILL_MS;
  }
  return { incidents, budgets, drafts };
}

/** Lists the open incidents, for a channel that is new or has missed notifications. Undefined if there is nothing to report. */
export function catchUpDraft(incidents: Incidents, missed: number): Draft | undefined {
  const open = [...incidents.values()].filter(({ cause, isAnnounced }) => cause === undefined && isAnnounced);
  const draft = open.length === 0 ? undefined : problemDraft(open, consequencesOf(open, incidents));
  if (missed === 0) return draft;
  const title = `Up to ${missed} notifications could not be delivered`;
  return draft === undefined
    ? { event: "recovery", title: `${title}. No problem is open`, items: [] }
    : { ...draft, title: `${title}. ${draft.title}` };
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

function recoveryDraft(incidents: readonly Incident[], consequences: readonly Incident[]): Draft {
  const describe = ({ end, isAnnounced, cause, message }: Incident): string => {
    const outcome = end === "removed" ? "removed" : "resolved";
    // The later sentences are advice, which must not be followed any more.
    const [problem] = message.split(". ", 1);
    return `${isAnnounced || cause !== undefined ? outcome : `${outcome} before it could be reported`}. The problem was: ${problem}`;
  };
  const title = withOthers(recoveryTitle(byImportance(incidents)[0]!), incidents);
  return { event: "recovery", title, items: itemsOf([...incidents, ...consequences], describe) };
}

function recoveryTitle(incident: Incident): string {
  const { kind, subject, title, share, end } = incident;
  if (!isInfrastructure(incident) || share === "summary") return `Resolved: ${title}`;
  return `${kind === "host" ? "Host" : "Master"} ${clip(subject, MAX_SUBJECT_BYTES)} ${end === "removed" ? "was removed" : "is back"}`;
}

function withOthers(title: string, { length }: readonly Incident[]): string {
  return length === 1 ? title : `${title} (and ${length - 1} more)`;
}

function itemsOf(incidents: readonly Incident[], describe: (incident: Incident) => string): NotificationItem[] {
  const sorted = byImportance(incidents);
  const listed = sorted.length <= MAX_ITEMS ? sorted : sorted.slice(0, MAX_ITEMS - 1);
  const items = listed.map((each) => ({ kind: each.kind, subject: clip(each.subject, MAX_SUBJECT_BYTES), message: describe(each) }));
  const others = sorted.slice(listed.length);
  if (others.length === 0) return items;
  const message = clip(others.map(({ subject }) => subject).join(", "), 1_000);
  return [...items, { kind: others[0]!.kind, subject: `${others.length} more`, message }];
}

/** Hosts and masters come first. Then the shares take turns, so that one owner cannot fill the list. */
function byImportance(incidents: readonly Incident[]): Incident[] {
  const byKind = incidents.toSorted((a, b) => KIND_ORDER.indexOf(a.kind) - KIND_ORDER.indexOf(b.kind));
  const shares = Map.groupBy(byKind, ({ share }) => share).values();
  const turns = new Map(shares.flatMap((list) => list.map((each, turn) => [each, isInfrastructure(each) ? -1 : turn] as const)));
  return byKind.sort((a, b) => turns.get(a)! - turns.get(b)!);
}

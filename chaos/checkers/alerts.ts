/** I76: each channel gets a lasting problem once, in order, and then its recovery (27.1, 27.4, 27.5). */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Periods } from "./hosts/periods.ts";
import { checkRule, HostTimeline } from "./hosts/timeline.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Delivery = EventOf<"alertReceived">;

/** The grace period of 15 s, the masters' verdict, and a few checks. */
const HOST_DEADLINE_MS = 26_000;
/** From the end of all faults. After a restore, an instance can stay unconfirmed for 75 s before the grace period begins. */
export const SERVICE_DEADLINE_MS = 120_000;
/** The rate limit can delay a notification only after this many. */
const BURST = 10;
const FULL_STORE_FAULTS: ReadonlySet<string> = new Set(["storeFull", "storeNearlyFull", "frameworkStoreFull"]);

/** Tested: deliveries, and periods in which a host was down. */
export function alerts(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I76");
  const log = new AlertLog(evidence);
  for (const deliveries of Map.groupBy(evidence.of("alertReceived"), ({ value }) => value.channel).values()) {
    tally.tested(deliveries.length);
    checkOrder(tally, log, deliveries);
    checkRepeats(tally, log, deliveries);
    checkIncidents(tally, log, deliveries);
  }
  for (const delivery of evidence.of("alertReceived")) {
    if (!delivery.value.isStored && !log.wasFullBefore(delivery.t)) tally.violated(`${describe(delivery)} was sent before it was stored`, delivery);
    if (delivery.value.isRefused === true && !hasSubstitute(evidence, delivery))
      tally.violated(`${describe(delivery)} was given up without a substitute`, delivery);
  }
  checkServices(tally, evidence, log);
  for (const settled of evidence.of("alertsSettled")) {
    checkHosts(tally, evidence, log);
    for (const channel of settled.value.channels) checkEnd(tally, evidence, log, settled, channel);
  }
  return [tally.verdict()];
}

/** The notifications of all channels, and the two events after which the framework may forget some: a restore, and a full store. */
class AlertLog {
  /** The first delivery of each notification, in the order of their creation. */
  readonly notifications: readonly Delivery[];
  readonly #evidence: Evidence;
  readonly #unstored: ReadonlySet<string>;

  constructor(evidence: Evidence) {
    const all = evidence.of("alertReceived");
    this.notifications = byCreation(firstDeliveries(all));
    this.#evidence = evidence;
    this.#unstored = new Set(all.flatMap(({ value }) => (value.isStored ? [] : [value.id])));
  }

  wasFullBefore(time: number): boolean {
    return this.#evidence.of("fault").some(({ t, value }) => t <= time && FULL_STORE_FAULTS.has(value.name));
  }

  isRestoredBetween(from: number, to: number): boolean {
    return this.#evidence.of("restored").some(({ t }) => from <= t && t <= to);
  }

  /** Whether the framework may no longer know of this notification at that time. */
  mayBeForgotten({ value }: Delivery, time: number): boolean {
    return this.#unstored.has(value.id) || this.isRestoredBetween(value.createdAt, time);
  }

  /** The time from which the rate limit may hold notifications back. */
  get limitedFrom(): number {
    return this.notifications[BURST - 1]?.value.createdAt ?? Infinity;
  }
}

function hasSubstitute(evidence: Evidence, { seq, value: { channel, id } }: Delivery): boolean {
  return evidence.of("alertSubstituted").some((each) => each.seq < seq && each.value.channel === channel && each.value.id === id);
}

function checkOrder(tally: Tally, log: AlertLog, deliveries: readonly Delivery[]): void {
  const firsts = firstDeliveries(deliveries);
  for (const [index, delivery] of firsts.entries()) {
    const previous = firsts[index - 1];
    if (previous === undefined || previous.value.createdAt <= delivery.value.createdAt) continue;
    if (log.mayBeForgotten(delivery, previous.value.createdAt)) continue;
    tally.violated(`${describe(delivery)} reached ${delivery.value.channel} after a later notification`, delivery, previous);
  }
}

/**
 * A term stores each delivery before the next, so it repeats at most one notification that the channel has answered. A frozen term's last
 * delivery can arrive after its successor's. The repetition is then the successor's.
 */
function checkRepeats(tally: Tally, log: AlertLog, deliveries: readonly Delivery[]): void {
  const byTerm = deliveries.toSorted((a, b) => a.value.term.localeCompare(b.value.term, "en", { numeric: true }));
  const isRepeat = (delivery: Delivery): boolean =>
    byTerm.slice(0, byTerm.indexOf(delivery)).some(({ value }) => value.id === delivery.value.id && value.isUnanswered !== true);
  const repeats = deliveries.filter((each) => isRepeat(each) && !log.wasFullBefore(each.t) && !log.mayBeForgotten(each, each.t));
  for (const [term, ofTerm] of Map.groupBy(repeats, ({ value }) => value.term)) {
    const { length } = firstDeliveries(ofTerm);
    if (length > 1) tally.violated(`term ${term} repeated ${length} notifications to ${ofTerm[0]!.value.channel}`, ...ofTerm);
  }
}

/** The problems and recoveries of a subject alternate. */
function checkIncidents(tally: Tally, log: AlertLog, deliveries: readonly Delivery[]): void {
  const latest = new Map<string, Delivery>();
  for (const delivery of byCreation(firstDeliveries(deliveries))) {
    const { channel, event, createdAt } = delivery.value;
    for (const subject of incidentsOf(delivery)) {
      const previous = latest.get(subject);
      latest.set(subject, delivery);
      if ((previous?.value.event ?? "recovery") !== event) continue;
      // The loss of a host that only took no new tasks is another problem (27.2).
      if (isImpaired(previous, subject) && !isImpaired(delivery, subject)) continue;
      if (previous === undefined ? log.isRestoredBetween(0, createdAt) : log.mayBeForgotten(previous, createdAt)) continue;
      if (event === "problem") tally.violated(`${channel} got ${subject} as a second incident`, delivery, previous);
      // A problem that waits for the rate limit may end first.
      else if (createdAt < log.limitedFrom) tally.violated(`${channel} got a recovery of ${subject}, which was not open`, delivery, previous);
    }
  }
}

function isImpaired(delivery: Delivery | undefined, subject: string): boolean {
  return delivery?.value.impaired?.includes(subject) === true;
}

function checkServices(tally: Tally, evidence: Evidence, log: AlertLog): void {
  const healedAt = evidence.of("phase").find(({ value }) => value.name === "healed")?.t ?? Infinity;
  for (const [service, changes] of Map.groupBy(evidence.of("serviceOutage"), ({ value }) => value.service)) {
    const subject = `service/${service}`;
    const own = log.notifications.filter(({ value }) => value.subjects.includes(subject));
    for (const [from, to] of Periods.where(changes, ({ value }) => value.on).all) {
      const deadline = Math.max(from, healedAt) + SERVICE_DEADLINE_MS;
      const isReported = own.some(({ t, value }) => value.event === "problem" && t <= deadline);
      if (Math.min(to, evidence.end) > deadline && !isReported) tally.violated(`the outage of ${service} was not reported`, ...changes);
    }
    // The framework cannot know of an exit that the masters have not reported, so the updates count, and not the processes.
    const updates = evidence.of("update").filter(({ value }) => value.framework === "services" && value.task.startsWith(`${service.slice(1)}.`));
    for (const recovery of own.filter((each) => each.value.event === "recovery" && incidentsOf(each).includes(subject))) {
      const known = updates.filter(({ t }) => t < recovery.value.createdAt + 1);
      const states = new Map(known.map(({ value }) => [value.task, value.state]));
      if (![...states.values()].includes("TASK_RUNNING")) tally.violated(`${service} was resolved while no instance ran`, recovery);
    }
  }
}

/** Only plans with host episodes have periods in which this deadline applies. */
function checkHosts(tally: Tally, evidence: Evidence, log: AlertLog): void {
  const timeline = new HostTimeline(evidence);
  for (const host of timeline.hosts) {
    const own = log.notifications.filter(({ value }) => value.subjects.includes(`host/${host}`));
    const changes = own.map((delivery) => ({
      t: delivery.value.createdAt,
      isOpen: delivery.value.event === "problem" && !isImpaired(delivery, `host/${host}`),
    }));
    const lost = timeline.due(timeline.down(host).without(timeline.canSend(host)), HOST_DEADLINE_MS);
    const rule = { during: lost.and(Periods.between(0, log.limitedFrom)), must: Periods.where(changes, ({ isOpen }) => isOpen) };
    checkRule(tally, rule, `${host} is down, but has no open problem`);
  }
}

function checkEnd(tally: Tally, evidence: Evidence, log: AlertLog, settled: EventOf<"alertsSettled">, channel: string): void {
  const received = new Set(evidence.of("alertReceived").flatMap(({ value }) => (value.channel === channel ? [value.id] : [])));
  const due = log.notifications.filter(({ t }) => t <= settled.t);
  for (const notification of due.filter((each) => !received.has(each.value.id) && !log.mayBeForgotten(each, settled.t))) {
    tally.violated(`${describe(notification)} never reached ${channel}`, notification, settled);
  }
  const latest = new Map(due.filter(({ value }) => received.has(value.id)).flatMap((each) => incidentsOf(each).map((name) => [name, each] as const)));
  for (const [subject, last] of latest) {
    if (last.value.event === "problem" && !log.mayBeForgotten(last, settled.t))
      tally.violated(`${channel} got no recovery of ${subject}`, last, settled);
  }
}

/**
 * The subjects that a notification opens or closes. A service in the notification of a host is only a consequence (27.2), and a
 * rollout is reported again for each version.
 */
function incidentsOf({ value: { subjects } }: Delivery): string[] {
  const infrastructure = subjects.filter((subject) => /^(host|master)\//.test(subject));
  return infrastructure.length > 0 ? infrastructure : subjects.filter((subject) => subject.startsWith("service/"));
}

function firstDeliveries(deliveries: readonly Delivery[]): Delivery[] {
  return [...Map.groupBy(deliveries, ({ value }) => value.id).values()].map(([first]) => first!);
}

function byCreation(deliveries: readonly Delivery[]): Delivery[] {
  return deliveries.toSorted((a, b) => a.value.createdAt - b.value.createdAt);
}

function describe({ value }: Delivery): string {
  return `the ${value.event} of ${value.subjects.join(", ")}`;
}

/**
 * Decides when a problem becomes an incident, and when an incident ends (27.1, 27.2). It does no I/O and reads no clock.
 *
 * For example, host b loses power, with a master and the database /db:
 *
 *       2 s   b is lost, and /db is down. Both wait: the host for its grace period, and /db for the verdict on its host.
 *      17 s   The host becomes an incident. /db and the master become incidents with that cause, so there is one notification.
 *     3 min   The backup of /db is overdue. It gets the same cause, and no notification.
 *     9 min   b is back. Its incident ends when /db, the master and the backup are in order too, or three minutes later.
 *
 * The waiting times are kept in memory only. A new term begins them again, which can delay a notification, but cannot cause one.
 */
import { type Incident, type Incidents, newIncident } from "./incident.ts";
import { type Findings, type HostState, impairmentKeyOf, keyOf, type Problem } from "./problem.ts";
import type { SharedProblem } from "./shares.ts";

const MINUTE_MS = 60_000;
/** The least grace period of a problem on such a host. The masters declare a disconnected agent unreachable after 75 s. */
const HOST_GRACE_MS: Readonly<Record<HostState, number>> = { lost: 2 * MINUTE_MS, suspect: 2 * MINUTE_MS, planned: 15 * MINUTE_MS };
const QUIET_MS = { host: 15_000, other: 30_000, max: 30 * MINUTE_MS };
/** A problem that returns within this time is flapping, and needs twice the quiet period to end. */
const FLAP_MS = 60 * MINUTE_MS;
/** How long the consequences of a lost host may take to recover when nothing holds them back any more. */
const RESTART_MS = 3 * MINUTE_MS;
/** An incident is dropped without a notification if its state is unknown for this long, as after cron was uninstalled. */
const FORGET_MS = 24 * 60 * MINUTE_MS;
/** These are reported early, together with a problem of the same topic that is due. */
const JOINING_KINDS: ReadonlySet<Problem["kind"]> = new Set(["host", "service", "rollout"]);

export class Tracker {
  /** By key: since when a problem has been present, absent or unknown. */
  readonly #present = new Map<string, Pick<Problem, "source" | "subject"> & { readonly since: number }>();
  readonly #absent = new Map<string, number>();
  readonly #unknown = new Map<string, number>();
  /** By key: since when a consequence has been failing although its lost host no longer explains that. */
  readonly #unexplained = new Map<string, number>();
  /** The incidents that have ended recently. */
  readonly #ended = new Map<string, { readonly at: number; readonly quietMs: number }>();

  /**
   * Returns the new incidents.
   *
   * @param problems those of `findings`, within their shares.
   * @param now monotonic milliseconds.
   */
  update(before: Incidents, problems: ReadonlyMap<string, SharedProblem>, findings: Findings, now: number): Incidents {
    const incidents = new Map(before);
    const isAbsent = (key: string, source: Problem["source"]): boolean => !problems.has(key) && findings.isAbsent({ key, source });
    this.#updateWaits(problems, findings, now);
    for (const [key, { at }] of this.#ended) if (now - at >= FLAP_MS) this.#ended.delete(key);
    keepTimes(this.#absent, before, ({ key, source }) => isAbsent(key, source), now);
    keepTimes(this.#unknown, before, ({ key, source }) => !problems.has(key) && !isAbsent(key, source), now);
    keepTimes(this.#unexplained, before, (incident) => isUnexplained(incident, problems), now);
    for (const [key, since] of this.#unexplained) if (now - since >= RESTART_MS) incidents.delete(key);

    this.#open(incidents, problems, findings, now);
    dropImpairmentsOfLostHosts(incidents);
    for (const incident of incidents.values()) {
      const { key, quietMs } = incident;
      if (now - (this.#unknown.get(key) ?? now) >= FORGET_MS) incidents.delete(key);
      else if (incident.end === undefined && this.#hasEnded(incident, incidents, now)) {
        incidents.set(key, { ...incident, end: findings.removed.has(key) ? "removed" : "recovered" });
        this.#ended.set(key, { at: now, quietMs });
        if (incident.kind === "host") this.#releaseConsequences(key, incidents);
      }
    }
    for (const { key, cause } of incidents.values()) if (cause !== undefined && !incidents.has(cause)) incidents.delete(key);
    return incidents;
  }

  #updateWaits(problems: ReadonlyMap<string, SharedProblem>, findings: Findings, now: number): void {
    for (const [key, { source, subject }] of this.#present) {
      // A wait continues while its whole source cannot be read.
      if (problems.has(key) || !findings.sources.has(source)) continue;
      // A host that is absent and impaired in turns never takes tasks.
      const isHostAbsent = problems.has(keyOf("host", subject)) || findings.unknown.has(keyOf("host", subject));
      if (key === impairmentKeyOf(subject) && isHostAbsent) continue;
      this.#present.delete(key);
    }
    for (const { key, source, subject } of problems.values()) {
      if (!this.#present.has(key)) this.#present.set(key, { source, subject, since: now });
    }
  }

  #open(incidents: Map<string, Incident>, problems: ReadonlyMap<string, SharedProblem>, findings: Findings, now: number): void {
    const isDue = ({ key, graceMs, hosts = [] }: Problem): boolean => {
      const states = hosts.flatMap((host) => findings.hosts.get(host) ?? []);
      return now - this.#present.get(key)!.since >= Math.max(graceMs, ...states.map((state) => HOST_GRACE_MS[state]));
    };
    // Hosts that fail together, and a service with its failed rollout, should share a notification.
    const topicOf = ({ kind, subject }: Problem): string => (kind === "host" ? kind : subject);
    const dueTopics = new Set(
      problems
        .values()
        .filter((problem) => JOINING_KINDS.has(problem.kind) && !incidents.has(problem.key) && isDue(problem))
        .map(topicOf),
    );
    for (const problem of problems.values()) {
      const { key, kind, share } = problem;
      const known = incidents.get(key);
      const host = causeOf(problem, incidents);
      const cause = host !== undefined && isUsuallyBrief(problem, incidents.get(host)!) && !isDue(problem) ? undefined : host;
      // A consequence that has ended, and returns for another reason, is a problem of its own.
      if (known?.cause !== undefined && known.end !== undefined && cause === undefined) incidents.delete(key);
      else if (known !== undefined && isSameOccurrence(known, problem)) {
        if (known.end !== undefined) incidents.set(key, { ...known, end: undefined });
      } else if (cause !== undefined || isDue(problem) || (JOINING_KINDS.has(kind) && dueTopics.has(topicOf(problem)))) {
        const isOwn = known !== undefined && known.cause === undefined;
        incidents.set(key, newIncident(problem, { share, cause: isOwn ? undefined : cause, quietMs: this.#quietMs(problem) }));
      }
    }
  }

  #quietMs({ key, kind }: Problem): number {
    const earlier = this.#ended.get(key);
    return earlier === undefined ? QUIET_MS[kind === "host" ? "host" : "other"] : Math.min(2 * earlier.quietMs, QUIET_MS.max);
  }

  #hasEnded({ key, kind, quietMs }: Incident, incidents: Incidents, now: number): boolean {
    const absentMs = now - (this.#absent.get(key) ?? Infinity);
    if (absentMs < quietMs) return false;
    // A job recovers only with its next run.
    const isAwaited = (each: Incident): boolean => each.cause === key && each.kind !== "job" && !this.#absent.has(each.key);
    return kind !== "host" || absentMs >= RESTART_MS || !incidents.values().some(isAwaited);
  }

  /** The consequences that remain get incidents of their own at the next check. The others end with their host. */
  #releaseConsequences(hostKey: string, incidents: Map<string, Incident>): void {
    for (const incident of incidents.values()) {
      if (incident.cause !== hostKey || incident.end !== undefined) continue;
      if (this.#absent.has(incident.key)) incidents.set(incident.key, { ...incident, end: "recovered" });
      else incidents.delete(incident.key);
    }
  }
}

/** A host has one incident at a time, so a recovery means that nothing is open for it. */
function dropImpairmentsOfLostHosts(incidents: Map<string, Incident>): void {
  for (const { key, subject } of incidents.values()) {
    if (key === keyOf("host", subject)) incidents.delete(impairmentKeyOf(subject));
  }
}

function causeOf({ hosts = [] }: Problem, incidents: Incidents): string | undefined {
  const open = hosts.flatMap((host) => incidents.get(keyOf("host", host)) ?? []).filter(({ end }) => end === undefined);
  return (open.find(({ isAnnounced }) => !isAnnounced) ?? open[0])?.key;
}

/** A disk is reported again when it becomes full, but not each time it crosses that threshold. */
function isSameOccurrence(known: Incident, { kind, occurrence }: Problem): boolean {
  return known.occurrence === occurrence || (kind === "disk" && occurrence === undefined);
}

/** Most services are degraded only until their instances are replaced, and the etcd member of a returning host may follow its master. */
function isUsuallyBrief({ kind }: Problem, host: Incident): boolean {
  return kind === "degraded" || (kind === "etcd" && host.isAnnounced);
}

/** For example, the database runs again on another host, but the service that uses it still crashes. */
function isUnexplained({ key, cause }: Incident, problems: ReadonlyMap<string, Problem>): boolean {
  const problem = problems.get(key);
  const host = cause === undefined ? undefined : problems.get(cause);
  return host !== undefined && problem?.failsByItself === true && problem.hosts?.includes(host.subject) !== true;
}

/** Afterwards, `times` has exactly the incidents that meet the condition, each with the time since which it has. */
function keepTimes(times: Map<string, number>, incidents: Incidents, condition: (incident: Incident) => boolean, now: number): void {
  const keys = new Set(incidents.values().flatMap((incident) => (condition(incident) ? [incident.key] : [])));
  for (const key of times.keys()) if (!keys.has(key)) times.delete(key);
  for (const key of keys) if (!times.has(key)) times.set(key, now);
}

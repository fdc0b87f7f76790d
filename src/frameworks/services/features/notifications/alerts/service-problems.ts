/** Adds the listed problems of one service to a check, with the hosts that would explain them, and marks what the view cannot decide. */
import { hostName } from "../../../../../core/model/problems/hosts.ts";
import type { Problem as Listed, ProblemKind } from "../../../../../core/model/problems/problem.ts";
import type { ServiceRecord } from "../../../machine/records.ts";
import { domainOf, serviceProblems } from "../../../problems.ts";
import type { ServiceView } from "../../../views.ts";
import type { Incidents } from "./incident.ts";
import { type Findings, keyOf, type Problem, promotionKeyOf, type Tracking } from "./problem.ts";

export interface ServiceFacts {
  readonly view: ServiceView;
  /** The states of some instances are not known yet, as after a takeover. */
  readonly isUnconfirmed: boolean;
  readonly promotion?: ServiceRecord["promotion"];
  /** This term has not examined the loss of every host yet. */
  readonly lacksForecast: boolean;
  /** Returns the hosts of its instances and volumes. */
  readonly ownHosts: () => readonly string[];
  /** Returns the same for those of its dependencies that have no ready instance. */
  readonly dependencyHosts: () => readonly string[];
  /** Returns the addresses of the ingresses that do not report. */
  readonly absentIngresses: () => readonly string[];
}

const STARTING_GRACE_MS = 120_000;
/** A takeover forgets crash loops, so one has ended only if the last failure is this old. */
const CRASH_LOOP_MS = 120_000;
/** A promotion is announced if a check finds it within this time, which covers a takeover. */
const PROMOTION_MS = 300_000;
/** These need the states of the instances. */
const INSTANCE_KINDS: readonly ProblemKind[] = ["service", "rollout", "degraded", "route", "backup", "copy", "image"];

/** The kinds whose subject is the id of a service. */
export const SERVICE_KINDS: readonly ProblemKind[] = [...INSTANCE_KINDS, "volume", "diverged", "recovery", "unrecovered", "capacity"];

/** @param now milliseconds since 1970. */
export function findServiceProblems(findings: Findings, facts: ServiceFacts, incidents: Incidents, now: number): void {
  const { view, isUnconfirmed, promotion } = facts;
  if (view.status === "removing") return;
  for (const problem of serviceProblems(view, now)) {
    if (!isUnconfirmed || !INSTANCE_KINDS.includes(problem.kind)) findings.addListed(problem, trackingOf(problem, facts, findings));
  }
  for (const key of undecidedKeys(facts, incidents.get(keyOf("service", view.id))?.isCrashLoop === true, now)) findings.unknown.add(key);
  if (promotion !== undefined && now - promotion.at < PROMOTION_MS) findings.problems.set(promotionKeyOf(view.id), promotionNotice(view, promotion));
}

/** It is not in the list of problems. With the kind `recovery`, earlier releases also announce it once, and announce no end. */
function promotionNotice({ id, owner }: ServiceView, { at, message }: NonNullable<ServiceRecord["promotion"]>): Problem {
  const [key, title] = [promotionKeyOf(id), `The canary of ${id} was promoted`];
  return { key, kind: "recovery", source: "volumes", subject: id, title, message, graceMs: 0, owner: owner.principal, occurrence: String(at) };
}

function trackingOf({ kind, index, state }: Listed, facts: ServiceFacts, findings: Findings): Tracking {
  const { view, ownHosts, absentIngresses } = facts;
  const owner = view.owner.principal;
  if (kind === "service") return { owner, ...trackingOfOutage(facts, state === "failing") };
  if (kind === "degraded") return { owner, hosts: ownHosts() };
  if (kind === "rollout") return { owner, hosts: view.rollout?.failure?.code === "deadline" && view.rollout.state === "failed" ? ownHosts() : [] };
  if (kind === "route") {
    const lacksIngress = view.routes?.some(({ problem }) => problem?.code === "no_ingress");
    return { owner, hosts: lacksIngress === true ? absentIngresses().flatMap((address) => findings.hostsAt(address)) : [] };
  }
  if (kind !== "copy" && kind !== "backup") return { owner };
  const { host, copies } = view.copies!.find((each) => each.index === index)!;
  return { owner, hosts: [host, ...(kind === "copy" ? copies.flatMap((copy) => copy.host ?? []) : [])].map(hostName) };
}

function trackingOfOutage({ view: { counts, unstable }, ownHosts, dependencyHosts }: ServiceFacts, isFailing: boolean): Tracking {
  const isStarting = !isFailing && counts.staged + counts.running > 0 && counts.unhealthy === 0;
  // A lost host does not explain why instances on other hosts fail, unless it had a dependency.
  const failsByItself = isFailing || counts.unhealthy > 0;
  return {
    hosts: [...(failsByItself ? [] : ownHosts()), ...dependencyHosts()],
    ...(isStarting && { graceMs: STARTING_GRACE_MS }),
    ...(failsByItself && { failsByItself }),
    ...(unstable.crashing.length > 0 && { isCrashLoop: true }),
  };
}

/** If these problems are not listed, that does not prove that they have ended. */
function* undecidedKeys({ view, isUnconfirmed, lacksForecast }: ServiceFacts, wasCrashLoop: boolean, now: number): Generator<string> {
  const { id, desired, counts, unstable, lastFailure, rollout, health, routes = [], copies = [], volumeUsage = [] } = view;
  if (isUnconfirmed) yield* INSTANCE_KINDS.map((kind) => keyOf(kind, id));
  if (lacksForecast) yield keyOf("capacity", id);
  if (isUnconfirmed) yield keyOf("unrecovered", id);
  const mayCrashAgain = wasCrashLoop && desired > 0 && (unstable.restarting.length > 0 || now - (lastFailure?.at ?? 0) < CRASH_LOOP_MS);
  if ((desired > 0 && counts.ready === 0) || mayCrashAgain) yield keyOf("service", id);
  if (rollout !== undefined) yield keyOf("rollout", id);
  // A worse state hides the lesser one.
  if (health.state !== "healthy" && health.state !== "suspended") yield keyOf("degraded", id);
  if (health.state === "down" || health.state === "failing") yield keyOf("route", id);
  // A route shows only one problem, which may hide that of its certificate.
  for (const { url, problem } of routes) if (problem !== undefined && url.startsWith("https://")) yield keyOf("certificate", domainOf(url));
  // A new term has no measurements yet.
  const measured = new Set(volumeUsage.map(({ index }) => index));
  for (const { index } of copies) if (!measured.has(index)) yield keyOf("volume", id, index);
  if (copies.some(({ copies: [best] }) => best?.image !== undefined && best.image.state !== "present")) yield keyOf("image", id);
}

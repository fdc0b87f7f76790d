/** I63: a route has a backend while a ready instance runs. I64: the services framework kills no instance that an ingress still uses. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Table = EventOf<"ingressTable">["value"];

/** The bounds that I64 states. */
const MAX_WAIT_MS = 30_000;
/** The framework measures its term with its own clock. */
const CLOCK_TOLERANCE_MS = 1_000;

export function routes(evidence: Evidence): readonly Verdict[] {
  return [backends(evidence), drains(evidence)];
}

/** Tested: routes with a ready instance, in each table. An instance stays ready until it is stopped, because these have no checks. */
function backends(evidence: Evidence): Verdict {
  const tally = new Tally("I63");
  const stopped = new Set<string>();
  let wasReady = new Map<string, ReadonlySet<string>>();
  let previous: Table | undefined;
  for (const event of evidence.of("ingressTable")) {
    const table = event.value;
    // Through a restore, the promise covers the instances that the ingress had. A route that a user removes is no longer promised.
    if (table.generation !== previous?.generation)
      wasReady = new Map(Object.entries(previous?.backends ?? {}).map(([route, tasks]) => [route, new Set(tasks)]));
    else for (const route of Object.keys(previous.ready)) if (table.ready[route] === undefined) wasReady.delete(route);
    if (table.isAccepted === true) for (const route of wasReady.keys()) if (table.ready[route] === undefined) wasReady.delete(route);
    for (const [route, tasks] of Object.entries(table.ready)) wasReady.set(route, new Set(tasks).union(wasReady.get(route) ?? new Set()));
    for (const task of table.stopping) stopped.add(task);
    for (const [route, tasks] of wasReady) {
      const serving = [...tasks].filter((task) => !stopped.has(task) && runsOnReachableHost(evidence, task, table));
      if (serving.length === 0) continue;
      tally.tested();
      if ((table.backends[route] ?? []).length === 0) tally.violated(`${route} has no backend, although ${serving.join(" and ")} could serve`, event);
    }
    previous = table;
  }
  return tally.verdict();
}

/** Its process runs and is not being killed, and the masters of this generation have reported it as running. */
function runsOnReachableHost(evidence: Evidence, task: string, { fetchedAt, generation }: Table): boolean {
  const life = evidence.witnesses.byTask.get(task)?.[0];
  if (life === undefined || (life.signals[0] ?? life.exit ?? { t: Infinity }).t <= fetchedAt) return false;
  if (evidence.of("serviceKill").some(({ t, value }) => value.task === task && t <= fetchedAt)) return false;
  const firstTerm = evidence.of("frameworkTerm").find(({ value }) => value.framework === "services" && value.generation === generation);
  const update = evidence.updates(task).findLast(({ t }) => t < fetchedAt);
  return update?.value.state === "TASK_RUNNING" && update.t >= (firstTerm?.t ?? 0);
}

/** An instance may decide on a kill before it learns that it was replaced. The masters no longer accept its calls (18.7). */
export function isFromEndedTerm(evidence: Evidence, at: number, termMs: number): boolean {
  const servingSince = at - termMs + CLOCK_TOLERANCE_MS;
  const takeovers = evidence
    .of("frameworkTerm")
    .filter(({ value }) => value.framework === "services")
    .slice(1);
  return takeovers.some(({ t }) => servingSince < t && t <= at);
}

/** Tested: kills of instances that the ingress has listed. */
function drains(evidence: Evidence): Verdict {
  const tally = new Tally("I64");
  for (const kill of evidence.of("serviceKill")) {
    const { task, isUnreachable, isServiceDown, waitedMs, termMs, polledMsAgo = termMs, pausedMs = 0 } = kill.value;
    // An earlier term may have given up a paused ingress.
    const isIngressAwaited = polledMsAgo < MAX_WAIT_MS && pausedMs < MAX_WAIT_MS - CLOCK_TOLERANCE_MS;
    if (isUnreachable || isServiceDown || waitedMs >= MAX_WAIT_MS || !isIngressAwaited) continue;
    if (isFromEndedTerm(evidence, kill.t, termMs)) continue;
    // A recovery kills an instance whose host is off, or whose lease has ended.
    if (evidence.of("writerEnd").some(({ t, value }) => value.task === task && t <= kill.t)) continue;
    const listing = evidence.of("ingressTable").findLast(({ t, value }) => t <= kill.t && Object.values(value.backends).flat().includes(task));
    if (listing === undefined) continue;
    tally.tested();
    const isDrained = evidence.of("ingressDrained").some(({ t, value }) => value.task === task && listing.t <= t && t <= kill.t);
    if (!isDrained) tally.violated(`${task} was killed while the ingress listed it or had requests to it`, kill, listing);
  }
  return tally.verdict();
}

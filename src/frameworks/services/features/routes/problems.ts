/** The problems of routing that belong to no single service. Only callers that may see all routes get them. */
import { command, type Condition, type Problem, problemOf } from "../../../../core/model/problems/problem.ts";
import { describeExportFailure, telemetryCondition } from "../../../../core/model/problems/telemetry.ts";
import { restoreCondition } from "../../../../core/model/problems/workloads.ts";
import type { IngressStatus } from "../../../routing/table.ts";
import { liveIngresses } from "./machine/ingresses.ts";
import { DEPARTED_MS } from "./machine/known-ingresses.ts";
import { describeLeftovers, restoreView } from "./machine/leftovers.ts";
import { RoutingState } from "./machine/routing-state.ts";
import type { State } from "../../machine/state.ts";
import { KnownLinks } from "../../machine/instances/cut-off.ts";
import { explainsAbsence } from "../../../../core/model/problems/links.ts";

const MAX_LISTED = 10;
const HOLDING = "is out of contact, and may still send to instances that have ended, so no other service gets their ports and addresses";

export function routingProblems(state: State): Problem[] {
  const left = describeLeftovers(restoreView(state));
  return [...ingressProblems(state), ...(left === undefined ? [] : [problemOf(restoreCondition(left))])];
}

export function ingressProblems(state: State): Problem[] {
  return [...outageConditions(state), ...exportConditions(state)].map(problemOf);
}

function exportConditions(state: State): Condition[] {
  const failing = liveIngresses(state).filter(({ telemetryFailure }) => telemetryFailure !== undefined);
  const [first] = failing.sort((a, b) => (a.host < b.host ? -1 : 1));
  if (first === undefined) return [];
  return [telemetryCondition("ingresses", describeExportFailure("ingress", first.host, first.telemetryFailure!, failing.length))];
}

function outageConditions(state: State): Condition[] {
  const holding = holdingHosts(state);
  if (state.of(RoutingState).claimsByService.size + holding.size === 0) return [];
  const live = liveIngresses(state);
  const stopped = absentIngresses(state).filter(({ hasLeft }) => hasLeft);
  // If none listens, the routes report that.
  const closed = live.some(listens) ? live.filter((each) => !live.some((other) => other.host === each.host && listens(other))) : [];
  const causes = new Map([
    ...stopped.map(({ host }) => [host, "has stopped, or cannot reach the services framework"] as const),
    ...closed.map(({ host }) => [host, "listens for neither HTTP nor HTTPS"] as const),
    ...holding.values().map((host) => [host, HOLDING] as const),
  ]);
  const absent = new Set([...stopped.map(({ host }) => host), ...holding]);
  return [...causes].slice(0, MAX_LISTED).map(([host, cause]) => ({
    code: "ingress_down",
    subject: host,
    title: `The ingress on ${host} is down`,
    cause: `the ingress on ${host} ${cause}`,
    remedy: `Its clients get no answer, or outdated routes. Read its log, and start it on ${host}. On a host that setup or join prepared, one command does that.${absent.has(host) ? " If you have removed it and its HAProxy has stopped, forget it instead." : ""}`,
    commands: [command("host start ingress"), ...(absent.has(host) ? [command("service forget-ingress", host)] : [])],
    runOn: host,
    ...(absent.has(host) && explainsAbsence(state.of(KnownLinks).failed, "ingress", host) && behindFailedLink(host)),
  }));
}

/** It stays listed, because its clients are affected. */
function behindFailedLink(host: string): Pick<Condition, "title" | "cause" | "remedy" | "commands"> {
  return {
    title: `The ingress on ${host} gets no updates`,
    cause: `the ingress on ${host} is out of contact behind a failed link, so it may send to instances that have ended`,
    remedy: "Repair that link. Until then, send clients to the other ingresses.",
    commands: [],
  };
}

/** The hosts of the absent ingresses for which ports and addresses are held (28.2). */
function holdingHosts(state: State): Set<string> {
  const holding = state
    .of(RoutingState)
    .known.byKey.entries()
    .filter(([, { isHolding }]) => isHolding === true);
  return new Set(holding.map(([key]) => key.split(" ")[0]!));
}

/** The known ingresses whose hosts have no live one. `hasLeft`: the framework no longer waits for it. */
export function absentIngresses(state: State): { readonly host: string; readonly hasLeft: boolean }[] {
  const live = new Set(liveIngresses(state).map(({ host }) => host));
  const recent = state
    .of(RoutingState)
    .known.byKey.entries()
    .filter(([, { leftAt = Infinity }]) => state.now < leftAt + DEPARTED_MS);
  const known = Array.from(recent, ([key, { leftAt }]) => ({ host: key.split(" ")[0]!, hasLeft: leftAt !== undefined }));
  return known.filter(({ host }) => !live.has(host));
}

function listens({ httpPort, httpsPort }: IngressStatus): boolean {
  return httpPort !== undefined || httpsPort !== undefined;
}

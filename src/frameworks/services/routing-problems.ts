/** The problems of routing that belong to no single service. Only callers that may see all routes get them. */
import { command, type Problem } from "../../core/model/problems/problem.ts";
import { restoreProblem } from "../../core/model/problems/workloads.ts";
import type { IngressStatus } from "../routing/table.ts";
import { liveIngresses } from "./machine/routing/ingresses.ts";
import { describeLeftovers, restoreView } from "./machine/routing/restores.ts";
import type { State } from "./machine/state.ts";

const MAX_LISTED = 10;

export function routingProblems(state: State): Problem[] {
  const left = describeLeftovers(restoreView(state));
  return [...ingressProblems(state), ...(left === undefined ? [] : [restoreProblem(left)])];
}

export function ingressProblems(state: State): Problem[] {
  if (state.routing.claimsByService.size === 0) return [];
  const live = liveIngresses(state);
  const stopped = absentIngresses(state).filter(({ hasLeft }) => hasLeft);
  // If none listens, the routes report that.
  const closed = live.some(listens) ? live.filter((each) => !live.some((other) => other.host === each.host && listens(other))) : [];
  const causes = new Map([
    ...stopped.map(
      ({ host }) => [host, "has stopped, or cannot reach the services framework. If you have removed it, this ends within an hour"] as const,
    ),
    ...closed.map(({ host }) => [host, "listens for neither HTTP nor HTTPS"] as const),
  ]);
  return [...causes].slice(0, MAX_LISTED).map(([host, cause]) => ({
    kind: "ingress",
    subject: host,
    severity: "warning",
    title: `The ingress on ${host} is down`,
    cause: `the ingress on ${host} ${cause}`,
    remedy: `Its clients get no answer, or outdated routes. Read its log, and start it on ${host}.`,
    commands: [command("host start ingress")],
  }));
}

/** The known ingresses whose hosts have no live one. `hasLeft`: the framework no longer waits for it. */
export function absentIngresses(state: State): { readonly host: string; readonly hasLeft: boolean }[] {
  const live = new Set(liveIngresses(state).map(({ host }) => host));
  const known = Array.from(state.routing.known.byKey, ([key, { leftAt }]) => ({ host: key.split(" ")[0]!, hasLeft: leftAt !== undefined }));
  return known.filter(({ host }) => !live.has(host));
}

function listens({ httpPort, httpsPort }: IngressStatus): boolean {
  return httpPort !== undefined || httpsPort !== undefined;
}

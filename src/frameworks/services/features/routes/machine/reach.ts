/** Decides whether each ingress reaches a service, from the masters' failed links and from the ingress's own connections (29.5). */
import { failsOn, losesLargeSegments } from "../../../../../core/model/network/links.ts";
import { describeFailures } from "../../../../../core/model/problems/links.ts";
import { portIndexOf, type Route } from "../../../definitions/routes.ts";
import { type FailedLinks, KnownLinks } from "../../../machine/instances/cut-off.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import { getsTraffic, isPrimary } from "../../../machine/instances/primary.ts";
import type { State } from "../../../machine/state.ts";
import type { RouteProblem } from "../../../views.ts";
import { backendId } from "./ingresses.ts";
import type { Ingress } from "./routing-state.ts";

type Link = FailedLinks["links"][number];

/**
 * An instance on a host that is cut off stays in the routing table, because the ingress of that host reaches no other. The other
 * ingresses avoid it when their connections fail. They would not notice lost large packets.
 */
export function isBackend(state: State, instance: Instance): boolean {
  if (getsTraffic(instance)) return true;
  if (instance.isCutOff !== true || !instance.isReady || isPrimary(instance) !== undefined) return false;
  return !linksOf(state, instance.record.launch!.hostAddress).some(losesLargePackets);
}

export function reachProblem(state: State, serviceId: string, route: Route, ingresses: readonly Ingress[]): RouteProblem | undefined {
  if (route.redirect !== undefined) return undefined;
  for (const { host, unreached = [] } of ingresses) {
    const links = linksOf(state, host);
    if (links.length + unreached.length === 0) continue;
    // The loss of an instance's host is a problem of its own.
    const backends = [...state.services.get(serviceId)!.instances.values()].filter((each) => each.isReady && isBackend(state, each));
    const obstacles = backends.map((instance) => obstaclesTo(instance, route, host, links));
    const [all, lossy] = [[...new Set(obstacles.flat())], [...new Set(obstacles.flat().filter(losesLargePackets))]];
    const problem = (reason: string): RouteProblem => ({ code: "unreachable", message: `the ingress on ${host} ${reason}` });
    if (all.length > 0 && obstacles.every((some) => some.length > 0)) return problem(`reaches no instance: ${describeFailures(all)}`);
    if (lossy.length > 0) return problem(`does not reach every instance: ${describeFailures(lossy)}`);
    const tested = backends.find(({ record }) => unreached.includes(backendId(record.taskId)));
    if (tested === undefined) continue;
    const [target, port] = [tested.record.launch!.host, hostPortOf(tested, route)];
    if (port === undefined) return problem(`reaches no instance: its connections get no answer, for example from ${target}`);
    const remedy = `Open TCP port ${port} and the other ports of tasks, by default 31000-32000, from ${host} to ${target} in every firewall.`;
    return { ...problem(`reaches no instance: its connections get no answer, for example from TCP port ${port} of ${target}`), remedy };
  }
  return undefined;
}

/** Returns those of an ingress's links that its requests to the instance would cross. */
function obstaclesTo(instance: Instance, route: Route, ingress: string, links: readonly Link[]): Link[] {
  const { host, hostAddress = host } = instance.record.launch!;
  const between = ingress === host || ingress === hostAddress ? [] : links.filter((link) => hasEnd(link, hostAddress));
  const usesTunnel = hostPortOf(instance, route) === undefined;
  if (usesTunnel) return between.filter((link) => failsOn(link, "tunnel"));
  // The ports of tasks are not tested. A link on which those of two daemons fail is taken to be cut.
  const isCut = between.some((link) => failsOn(link, "agent")) && between.some((link) => failsOn(link, "master"));
  return isCut ? between : between.filter(losesLargeSegments);
}

/** Undefined if the ingress connects to the container's own address. */
function hostPortOf({ app, record }: Instance, route: Route): number | undefined {
  return record.launch!.hostPorts[portIndexOf(app, route)] ?? undefined;
}

function linksOf(state: State, host: string | undefined): Link[] {
  return state.of(KnownLinks).failed?.links.filter((link) => hasEnd(link, host)) ?? [];
}

function hasEnd({ from, fromName, to, toName }: Link, host: string | undefined): boolean {
  return host === from || host === to || host === fromName || host === toName;
}

function losesLargePackets({ failures }: Link): boolean {
  return failures.some(({ symptom }) => symptom === "large");
}

/** Reports the routes and services that a restore of etcd has left over. */
import { MAX_KEPT_BACKENDS } from "../../../../routing/feed.ts";
import type { RestoreView } from "../../../views.ts";
import type { Orphan } from "../../../machine/instances/orphan-state.ts";
import { saveOrphan } from "../../../machine/instances/orphans.ts";
import { leftovers } from "../../../machine/tasks/restores.ts";
import { contactTime, type State } from "../../../machine/state.ts";
import { backendId, isAppliedEverywhere, liveIngresses } from "./ingresses.ts";

const MAX_SHOWN_SERVICES = 100;

export function restoreView(state: State): RestoreView {
  const counts = new Map<string, number>();
  for (const { serviceId } of leftovers(state)) counts.set(serviceId, (counts.get(serviceId) ?? 0) + 1);
  const ended = new Set(state.orphans.ended.values().map(({ serviceId }) => serviceId));
  return {
    ingresses: liveIngresses(state).flatMap(({ host, kept }) => (kept === undefined ? [] : [{ host, ...kept }])),
    serviceCount: counts.size,
    services: Array.from(counts.entries().take(MAX_SHOWN_SERVICES), ([id, instances]) => ({ id, instances })),
    ...(ended.size > 0 && { endedServices: { ids: [...ended.values().take(MAX_SHOWN_SERVICES)], count: ended.size } }),
  };
}

/** Returns undefined if nothing waits for a decision. */
export function describeLeftovers({ ingresses, services, serviceCount, endedServices }: RestoreView): string | undefined {
  const parts: string[] = [];
  const [ingress] = ingresses;
  if (ingress !== undefined) parts.push(`routes or certificates that the ingress on ${ingress.host} still serves, such as ${ingress.examples[0]}`);
  if (services[0] !== undefined)
    parts.push(
      `${serviceCount === 1 ? "a service or its changes" : `${serviceCount} services or their changes`}, with running instances, such as ${services[0].id}`,
    );
  if (endedServices !== undefined) parts.push(`the records of ended instances that may have left volumes, such as those of ${endedServices.ids[0]}`);
  return parts.length === 0 ? undefined : `etcd has lost ${parts.join(", and ")}`;
}

/** The result is stored, so that it outlasts a restart of the ingress. Returns false while an ingress has yet to report. */
export function noteKeptRoutes(state: State, orphans: readonly Orphan[]): boolean {
  const lists = liveIngresses(state).map(({ keptBackends = [] }) => keptBackends);
  const [kept, isCutOff] = [new Set(lists.flat()), lists.some(({ length }) => length >= MAX_KEPT_BACKENDS)];
  for (const orphan of orphans) {
    const { taskId, hasKeptRoute } = orphan.record;
    if (hasKeptRoute !== true && (isCutOff || kept.has(backendId(taskId)))) saveOrphan(state, orphan, { hasKeptRoute: true });
  }
  return isAppliedEverywhere(state, 0) || contactTime(state) >= state.settings.drainMs;
}

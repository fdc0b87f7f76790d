/** The parts of the feed for spans and the records of failed requests: the key of the ingresses' marks, and the hosts of instances. */
import type { RoutedService } from "../../../../routing/table.ts";
import { parseRecord } from "../../../machine/records.ts";
import type { State } from "../../../machine/state.ts";
import { lostHostsOf, Vacancies } from "../../traces/machine/vacancies.ts";
import { backendId } from "./ingresses.ts";
import { RoutingState } from "./routing-state.ts";

export const TRACING_PREFIX = "tracing/";

interface KeyRecord {
  readonly key: string;
}

/** The key outlasts a takeover, because the requests of that moment are the ones whose traces matter. */
export function adoptTraceKey(state: State, key: string): void {
  const routing = state.of(RoutingState);
  if (routing.traceKey !== undefined) return;
  routing.traceKey = key;
  if (!state.isStoreFull) state.put("", `${TRACING_PREFIX}key`, { key } satisfies KeyRecord, { secret: true });
}

export function loadTraceKey(state: State, value: Uint8Array): string {
  state.of(RoutingState).traceKey = parseRecord<KeyRecord>(value).key;
  return "";
}

export function publishLostHosts(state: State): void {
  const { changedServices } = state.of(Vacancies);
  const { claimsByService, log } = state.of(RoutingState);
  for (const id of changedServices) if (claimsByService.has(id)) log.record("services", id);
  changedServices.clear();
}

export function withHosts(state: State, id: string, routed: RoutedService): RoutedService {
  const records = state.services.get(id)!.instances.values();
  const tasks = new Map(
    records.map(({ record: { taskId, launch, runVersion: version } }) => [backendId(taskId), { taskId, host: launch?.host, version }]),
  );
  const pools = routed.pools.map((pool) => ({ ...pool, backends: pool.backends.map((backend) => ({ ...backend, ...tasks.get(backend.id) })) }));
  const lostHosts = lostHostsOf(state, id);
  return { ...routed, pools, ...(lostHosts.length > 0 && { lostHosts }) };
}

/**
 * Remembers why an index has no ready instance. A *vacancy* begins when an instance's host is lost, and ends when its index is ready again.
 * So it can outlast both the instance and the loss. The launches that fill it belong to the loss's trace, and ingresses name its host.
 *
 * A framework that exports spans stores each under `vacancy/<service id>@<index>@<agent id>`.
 */
import type { LostHost } from "../../../../routing/table.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import { parseRecord } from "../../../machine/records.ts";
import type { Service, State } from "../../../machine/state.ts";
import { Losses } from "./host-losses.ts";

interface Vacancy extends LostHost {
  readonly serviceId: string;
  readonly index: number;
  readonly agentId: string;
  readonly since: number;
  /** The launches that this term has added to the loss's trace. */
  launches?: number;
}

export const VACANCY_PREFIX = "vacancy/";
/** Further vacancies are kept only in memory. */
const MAX_STORED = 2_000;
/** A replacement may crash for ever, and its trace must end. */
export const MAX_TRACED_LAUNCHES = 5;
/** For one service. It bounds the size of its requests' spans. */
const MAX_NAMED_HOSTS = 16;

export class Vacancies {
  /** By service id, index and agent id. */
  readonly byService = new Map<string, Map<number, Map<string, Vacancy>>>();
  readonly storedKeys = new Set<string>();
  /** The services whose `lostHostsOf` may have changed. The feature of routes empties it. */
  readonly changedServices = new Set<string>();
}

/** Call it for an instance whose host is silent or unreachable. */
export function beginVacancy(state: State, { record: { serviceId, index, launch, stopReason } }: Instance): void {
  if (launch === undefined || stopReason !== undefined) return;
  const { agentId, host } = launch;
  const { byService, storedKeys } = state.of(Vacancies);
  const traceparent = state.of(Losses).byAgent.get(agentId)?.traceparent;
  const known = byService.get(serviceId)?.get(index)?.get(agentId);
  if (known !== undefined && known.traceparent === (traceparent ?? known.traceparent)) return;
  const vacancy = { serviceId, index, agentId, host, traceparent, since: state.now };
  add(state, vacancy);
  if (traceparent === undefined || state.isStoreFull || storedKeys.size >= MAX_STORED) return;
  storedKeys.add(keyOf(vacancy));
  state.put("", keyOf(vacancy), vacancy);
}

export function reviewVacancies(state: State, { record, instances }: Service): void {
  const { silentHosts } = state.instances;
  const silent = [...instances.values()].filter((each) => each.silence !== undefined && silentHosts.get(each.record.launch!.agentId) !== undefined);
  if (silent.length === 0 && !state.of(Vacancies).byService.has(record.id)) return;
  const unready = new Set(record.indexes);
  for (const instance of instances.values()) if (instance.isReady) unready.delete(instance.record.index);
  for (const instance of silent) if (unready.has(instance.record.index)) beginVacancy(state, instance);
  endVacancies(state, record.id, unready);
}

export function endVacancies(state: State, serviceId: string, except: ReadonlySet<number> = new Set()): void {
  const { byService, storedKeys, changedServices } = state.of(Vacancies);
  const byIndex = byService.get(serviceId);
  for (const [index, byAgent] of byIndex ?? []) {
    if (except.has(index)) continue;
    for (const key of byAgent.values().map(keyOf)) if (storedKeys.delete(key)) state.delete(key);
    byIndex!.delete(index);
    changedServices.add(serviceId);
  }
  if (byIndex?.size === 0) byService.delete(serviceId);
}

/** Counts a launch. Returns the span of the latest loss that it makes up for, if there is one. */
export function lossReplacedBy(state: State, { record: { serviceId, index } }: Instance): string | undefined {
  const [latest] = newestFirst(state.of(Vacancies).byService.get(serviceId)?.get(index)?.values() ?? []);
  if (latest === undefined) return undefined;
  latest.launches = (latest.launches ?? 0) + 1;
  return latest.launches > MAX_TRACED_LAUNCHES ? undefined : latest.traceparent;
}

export function lostHostsOf(state: State, serviceId: string): LostHost[] {
  const byIndex = state.of(Vacancies).byService.get(serviceId)?.values();
  const byHost = Map.groupBy(newestFirst(byIndex?.flatMap((byAgent) => byAgent.values()) ?? []), ({ host }) => host);
  return Array.from(byHost.entries().take(MAX_NAMED_HOSTS), ([host, [latest]]) => ({ host, traceparent: latest!.traceparent }));
}

export function loadVacancy(state: State, value: Uint8Array): string | undefined {
  const vacancy = parseRecord<Vacancy>(value);
  if (!state.services.has(vacancy.serviceId)) return undefined;
  add(state, vacancy);
  state.of(Vacancies).storedKeys.add(keyOf(vacancy));
  return "";
}

function add(state: State, vacancy: Vacancy): void {
  const { byService, changedServices } = state.of(Vacancies);
  const { serviceId, index, agentId } = vacancy;
  const byIndex = byService.get(serviceId) ?? new Map<number, Map<string, Vacancy>>();
  byService.set(serviceId, byIndex.set(index, (byIndex.get(index) ?? new Map<string, Vacancy>()).set(agentId, vacancy)));
  changedServices.add(serviceId);
}

function newestFirst(vacancies: Iterable<Vacancy>): Vacancy[] {
  return [...vacancies].sort((a, b) => b.since - a.since);
}

function keyOf({ serviceId, index, agentId }: Vacancy): string {
  return `${VACANCY_PREFIX}${serviceId.slice(1)}@${index}@${agentId}`;
}

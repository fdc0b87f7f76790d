/**
 * A service's events, restart counts and past instances. No decision depends on them, so they are stored with a delay, in one record for
 * each service. A crash of the framework can lose the last seconds.
 */
import type { CheckResult, Failure, HistoryEvent } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { type HistoryRecord, keys } from "../records.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { checkResultsOf } from "./check-results.ts";
import { addPastInstance, storePages, trimPastInstances } from "./past-instances.ts";

export const MAX_EVENTS = 50;
/** The events of a busy service are stored together after this time. */
export const REVIEW_DELAY_MS = 2_000;
const MAX_MESSAGE_LENGTH = 300;
const MAX_INDEXES = 10;
/** An event that recurs within this time is counted instead of listed again. */
const MERGE_WINDOW_MS = 900_000;
/** All services share this equally, so each keeps fewer events if there are thousands. */
const SHARED_BYTES = 4 * 1024 * 1024;
const MAX_BYTES = 16 * 1024;
const MIN_EVENTS = 2;

export function recordEvent(state: State, service: Service, given: Omit<HistoryEvent, "at">): void {
  const { events } = service.history;
  const message = given.message.length > MAX_MESSAGE_LENGTH ? `${given.message.slice(0, MAX_MESSAGE_LENGTH).toWellFormed()}…` : given.message;
  const event = { at: state.now, ...given, message };
  const position = events.findLastIndex((earlier) => repeats(event, earlier));
  const isRepeated = position > events.findLastIndex(isRollout);
  events.push(isRepeated ? merged(events.splice(position, 1)[0]!, event) : event);
  if (events.length > MAX_EVENTS) dropOldest(events);
  service.history.isChanged = true;
  state.reviews.setEarlier(service.record.id, state.now + (isRollout(event) ? 0 : REVIEW_DELAY_MS));
}

export function recordInstanceEvent(state: State, { service, record }: Instance, kind: HistoryEvent["kind"], message: string): void {
  recordEvent(state, service, { kind, message, indexes: [record.index], taskId: record.launch && record.taskId });
}

export function recordPastInstance(state: State, instance: Instance): void {
  if (!addPastInstance(state, instance)) return;
  instance.service.history.isChanged = true;
  state.reviews.setEarlier(instance.record.serviceId, state.now + REVIEW_DELAY_MS);
}

export function recordFailure(state: State, service: Service, failure: Failure): void {
  service.lastFailure = failure;
  state.put(service.record.owner.principal, keys.failure(service.record.id), failure, { secret: true });
}

export function recordRestart(state: State, instance: Instance, cause: string): void {
  const { history } = instance.service;
  const { index, runVersion } = instance.record;
  history.restarts += 1;
  const counts = history.restartsByVersion.getOrInsertComputed(runVersion, () => new Map());
  counts.set(index, (counts.get(index) ?? 0) + 1);
  recordInstanceEvent(state, instance, "restart", cause);
}

/** The failures of one version do not count for the instances of another, which may have run throughout. */
export function restartsOf({ history }: Service, runVersion: string, index: number): number {
  return history.restartsByVersion.get(runVersion)?.get(index) ?? 0;
}

/** Checks also fail while a program starts or stops. Before it is ready, only results that point to a mistake are recorded. */
export function recordFailedChecks(state: State, instance: Instance, before: readonly CheckResult[]): void {
  if (instance.record.stopReason !== undefined) return;
  for (const { kind, isPassing, result, remedy } of checkResultsOf(instance)) {
    if (isPassing || before.some((each) => each.kind === kind && each.result === result)) continue;
    if (instance.wasReady || remedy !== undefined) recordInstanceEvent(state, instance, "check", `the ${kind} check failed: ${result}`);
  }
}

export function storeHistory(state: State, service: Service): void {
  const { record, history } = service;
  const { id, owner, createdAt } = record;
  const { events, restarts, health, past } = history;
  if (!history.isChanged || state.isStoreFull) return;
  history.isChanged = false;
  pruneRestarts(service);
  const restartsByVersion = Array.from(history.restartsByVersion, ([runVersion, counts]) => [runVersion, [...counts]] as const);
  let excess = bytesOf(events) - Math.min(MAX_BYTES, SHARED_BYTES / state.services.size);
  while (excess > 0 && events.length > MIN_EVENTS) excess -= bytesOf(dropOldest(events));
  trimPastInstances(state, service);
  storePages(state, service);
  const stored: HistoryRecord = { owner: owner.principal, createdAt, events, restarts, restartsByVersion, health, past };
  state.put(owner.principal, keys.history(id), stored, { secret: true });
}

/** Keeps the counts of the wanted indexes, for the versions that still have instances or can get some. */
function pruneRestarts(service: Service): void {
  const { restartsByVersion } = service.history;
  const { indexes, proven } = service.record;
  const wanted = new Set(indexes);
  const inUse = new Set([currentVersion(service).runVersion, proven[0], ...service.instances.values().map(({ record }) => record.runVersion)]);
  for (const [runVersion, counts] of restartsByVersion) {
    for (const index of counts.keys()) if (!wanted.has(index)) counts.delete(index);
    if (counts.size === 0 || !inUse.has(runVersion)) restartsByVersion.delete(runVersion);
  }
}

function isRollout({ kind }: HistoryEvent): boolean {
  return kind === "rollout";
}

function repeats(event: HistoryEvent, earlier: HistoryEvent): boolean {
  const isAlike = event.kind === earlier.kind && event.state === earlier.state && event.message === earlier.message;
  return isAlike && event.at - earlier.at < MERGE_WINDOW_MS;
}

function merged(earlier: HistoryEvent, event: HistoryEvent): HistoryEvent {
  const indexes = event.indexes && [...new Set([...event.indexes, ...(earlier.indexes ?? [])])].slice(0, MAX_INDEXES).sort((a, b) => a - b);
  return { ...event, indexes, count: (earlier.count ?? 1) + 1, firstAt: earlier.firstAt ?? earlier.at };
}

/** Rollouts may keep half of the list, so that failures do not displace the change that caused them. */
function dropOldest(events: HistoryEvent[]): HistoryEvent {
  const keepsRollouts = 2 * events.filter(isRollout).length <= events.length;
  return events.splice(keepsRollouts ? events.findIndex((event) => !isRollout(event)) : 0, 1)[0]!;
}

function bytesOf(value: object): number {
  return Buffer.byteLength(JSON.stringify(value));
}

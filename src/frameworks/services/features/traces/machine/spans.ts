/**
 * Keeps spans in the store, under `span/<id>`, so that they outlive the process that began them. Releases up to 0.6.0 ignore these keys.
 *
 *     open --end--> ended --stored--> exported --the collector has it--> deleted
 *
 * After a takeover, open spans continue and ended ones are exported again, with the same ids and times.
 */
import type { FrameworkSpan } from "../../../../common/framework.ts";
import { Counter } from "../../../machine/indexes.ts";
import { parseRecord } from "../../../machine/records.ts";
import type { State } from "../../../machine/state.ts";

export interface SpanRecord extends FrameworkSpan {
  readonly owner: string;
  /** The id of its deployment, task or agent. */
  readonly subject: string;
  /** Set for the span of a task. */
  readonly serviceId?: string;
}

export interface Outcome {
  readonly name: "succeeded" | "superseded" | "failed" | "ready" | "finished" | "stopped" | "promoted" | "unknown";
  /** A code and never a message, which could quote a secret of the definition. */
  readonly error?: string;
}

export const SPAN_PREFIX = "span/";
/** Further spans are kept only in memory. Records do not count toward their owner's share, so tracing never causes a refusal. */
const MAX_STORED = 2_000;
export const MAX_STORED_PER_OWNER = 500;

export class Spans {
  /** By subject. */
  readonly open = new Map<string, SpanRecord>();
  /** The ids of the tasks with an open span, by service id. */
  readonly tasks = new Map<string, Set<string>>();
  readonly ended: SpanRecord[] = [];
  readonly exported: SpanRecord[] = [];
  readonly storedKeys = new Set<string>();
  readonly storedByOwner = new Counter<string>();
}

/** Returns the traceparent of a new span in the same trace. Its id combines a random part of the term's ids with their serial number. */
export function childOf(state: State, traceparent: string): string {
  const digits = state
    .newId()
    .replaceAll(/[^0-9a-f]/g, "")
    .padStart(20, "0");
  return traceparent
    .split("-")
    .with(2, digits.slice(-20, -12) + digits.slice(-8))
    .join("-");
}

export function beginSpan(state: State, span: SpanRecord): void {
  store(state, span);
  addOpen(state.of(Spans), span);
}

/** Does nothing unless the subject has an open span. */
export function endSpan(state: State, subject: string, { name, error }: Outcome): void {
  const { open, tasks } = state.of(Spans);
  const span = open.get(subject);
  if (span === undefined) return;
  open.delete(subject);
  const siblings = tasks.get(span.serviceId ?? "");
  if (siblings?.delete(subject) === true && siblings.size === 0) tasks.delete(span.serviceId!);
  recordSpan(state, { ...span, endTime: state.now, error, attributes: { ...span.attributes, "mesarch.deployment.outcome": name } });
}

/** For a span that has ended. */
export function recordSpan(state: State, span: SpanRecord): void {
  store(state, span);
  state.of(Spans).ended.push(span);
}

/** For a span that this process exports by itself. Only a successor exports the copy. */
export function keepCopy(state: State, span: SpanRecord): void {
  store(state, span);
  markExported(state, [span]);
}

export function markExported(state: State, spans: readonly SpanRecord[]): void {
  const { exported, storedKeys } = state.of(Spans);
  exported.push(...spans.filter((span) => storedKeys.has(keyOf(span))));
}

export function deleteExported(state: State, count: number): void {
  const { exported, storedKeys, storedByOwner } = state.of(Spans);
  for (const span of exported.splice(0, count)) {
    if (!storedKeys.delete(keyOf(span))) continue;
    storedByOwner.add(span.owner, -1);
    state.delete(keyOf(span));
  }
}

export function loadSpan(state: State, value: Uint8Array): string {
  const [spans, span] = [state.of(Spans), parseRecord<SpanRecord>(value)];
  countStored(spans, span);
  if (span.endTime === undefined) addOpen(spans, span);
  else spans.ended.push(span);
  return "";
}

function store(state: State, span: SpanRecord): void {
  const spans = state.of(Spans);
  if (!spans.storedKeys.has(keyOf(span))) {
    if (state.isStoreFull || spans.storedKeys.size >= MAX_STORED || (spans.storedByOwner.get(span.owner) ?? 0) >= MAX_STORED_PER_OWNER) return;
    countStored(spans, span);
  }
  state.put("", keyOf(span), span);
}

function countStored({ storedKeys, storedByOwner }: Spans, span: SpanRecord): void {
  storedKeys.add(keyOf(span));
  storedByOwner.add(span.owner, 1);
}

function addOpen({ open, tasks }: Spans, span: SpanRecord): void {
  open.set(span.subject, span);
  if (span.serviceId !== undefined) tasks.set(span.serviceId, (tasks.get(span.serviceId) ?? new Set<string>()).add(span.subject));
}

function keyOf({ identity }: SpanRecord): string {
  return SPAN_PREFIX + identity.split("-")[2]!;
}

/**
 * W3C trace context: `00-<trace id>-<span id>-<flags>`. A later version begins alike, may go on after another dash, and is
 * read as far as version 00 goes; ff is none.
 */
import { createHash } from "node:crypto";

const pattern = /^(?!ff)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(?:$|-)/;
const VERSION = "00-";
/** Of version 00. */
const LENGTH = 55;
const SAMPLED = 1;
const RANDOM = 2;

export interface TraceContext {
  /** 32 hexadecimal digits. */
  readonly traceId: string;
  /** 16 hexadecimal digits. */
  readonly spanId: string;
  readonly sampled: boolean;
  /** The flag of W3C Trace Context Level 2 that declares the trace id random. It must be passed on. */
  readonly isRandom?: true | undefined;
}

/** Undefined when `text` is not a traceparent. */
export function parseTraceparent(text: string | undefined): TraceContext | undefined {
  const match = text === undefined ? null : pattern.exec(text);
  if (match === null || (text!.startsWith(VERSION) && text!.length > LENGTH)) return undefined;
  const flags = parseInt(match[3]!, 16);
  return { traceId: match[1]!, spanId: match[2]!, sampled: (flags & SAMPLED) !== 0, ...((flags & RANDOM) !== 0 && { isRandom: true }) };
}

/** Whether spans of its trace are kept. Reads the flags alone: for one that was accepted or made here, or for none. */
export function isSampled(traceparent: string | undefined): boolean {
  return traceparent !== undefined && (parseInt(traceparent.slice(LENGTH - 2, LENGTH), 16) & 1) === 1;
}

export function traceFlagsOf({ sampled, isRandom }: TraceContext): number {
  return (sampled ? SAMPLED : 0) | (isRandom === true ? RANDOM : 0);
}

export function formatTraceparent(context: TraceContext): string {
  return `00-${context.traceId}-${context.spanId}-0${traceFlagsOf(context)}`;
}

/** The context that belongs to a name, whoever asks: so that several processes can write the same trace. */
export function traceparentOf(name: string): string {
  const digest = createHash("sha256").update(name).digest("hex");
  return formatTraceparent({ traceId: digest.slice(0, 32), spanId: digest.slice(32, 48), sampled: true });
}

/** Another span of the same trace, found from this one by its number, 1 to 255; and this one from that by the same number. */
export function relativeOf(traceparent: string, number: number): string {
  const context = parseTraceparent(traceparent);
  if (context === undefined) return traceparent;
  const last = parseInt(context.spanId.slice(-2), 16) ^ number;
  return formatTraceparent({ ...context, spanId: context.spanId.slice(0, -2) + last.toString(16).padStart(2, "0") });
}

/**
 * For the doors (13.11): what comes from outside is stored, sent on and given to the task, so only a well-formed one may
 * enter. One of a later version becomes one of version 00, which is all that is known of it.
 */
export function acceptTraceparent(text: string | undefined): string | undefined {
  const context = parseTraceparent(text);
  if (context === undefined) return undefined;
  return text!.startsWith(VERSION) ? text : formatTraceparent(context);
}

/** What is passed on of each at least, as W3C has it, and here at most. */
const MAX_TRACESTATE = 512;
const MAX_BAGGAGE = 8_192;
const HEADER_TEXT = /^[\t\x20-\x7e]*$/;

interface Baggage {
  tracestate: string;
  baggage: string;
}

/** The same for what goes with a traceparent: as it came, or not at all. A tracestate without one says nothing. */
export function acceptBaggage(given: Baggage | undefined, traceparent: string): Baggage | undefined {
  if (given === undefined) return undefined;
  const within = (text: string, most: number): string => (text.length <= most && HEADER_TEXT.test(text) ? text : "");
  const tracestate = traceparent === "" ? "" : within(given.tracestate, MAX_TRACESTATE);
  const baggage = within(given.baggage, MAX_BAGGAGE);
  return tracestate === "" && baggage === "" ? undefined : { tracestate, baggage };
}

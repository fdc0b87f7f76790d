/** Cron expressions. The library parses them, and `Calendar` finds the matching local times; the rules for daylight saving are here. */
import { CronPattern } from "croner";
import { MesarchError } from "../../../sdk/index.ts";
import { Calendar } from "./calendar.ts";
import { type Dialect, fieldsOf, readingOf } from "./dialects.ts";
import { DAY_MS, type TimeZone } from "./time-zone.ts";

/** A parsed expression takes 80 KiB, so jobs keep only its text. Parsing it again takes about 0.1 ms. */
const MAX_CACHED = 200;
/** Ends the search for an expression whose only times are skipped every year. A match takes up to four rounds. */
const MAX_ROUNDS = 40;
const parsed = new Map<string, Expression>();

interface Expression {
  readonly calendar: Calendar;
  readonly followsRealTime: boolean;
}

/**
 * Returns the first match after `after`. Throws "invalid" for a malformed expression.
 *
 * Unless the expression follows real time, a repeated local time counts once, and skipped local times
 * become one match at the instant of the jump.
 */
export function nextMatch(text: string, zone: TimeZone, after: number, dialect: Dialect): number | undefined {
  const { calendar, followsRealTime } = expressionOf(text, dialect);
  if (!followsRealTime) {
    const local = calendar.next(zone.latestLocalAt(after));
    return local === undefined ? undefined : zone.instantOf(local);
  }
  for (let from = after + 1, round = 0; round < MAX_ROUNDS; round += 1) {
    const offset = zone.offsetAt(from);
    const local = calendar.next(from + offset - 1);
    if (local === undefined) return undefined;
    const horizon = Math.min(local - offset, from + DAY_MS);
    if (zone.offsetAt(horizon) !== offset) from = zone.nextTransition(from);
    else if (horizon === local - offset) return horizon;
    else from = Math.max(horizon, local - offset - DAY_MS);
  }
  return undefined;
}

function expressionOf(text: string, dialect: Dialect): Expression {
  const key = `${dialect} ${text}`;
  const known = parsed.get(key);
  if (known !== undefined) return known;
  const expression = parse(text, dialect);
  if (parsed.size >= MAX_CACHED) parsed.delete(parsed.keys().next().value!);
  parsed.set(key, expression);
  return expression;
}

function parse(written: string, dialect: Dialect): Expression {
  const { text, needsBothDays, followsRealTime } = readingOf(written, dialect);
  const fields = fieldsOf(text);
  try {
    if (!text.startsWith("@") && fields.length !== 5 && fields.length !== 6) throw new Error("it must have 5 or 6 fields");
    const pattern = new CronPattern(text, undefined, { mode: "5-or-6-parts", sloppyRanges: true });
    return { calendar: new Calendar(pattern, needsBothDays), followsRealTime };
  } catch (error) {
    throw new MesarchError("invalid", `is not a cron expression: ${(error as Error).message.replace(/^CronPattern: |\.$/g, "")}`, {
      remedy: 'Write minute, hour, day of month, month and day of week, such as "0 3 * * *", or an interval such as "R/2030-01-01T03:00:00Z/P1D".',
    });
  }
}

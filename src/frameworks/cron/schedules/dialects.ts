/**
 * Where the dialects of cron expressions differ. New expressions with five fields follow vixie cron. Those with six fields, and those
 * that release 0.2.0 stored, follow the original rules of that release.
 */
import { TimeZone } from "./time-zone.ts";

/** Undefined selects the original rules. */
export type Dialect = "vixie" | undefined;

export interface Reading {
  /** The expression for the parser. */
  readonly text: string;
  /** Whether the day of the month and the day of the week must both match. Otherwise one is enough. */
  readonly needsBothDays: boolean;
  /** Whether it matches in both passes of a repeated hour, and not at all in a skipped one. */
  readonly followsRealTime: boolean;
}

export interface ScheduleProblem {
  readonly message: string;
  readonly remedy: string;
}

/** The number of values of each of the five fields. */
const FIELD_SIZES = [60, 24, 31, 12, 7] as const;

export function readingOf(text: string, dialect: Dialect): Reading {
  if (text.startsWith("@")) return { text, needsBothDays: true, followsRealTime: text.toLowerCase() === "@hourly" };
  const [minute = "", hour = "", day = "", , weekday = ""] = fieldsOf(text).slice(-5);
  // Vixie cron looks only at a field's first character, so `*/2` counts as a wildcard, and `0-23` does not.
  const wildcard = dialect === "vixie" ? /^[*?]/ : /^[*?](?:,|$)/;
  const needsBothDays = wildcard.test(day) || wildcard.test(weekday) || weekday.startsWith("+");
  if (dialect === undefined) return { text, needsBothDays, followsRealTime: ["*", "*/1", "0-23", "0/1"].includes(hour) };
  const followsRealTime = wildcard.test(minute) || wildcard.test(hour) || hour === "0/1";
  // The parser reads SUN at the end of a range as 7, which would make this range the whole week.
  return { text: text.replace(/\b0+-sun/gi, "0-0"), needsBothDays, followsRealTime };
}

/** Returns the dialect to store with a new expression. Most need none, and their records then equal those of 0.2.0. */
export function dialectOfNew(text: string): Dialect {
  return fieldsOf(text).length === 5 && differenceOf(text) !== undefined ? "vixie" : undefined;
}

/**
 * Rewrites the forms of vixie cron that the parser lacks: `$` for the last day, and a step beyond the field's range. The result is
 * stored, because 0.2.0 must be able to parse it when it takes over.
 */
export function toParsable(text: string): string {
  const fields = fieldsOf(text);
  if (fields.length !== 5) return text;
  const rewritten = fields.map((field, index) => {
    const size = FIELD_SIZES[index]!;
    if (index === 2 && field === "$") return "L";
    return field.replace(/(?<=\/)\d+/g, (step) => (Number(step) > size ? String(size) : step));
  });
  return rewritten.join(" ") === fields.join(" ") ? text : rewritten.join(" ");
}

/** Recognizes an expression that would parse, but is due at other times in the dialect that it was written for. */
export function foreignDialect(text: string): ScheduleProblem | undefined {
  const fields = fieldsOf(text);
  const dayIndexes = [fields.length - 3, fields.length - 1];
  if (fields.some((field, index) => field.includes("?") && (field !== "?" || !dayIndexes.includes(index)))) {
    return {
      message: '"?" can only stand for the whole day of the month or day of the week',
      remedy: "With six fields, the first is the second. For an expression of AWS EventBridge, remove the year, and write weekdays as names.",
    };
  }
  if (fields.length === 6 && fields[3] === "?" && /(?:^|[,+-])\d/.test(fields[5]!)) {
    return {
      message: "it has the form of Quartz, where weekday 1 is Sunday, but here 1 is Monday",
      remedy: "Write the weekday as a name, such as MON or FRI#3.",
    };
  }
  return undefined;
}

/** Returns a warning if a stored expression is not due at the times that a reader of crontabs would expect. */
export function dialectWarning(text: string, zoneName: string | undefined, dialect: Dialect): ScheduleProblem | undefined {
  const foreign = foreignDialect(text);
  if (foreign !== undefined) return { ...foreign, message: `it keeps its times, but a new job could not use it: ${foreign.message}` };
  const difference = dialect === undefined ? differenceOf(text) : undefined;
  if (difference === undefined) return undefined;
  if (fieldsOf(text).length === 6) {
    if (difference !== "days") return undefined;
    return {
      message: "with six fields, it is due when either of its day fields matches",
      remedy: 'To require both, put "+" before the day of the week. To confirm either, write a range in place of "*".',
    };
  }
  if (difference === "daylightSaving" && TimeZone.isFixed(zoneName ?? "")) return undefined;
  const detail = difference === "days" ? "on fewer days" : "at other times when daylight saving begins or ends";
  return {
    message: `it keeps the times that an earlier version gave it; in vixie cron and in a new job, it is due ${detail}`,
    remedy: "To get the new times, change the expression in any way, for example with a second space between two fields.",
  };
}

function differenceOf(text: string): "days" | "daylightSaving" | undefined {
  const original = readingOf(text, undefined);
  const vixie = readingOf(text, "vixie");
  if (original.needsBothDays !== vixie.needsBothDays || original.text !== vixie.text) return "days";
  return original.followsRealTime === vixie.followsRealTime ? undefined : "daylightSaving";
}

export function fieldsOf(text: string): string[] {
  return text.split(/\s+/);
}

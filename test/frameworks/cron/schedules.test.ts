/** Due times, with the skipped and the repeated hour of daylight saving. */
import test from "ava";
import * as fc from "fast-check";
import { lastDueTimes, scheduleOf } from "../../../src/frameworks/cron/schedules/schedule.ts";
import { runs } from "../../support/property-runs.ts";

const BERLIN = "Europe/Berlin";
/** In 2030, Berlin skips 02:00 to 03:00 at 01:00 UTC on March 31, and repeats it from 01:00 UTC on October 27. */
const cases: [title: string, text: string, zone: string | undefined, after: string, expected: string][] = [
  ["a skipped time runs when the clocks jump", "30 2 * * *", BERLIN, "03-30T00:00", "03-30T01:30 03-31T01:00 04-01T00:30"],
  ["several skipped times are one run", "0,30 2,3 * * *", BERLIN, "03-31T00:00", "03-31T01:00 03-31T01:30 04-01T00:00"],
  ["a repeated time runs the first time", "30 2 * * *", BERLIN, "10-26T00:00", "10-26T00:30 10-27T00:30 10-28T01:30"],
  ["a repeated time does not run the second time", "30 2,3 * * *", BERLIN, "10-27T01:10", "10-27T02:30 10-28T01:30"],
  ["an hourly job runs in both repeated hours", "30 * * * *", BERLIN, "10-26T23:45", "10-27T00:30 10-27T01:30 10-27T02:30"],
  ["an hourly job stays hourly in spring", "30 * * * *", BERLIN, "03-31T00:00", "03-31T00:30 03-31T01:30"],
  ["an hourly job finds a day behind a transition", "0 * 1 11 *", BERLIN, "02-01T00:00", "10-31T23:00 11-01T00:00"],
  ["a skipped midnight runs at the jump", "@daily", "America/Havana", "03-09T06:00", "03-10T05:00 03-11T04:00"],
  ["half an hour can be skipped", "15 2 * * *", "Australia/Lord_Howe", "10-05T00:00", "10-05T15:30 10-06T15:15"],
  ["either the day of the month or of the week matches", "0 0 1 * MON", undefined, "01-27T00:00", "01-28T00:00 02-01T00:00"],
  ["days follow the calendar", "R/2014-01-01T02:30:00/P1D", BERLIN, "03-30T00:00", "03-30T01:30 03-31T01:00 04-01T00:30"],
  ["hours are elapsed time", "R/2014-01-01T02:30:00/PT24H", BERLIN, "03-31T00:00", "03-31T01:30 04-01T01:30"],
  ["the 31st returns after a short month", "R/1970-01-31T00:00Z/P1M", undefined, "02-01T00:00", "02-28T00:00 03-31T00:00 04-30T00:00"],
  ["a count ends the schedule", "R2/2030-05-01T10:00:00.0+02:00/PT90M", undefined, "01-01T00:00", "05-01T08:00 05-01T09:30 none"],
  ["R0 never runs", "R0/2030-05-01T10:00:00Z/PT1H", undefined, "01-01T00:00", "none"],
  ["the time zone replaces the offset", "R/2014-10-10T18:32:00Z/P1Y", "PST", "01-01T00:00", "10-11T01:32"],
  ["a SystemV zone has daylight saving", "0 12 1 1,7 *", "SystemV/EST5EDT", "01-01T00:00", "01-01T17:00 07-01T16:00"],
  ["a SystemV zone can have a fixed offset", "0 12 1 1,7 *", "SystemV/PST8", "01-01T00:00", "01-01T20:00 07-01T20:00"],
  ["a start is read leniently", "R/2030-5-1 3:05/P1W", "GMT+2", "01-01T00:00", "05-01T01:05 05-08T01:05"],
];

for (const [title, text, zone, after, expected] of cases) {
  test(`${title}: ${text}`, (t) => {
    const schedule = scheduleOf(text, zone, 0);
    let time: number | undefined = Date.parse(`2030-${after}Z`);
    const found = expected.split(" ").map(() => ((time = schedule(time!)) === undefined ? "none" : new Date(time).toISOString().slice(5, 16)));
    t.is(found.join(" "), expected);
  });
}

test("the next due time does not depend on when it is asked for, and bisection finds the same times as iteration", async (t) => {
  const texts = fc.constantFrom(
    "*/20 * * * *",
    "*/20 1-3 * * *",
    "30 2 * * *",
    "R/2001-01-31T02:30:00/P1D",
    "R//PT47M",
    "R/2001-01-31T02:30:00/P1DT1H",
  );
  const days = fc.constantFrom(Date.UTC(2030, 2, 30), Date.UTC(2030, 9, 26));
  const property = fc.property(texts, days, fc.nat(2 * 86_400_000), fc.nat(12), (text, from, span, count) => {
    const schedule = scheduleOf(text, BERLIN, 12_345);
    const all: number[] = [];
    let next = schedule(from)!;
    for (; next <= from + span; next = schedule(next)!) all.push(next);
    t.is(schedule(from + span), next);
    t.deepEqual(lastDueTimes(schedule, from, from + span, count), count === 0 ? [] : all.slice(-count));
  });
  await fc.assert(property, runs(100));
});

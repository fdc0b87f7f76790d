/** New expressions follow vixie cron, and stored ones keep their times. */
import test from "ava";
import { Cron, CronPattern } from "croner";
import * as fc from "fast-check";
import { Calendar } from "../../../src/frameworks/cron/schedules/calendar.ts";
import { checkNewSchedule, scheduleOf } from "../../../src/frameworks/cron/schedules/schedule.ts";
import { runs } from "../../support/property-runs.ts";
import { SimulatedCluster, START } from "./driver.ts";

const BERLIN = "Europe/Berlin";
const short = (time) => new Date(time).toISOString().slice(5, 16);
const days = (cluster) => cluster.machine.upcoming("a", 3).map((time) => new Date(time).getUTCDate());

for (const [title, text, after, expected] of [
  ["a day of the month that begins with * must match too", "0 6 */2 * 1", "01-01T00:00", "01-07T05:00 01-21T05:00"],
  ["a day of the week that begins with * must match too", "0 6 1-7 * */7", "01-01T00:00", "01-06T05:00 02-03T05:00"],
  ["a range is no wildcard", "0 6 1-31/10 * 1", "01-01T00:00", "01-01T05:00 01-07T05:00"],
  ["SUN is 0", "0 6 * * 0-sun", "01-01T00:00", "01-06T05:00 01-13T05:00"],
  ["wildcard hours run in both repeated hours", "0 */2 * * *", "10-26T23:00", "10-27T00:00 10-27T01:00 10-27T03:00"],
  ["wildcard minutes run in both repeated hours", "*/30 2 * * *", "10-27T00:10", "10-27T00:30 10-27T01:00 10-27T01:30 10-28T01:00"],
  ["a wildcard's skipped time is not made up", "*/30 2 * * *", "03-30T12:00", "04-01T00:00"],
  ["a range of all hours runs once in a repeated hour", "0 0-23 * * *", "10-26T23:30", "10-27T00:00 10-27T02:00"],
]) {
  test(`${title}: ${text}`, (t) => {
    const schedule = scheduleOf(text, BERLIN, 0, checkNewSchedule(text, BERLIN, START));
    let time = Date.parse(`2030-${after}Z`);
    t.deepEqual(
      expected.split(" ").map(() => short((time = schedule(time)))),
      expected.split(" "),
    );
  });
}

test("expressions of other dialects, and those that are never due, are refused", (t) => {
  for (const schedule of [
    "15 4 * * ? *",
    "0 18 ? * 2-6 *",
    "0 0 1 ? *",
    "? * * * *",
    "0 0 6 ? * 2",
    "0 0 6 ? * 6#3",
    "H 3 * * *",
    "0 0 0 * * ? 2031",
    "0 0 30 2 */2",
    "* 2 * 3 0L",
  ]) {
    t.throws(() => new SimulatedCluster().apply({ name: "a", schedule, scheduleTimeZone: BERLIN }), { code: "invalid" }, schedule);
  }
});

test("seconds, L and # stay, and forms that only vixie cron parses are stored in an equivalent form", (t) => {
  const cluster = new SimulatedCluster();
  for (const [schedule, stored = schedule] of [["0 0 6 ? * MON"], ["0 0 6 * * 5#2"], ["0 0 $ * *", "0 0 L * *"], ["*/90 * * * *", "*/60 * * * *"]]) {
    cluster.apply({ name: "a", schedule });
    t.like(cluster.machine.view("a"), { spec: { schedule: stored }, warning: undefined });
  }
});

function withOldRecord(schedule: string): SimulatedCluster {
  const cluster = new SimulatedCluster();
  cluster.apply({ name: "a", schedule: "0 6 * * *" });
  cluster.store.set("job/a", cluster.store.get("job/a").replace("0 6 * * *", schedule));
  cluster.takeOver();
  return cluster;
}

for (const [schedule, expected] of [
  ["0 6 */2 * 1", [1, 3, 5]],
  ["0 0 6 ? * 2", [1, 8, 15]],
]) {
  test(`a stored job keeps its times and has a warning until its expression changes: ${schedule}`, (t) => {
    const cluster = withOldRecord(schedule);
    t.is(cluster.apply({ name: "a", schedule }), "unchanged");
    t.is(cluster.apply({ name: "a", schedule, command: "other" }), "updated");
    t.deepEqual(days(cluster), expected);
    t.regex(cluster.machine.view("a").warning, /it keeps/);
    cluster.apply({ name: "a", schedule: "0  6 */2 * 1" });
    cluster.takeOver();
    t.deepEqual([days(cluster), cluster.machine.view("a").warning], [[7, 21, 11], undefined]);
  });
}

test("a stored job gets a warning about daylight saving only in a named time zone", (t) => {
  const cluster = withOldRecord("0 */2 * * *");
  t.is(cluster.machine.view("a").warning, undefined);
  cluster.apply({ name: "a", schedule: "0 */2 * * *", scheduleTimeZone: BERLIN });
  t.regex(cluster.machine.view("a").warning, /daylight saving/);
});

test("the original rules give the same times as the library's own search", async (t) => {
  const field = (choices) => fc.array(fc.constantFrom(...choices.split(" ")), { minLength: 1, maxLength: 2 }).map((items) => items.join(","));
  const time = field("* 0 7 23 */5 3-20/4 2/9");
  const weekday = fc.tuple(fc.constantFrom("", "", "+"), field("* ? 0 7 */2 MON-FRI FRI-SUN 5L 1#1 3#5 6#L 1-3#2")).map((parts) => parts.join(""));
  const fields = fc.tuple(time, time, time, field("* ? 1 29 31 */2 10-20 L LW 1W 15W 30W 31W"), field("* ? 2 DEC */5 4-6"), weekday);
  const property = fc.property(fields, fc.integer({ min: 0, max: 80 * 365 * 86_400 }), (parts, seconds) => {
    const [text, after] = [parts.join(" "), START + seconds * 1_000];
    t.is(scheduleOf(text, undefined, 0)(after), new Cron(text, { utcOffset: 0, sloppyRanges: true }).nextRun(new Date(after))?.getTime(), text);
  });
  await fc.assert(property, runs(100));
});

test("the search for an expression that never matches examines each kind of month once", (t) => {
  const pattern = new CronPattern("0 0 1W * +0-6#5");
  let examined = 0;
  pattern.day = new Proxy(pattern.day, { get: (target, key) => ((examined += 1), target[key]) });
  t.is(new Calendar(pattern, true).next(START), undefined);
  t.true(examined <= 28 * 31);
});

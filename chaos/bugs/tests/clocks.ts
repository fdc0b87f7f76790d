/** Known mistakes that the tests of rule 11.3 must find. The last one needs restic. */
import type { TestBug } from "../known-bug.ts";

const SERVICES = "src/frameworks/services";
const IN_FRAMEWORKS = { testFile: "test/frameworks/clock-jumps.test.ts" };
const IN_AGENT = { testFile: "test/agent/copies/rounds.test.ts" };

export const clockBugs: readonly TestBug[] = [
  {
    ...IN_FRAMEWORKS,
    name: "a stored time of day is trusted despite its stamp",
    file: "src/frameworks/common/clock-stamps.ts",
    find: "? stored : time",
    replace: "? stored : stored",
    title: "across jumps of 3 days (",
  },
  {
    ...IN_FRAMEWORKS,
    name: "a stamp stays valid when an earlier release changes its time",
    file: "src/frameworks/common/clock-stamps.ts",
    find: " || stamp.of !== stored",
    replace: "",
    title: "old stamp",
  },
  {
    ...IN_FRAMEWORKS,
    name: "a retention without a stamp ends at its time of day",
    file: `${SERVICES}/machine/volumes/removals.ts`,
    find: "known ?? state.now + lengthMs",
    replace: "known ?? stored",
    title: "across jumps of 3 days, with",
  },
  {
    ...IN_FRAMEWORKS,
    name: "an event stays in the future",
    file: `${SERVICES}/machine/past-times.ts`,
    find: "Number(time) > state.now",
    replace: "false",
    title: "stay ready",
  },
  {
    ...IN_FRAMEWORKS,
    name: "a term keeps its wrong time",
    file: `${SERVICES}/assembly/clock-watch.ts`,
    find: "Math.abs(jumpMs)",
    replace: "jumpMs",
    title: "ends the term",
  },
  {
    ...IN_FRAMEWORKS,
    name: "a secret's history goes back with the clock",
    file: `${SERVICES}/machine/secrets/secret-history.ts`,
    find: "Math.max(state.now, state.lastSecretAt + 1)",
    replace: "state.now",
    title: "its secret",
  },
  {
    ...IN_FRAMEWORKS,
    name: "a stand-in's hours expire by the time of day",
    file: `${SERVICES}/machine/volumes/copies/surplus.ts`,
    find: "periodsOf(copy.snapshots, keep)",
    replace: "periodsOf([...thinned(copy.snapshots, keep, state.now)], keep)",
    title: "a stand-in",
  },
  {
    ...IN_FRAMEWORKS,
    name: "an interval waits for the date of its definition",
    file: "src/frameworks/cron/machine/due-times.ts",
    find: "checkedAt < scheduledAt",
    replace: "false",
    title: "an interval",
  },
  {
    ...IN_FRAMEWORKS,
    name: "cron retries at the stored time of day",
    file: "src/frameworks/cron/machine/load.ts",
    find: "readStamp(state.now.clockOffset, notBeforeStamp, notBefore) ?? ",
    replace: "",
    title: "the pause before a retry",
  },
  {
    ...IN_AGENT,
    name: "inherited snapshots expire by the time of day",
    file: "src/agent/copies/set-clock.ts",
    find: "this.#expiryOffset + this.#clock.now()",
    replace: "Infinity",
    title: "its inherited snapshots",
  },
  {
    ...IN_AGENT,
    name: "the ids of snapshots wait for a clock that was set back",
    file: "src/agent/copies/set-clock.ts",
    find: "this.#snapshotOffset + this.#clock.now()",
    replace: "0",
    title: "keeps getting hourly",
  },
  {
    testFile: "test/e2e/data/backup-script.test.ts",
    name: "backups are deleted although their dates are out of order",
    file: `${SERVICES}/features/backups/backup-script.ts`,
    find: "index(last, id) != 1",
    replace: "0",
    title: "future date",
  },
];

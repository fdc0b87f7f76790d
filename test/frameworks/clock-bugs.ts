/** Known mistakes that the tests of rule 11.3 must find: `node test/frameworks/clock-bugs.ts`. The last one needs restic. */
import { spawnSync } from "node:child_process";
import { type SourceBug, withPlanted } from "../../chaos/plant-bug.ts";

interface ClockBug extends SourceBug {
  /** A part of the title of the test that finds it. */
  readonly title: string;
  readonly testFile: string;
}

const SERVICES = "src/frameworks/services";
const PARTS = ["src", "chaos", "scripts", "test", "package.json"];
const IN_FRAMEWORKS = { breaks: ["11.3"], testFile: "test/frameworks/clock-jumps.test.ts" };
const IN_AGENT = { breaks: ["11.3"], testFile: "test/agent/copies/rounds.test.ts" };

export const PLANTED_BUGS: readonly ClockBug[] = [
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
    breaks: ["11.3"],
    testFile: "test/e2e/data/backup-script.test.ts",
    name: "backups are deleted although their dates are out of order",
    file: `${SERVICES}/features/backups/backup-script.ts`,
    find: "index(last, id) != 1",
    replace: "0",
    title: "future date",
  },
];

if (import.meta.main) {
  for (const bug of PLANTED_BUGS) {
    const args = ["node_modules/ava/entrypoints/cli.js", "--tap", "--match", `*${bug.title}*`, bug.testFile];
    const { stdout, stderr } = await withPlanted(bug, PARTS, async (cwd) => spawnSync(process.execPath, args, { cwd, encoding: "utf8" }));
    const found = /^not ok .*\(11\.3\).*/m.exec(stdout)?.[0];
    console.log(found === undefined ? `MISSED  ${bug.name}\n${stderr}` : `found   ${bug.name}: ${found}`);
    if (found === undefined) process.exitCode = 1;
  }
}

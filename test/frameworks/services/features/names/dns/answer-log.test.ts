import test, { type ExecutionContext } from "ava";
import { AnswerLog } from "../../../../../../src/frameworks/services/features/names/dns/answer-log.ts";
import { Discovery } from "../../../../../../src/frameworks/services/features/names/dns/discovery.ts";
import { eventually } from "../../../../../support/time/eventually.ts";
import { Catalog } from "./catalog.ts";
import { ManualClock } from "../../../../../support/time/manual-clock.ts";

/** Its own lookups fail, as when the active instance's host is lost. `copied` resolves when it has the current answers. */
function standbyOf(t: ExecutionContext, catalog: Catalog) {
  const standby = new Discovery(() => Promise.reject(new Error("unavailable")));
  let requests = 0;
  const copying = standby.copyAnswers(async (cursor) => {
    if (requests++ === 0) throw new Error("no instance is active");
    return JSON.parse(JSON.stringify(catalog.names.answers.after(cursor)));
  }, 1);
  t.teardown(() => copying[Symbol.dispose]());
  return { standby, copied: (before = requests) => eventually("a copy", () => requests > before + 2) };
}

test("a standby that has received no query knows the active instance's latest answers, also after a takeover", async (t) => {
  const catalog = new Catalog();
  const { standby, copied } = standbyOf(t, catalog);
  for (const isTakeover of [false, false, true]) {
    if (isTakeover) catalog.takeOver();
    const address = catalog.define("/shop/db");
    await catalog.query("db.shop.services.mesarch");
    await copied();
    t.like(await standby.lookUp("db.shop"), { instances: [{ address }] });
  }
  catalog.remove("/shop/db");
  await catalog.query("db.shop.services.mesarch");
  await copied();
  await t.throwsAsync(standby.lookUp("db.shop"), { message: "unavailable" });
});

test("pages are bounded, and leave out unchanged answers and unknown names", (t) => {
  const log = new AnswerLog();
  const large = () => ({ instances: Array.from({ length: 600 }, (_, index) => ({ index })) });
  const namesOf = ({ answers, hasMore }) => [answers.map(([name]) => name).join(), hasMore];
  for (const name of ["a", "b", "c"]) log.record(name, large());
  const first = log.after("");
  t.deepEqual(namesOf(first), ["a,b", true]);
  log.record("a", large());
  log.record("unknown", {});
  const second = log.after(first.cursor);
  t.deepEqual(namesOf(second), ["c", false]);
  t.deepEqual(namesOf(log.after(second.cursor)), ["", false]);
});

test("18.12 a standby's request waits until an answer changes, unless its cursor is behind", async (t) => {
  const log = new AnswerLog();
  const ended = [];
  for (const cursor of [log.after("").cursor, "of-another-term"]) {
    void log.untilChanged(cursor, new ManualClock(), new AbortController().signal).then(() => ended.push(cursor));
  }
  await new Promise(setImmediate);
  t.deepEqual(ended, ["of-another-term"]);
  log.record("a", { instances: [] });
  await new Promise(setImmediate);
  t.is(ended.length, 2);
});

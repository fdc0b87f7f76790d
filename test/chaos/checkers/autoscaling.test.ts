import test from "ava";
import { calm } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

const ACTOR = "framework/services";
const ranged = () => calm().observe("autoscaleRange", ACTOR, { service: "/web", min: 2, max: 10, delayMs: 20_000 });
const resize = (history, from, to, term = "0-1") => history.observe("autoscaleResize", ACTOR, { resize: to, term, from, to });
const stored = (history, from, to) => resize(history, from, to).observe("autoscaleResizeStored", ACTOR, { resize: to });
const takeOver = (history, count) => history.observe("autoscaleTerm", ACTOR, { term: "0-2", count });

/** One review every 5 s, each with a demand, or with `null` for a missing report. The history ends at the last one. */
function reviewed(...demands) {
  const history = ranged();
  for (const demand of demands) {
    history.after(5_000).observe("autoscaleReview", ACTOR, { term: "0-1", demand: demand ?? 0, missing: demand === null ? ["web.1"] : [] });
  }
  return history;
}

test("I77: the count stays in its range, and one step doubles it or adds four at most", (t) => {
  untested(t, calm(), "I77");
  accepted(t, resize(resize(ranged(), 2, 6), 6, 10), "I77");
  rejected(t, resize(ranged(), 6, 11), "I77", /scaled to 11, outside of 2 to 10/);
  rejected(t, resize(reviewed(0, 0, 0, 0, 0), 3, 1), "I77", /scaled to 1, outside/);
  rejected(t, resize(ranged(), 2, 7), "I77", /grew from 2 to 7 in one step/);
});

test("I77: a service shrinks only to a count that was at 90% of the target or less during the whole delay", (t) => {
  accepted(t, resize(reviewed(4.5, 2.7, 1, 1, 1), 5, 3), "I77");
  rejected(t, resize(reviewed(4.5, 2.8, 1, 1, 1), 5, 3), "I77", /shrank to 3 within the delay after a demand of 2.8/);
});

test("I77: a missing report and a takeover each begin the delay again", (t) => {
  accepted(t, resize(reviewed(null, 1, 1, 1, 1), 5, 2), "I77");
  rejected(t, resize(reviewed(1, null, 1, 1, 1), 5, 2), "I77", /shrank without reports of web.1/);
  rejected(t, resize(reviewed(1, 1, 1, 1), 5, 2), "I77", /before term 0-1 had measured it for the delay/);
  rejected(t, resize(reviewed(1, 1, 1, 1, 1), 5, 2, "0-2"), "I77", /before term 0-2 had measured it/);
});

test("I77: a takeover keeps the last stored count, or a later one whose confirmation was lost", (t) => {
  const unconfirmed = () => resize(stored(ranged(), 2, 4), 4, 6);
  for (const count of [4, 6]) accepted(t, takeOver(unconfirmed(), count), "I77");
  rejected(t, takeOver(unconfirmed(), 2), "I77", /2 instances after a takeover, instead of 4/);
});

test("I77: a restore brings back an earlier count, until the next one is stored", (t) => {
  const restored = () => stored(ranged(), 2, 4).restored(calm().revision);
  accepted(t, takeOver(restored(), 2), "I77");
  rejected(t, takeOver(restored(), 3), "I77", /3 instances after a takeover/);
  rejected(t, takeOver(stored(restored(), 2, 5), 2), "I77", /instead of 5/);
});

test("I77: in the end, the count meets the load and has no instance to spare, as far as the range allows", (t) => {
  const settled = (count, demand) => ranged().observe("autoscaleSettled", ACTOR, { count, demand });
  for (const count of [4, 5]) accepted(t, settled(count, 3.9), "I77");
  accepted(t, settled(2, 0.1), "I77");
  accepted(t, settled(10, 30), "I77");
  for (const count of [3, 6]) rejected(t, settled(count, 3.9), "I77", /instances for a demand of 3.9/);
});

import test from "ava";
import { calm, type Story, TOTAL } from "../history-builder.ts";
import { accepted, exempt, rejected } from "../verdicts.ts";

const hold = (story: Story, priority = "normal"): Story =>
  story.commit({ table: "agent", id: "s1", standing: "in", term: 1, total: TOTAL, hold: { framework: "f2", ids: ["c"], priority } });
const preempt = (story: Story, task: string, more = {}): Story =>
  story.running(task).row(task, { killed: true, preempted: true, priority: "batch", ...more });

test("I11 and I59: a kill mark needs no request if it preempts a batch task for a higher priority", (t) => {
  for (const invariant of ["I11", "I59"]) exempt(t, preempt(hold(calm()), "a"), invariant);
  rejected(t, preempt(hold(calm()), "a", { preempted: undefined }), "I11", /nobody had asked/);
  rejected(t, preempt(hold(calm()), "a", { priority: undefined }), "I59", /priority normal/);
  rejected(t, preempt(hold(calm()), "a", { volumes: ["v"] }), "I59", /persistent volume/);
  for (const story of [calm(), hold(calm(), "batch")]) rejected(t, preempt(story, "a"), "I59", /without a stored hold/);
});

test("I59: within a batch, a victim must be marked while its hold is stored", (t) => {
  const agent = { table: "agent", id: "s1", standing: "in", term: 1, total: TOTAL };
  const [held, released] = [[{ ...agent, hold: { framework: "f2", ids: ["c"], priority: "normal" } }], [agent]];
  const marked = [preempt(calm(), "a").rowOf("a")];
  const batch = (atoms, options = {}): Story => calm().running("a").batch(atoms, options);
  accepted(t, batch([held, marked, released]), "I59");
  rejected(t, batch([held, released, marked]), "I59", /without a stored hold/);
  rejected(t, batch([marked, held]), "I59", /without a stored hold/);
  accepted(t, batch([held, marked, released], { isOrderRecorded: false }), "I59");
  rejected(t, batch([marked], { isOrderRecorded: false }), "I59", /without a stored hold/);
});

test("I60: a claim preempts again only after its hold has expired", (t) => {
  const twice = (ms: number): Story => preempt(preempt(hold(calm()), "a").after(ms), "b");
  rejected(t, twice(5_000), "I60", /and then/);
  exempt(t, twice(25_000), "I60");
});

test("I61: a hold, or a claim above batch, does not stay open", (t) => {
  const later = (story: Story): Story => story.after(100_000).phase("final");
  const claim = (priority: string): Story => calm().observe("claim", "framework/f1", { framework: "f1", id: "c", priority, isOpen: true });
  rejected(t, later(hold(calm())), "I61", /lasted/);
  rejected(t, later(claim("normal")), "I61", /not met/);
  exempt(t, later(claim("batch")), "I61");
});

test("I61: a new leader offers a stored hold once its agent and its claimant have returned", (t) => {
  const claim = (story: Story, isOpen: boolean): Story =>
    story.observe("claim", "framework/f2", { framework: "f2", id: "c", priority: "normal", isOpen });
  const promoted = (): Story => hold(claim(calm(), true)).after(1_000).observe("leads", "master/m2", { master: "m2" });
  const withAgent = (story: Story): Story => story.obeys("s1");
  const withClaimant = (story: Story): Story => story.subscribes("f2");
  const ready = (): Story => withClaimant(withAgent(promoted()));
  const later = (story: Story): Story => story.after(19_000).phase("final");
  rejected(t, later(ready()), "I61", /restored hold/);
  for (const story of [claim(ready(), false), withAgent(promoted()), withClaimant(promoted())]) {
    exempt(t, later(story), "I61");
  }
});

import test from "ava";
import type { CronEntry } from "../../../chaos/history/framework-events.ts";
import { calm, type Story } from "../history-builder.ts";
import { accepted, rejected } from "../verdicts.ts";

type Attempt = Partial<CronEntry> & { readonly endedAt?: number };

/** Each attempt has a process and an entry. By default it fails, and ends before the next one starts. */
function job(attempts: readonly Attempt[], { retries = 0, mayOverlap = false } = {}): Story {
  const history = calm();
  const entries = attempts.map((attempt) => ({ dueAt: 1_000, attempt: 1, trigger: "schedule", outcome: "failed", ...attempt }));
  for (const [index, { dueAt, attempt, outcome, endedAt = history.now + 10 }] of entries.entries()) {
    const status = outcome === "succeeded" ? 0 : 1;
    history.observe("cronProcess", "witness/run", { task: `run-${index}`, job: "j", dueAt, attempt, status, endedAt }).after(100);
  }
  const dueTimes = [...new Set(entries.map(({ dueAt }) => dueAt))];
  return history.observe("cronHistory", "operator/cron", { job: "j", dueTimes, entries, policy: { retries, mayOverlap } });
}

test("I45: a run is retried only after a failure, and within the job's limit", (t) => {
  accepted(t, job([{}, { attempt: 2 }], { retries: 1 }), "I45");
  rejected(t, job([{}, { attempt: 2 }, { attempt: 3 }], { retries: 1 }), "I45", /attempt 3 .* exceeds the job's retries/);
  rejected(t, job([{ outcome: "succeeded" }, { attempt: 2 }], { retries: 1 }), "I45", /ran after run-0 had succeeded/);
});

test("I45: a failed attempt is retried, unless a restore may have lost the retry", (t) => {
  rejected(t, job([{}], { retries: 1 }), "I45", /attempt 1 .* was not retried/);
  rejected(t, job([{}, { attempt: 2 }], { retries: 2 }), "I45", /attempt 2 .* was not retried/);
  rejected(t, job([{}, { dueAt: 2_000 }, { dueAt: 2_000, attempt: 2 }], { retries: 1 }), "I45", /was not retried/);
  accepted(t, job([{ mayHaveRetried: true }], { retries: 1 }), "I45");
  accepted(t, job([{ outcome: "unknown" }, { attempt: 2, trigger: "recovered" }], { retries: 2 }), "I45");
});

test("I45: runs overlap only if the job allows it, or if the outcome of one of them is unknown", (t) => {
  const long = { endedAt: 1e9 };
  const next = { dueAt: 2_000 };
  accepted(t, job([{}, next]), "I45");
  rejected(t, job([long, next]), "I45", /started while run-0 was running/);
  accepted(t, job([long, next], { mayOverlap: true }), "I45");
  accepted(t, job([{ ...long, outcome: "unknown" }, next]), "I45");
  accepted(t, job([long, { ...next, outcome: "unknown" }]), "I45");
  rejected(t, job([long, next, { dueAt: 3_000, outcome: "unknown" }]), "I45", /started while run-0 was running/);
});

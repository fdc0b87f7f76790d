import test from "ava";
import { Evidence } from "../../../chaos/checkers/evidence.ts";
import { undoneAt } from "../../../chaos/checkers/lost-writes.ts";
import { calm, type Story } from "../history-builder.ts";
import { rejected, untested } from "../verdicts.ts";

/** Adds a commit, and a restore that undoes it. */
function loseCommit(history: Story): { committedAt: number; restoredAt: number } {
  const { revision } = history;
  const committedAt = history.after(100).commit().now;
  return { committedAt, restoredAt: history.after(100).restored(revision).now };
}

test("a restore may undo only writes that overlap the time since its first lost commit", (t) => {
  const history = calm();
  const { committedAt, restoredAt } = loseCommit(history);
  const evidence = new Evidence(history.events);
  t.is(undoneAt(evidence, 0, committedAt - 1), Infinity);
  t.is(undoneAt(evidence, 0, committedAt), restoredAt);
  t.is(undoneAt(evidence, restoredAt, restoredAt + 50), restoredAt);
  t.is(undoneAt(evidence, restoredAt + 1, restoredAt + 50), Infinity);
});

test("each of two restores undoes only the writes since its own backup", (t) => {
  const history = calm();
  const first = loseCommit(history);
  const keptAt = history.commit().now;
  const second = loseCommit(history);
  const evidence = new Evidence(history.events);
  t.is(undoneAt(evidence, first.committedAt, first.committedAt), first.restoredAt);
  t.is(undoneAt(evidence, keptAt, keptAt), Infinity);
  t.is(undoneAt(evidence, second.committedAt, second.committedAt), second.restoredAt);
});

test("the recorded time of a backup takes precedence over the times of commits", (t) => {
  const history = calm().fault("save-backup");
  const savedAt = history.now;
  const { restoredAt } = loseCommit(history);
  const evidence = new Evidence(history.events);
  t.is(undoneAt(evidence, 0, savedAt - 1), Infinity);
  t.is(undoneAt(evidence, 0, savedAt), restoredAt);
});

test("I38: a restore excuses neither the loss of a change in its backup nor that of a later change", (t) => {
  const write = (history: Story): Story => history.commit().observe("frameworkWrite", "framework/cron-1", { framework: "cron", key: "a" });
  const read = (history: Story): Story => history.observe("frameworkRead", "operator/cron", { framework: "cron", keys: [] });
  const { revision } = calm();
  const restoredTo = (backup: number): Story => write(calm()).commit().restored(backup);
  untested(t, read(restoredTo(revision)), "I38");
  rejected(t, read(restoredTo(revision + 1)), "I38", /confirmed a/);
  rejected(t, read(write(calm().commit().restored(revision))), "I38", /confirmed a/);
});

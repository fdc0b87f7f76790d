import test from "ava";
import { Evidence } from "../../../chaos/checkers/evidence.ts";
import { calm, type Story } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

const write = (history: Story, key: string, sentAt = history.now): Story =>
  history.observe("frameworkWrite", "framework/cron-1", { framework: "cron", key, sentAt });
const read = (history: Story, ...keys: string[]): Story => history.observe("frameworkRead", "operator/cron", { framework: "cron", keys });
const keysByBranch = ({ events }: Story): string[][] =>
  new Evidence(events).branches.map(({ history }) => history.of("frameworkWrite").map(({ value }) => value.key));

test("a branch lacks the commits after its backup, and the writes that overlap the time from then to the restore", (t) => {
  const history = write(calm(), "saved");
  const backup = history.revision;
  write(history.commit(), "lost");
  const sentAt = history.now;
  write(write(history.restored(backup).commit(), "in doubt", sentAt), "later");
  t.deepEqual(keysByBranch(history), [
    ["saved", "lost"],
    ["saved", "later"],
  ]);
  const revisions = new Evidence(history.events).branches.map(({ history }) => history.registry.commits.map(({ revision }) => revision));
  t.deepEqual(revisions, [
    [11, 12, 13],
    [11, 12, 15],
  ]);
});

test("each of two restores undoes only the writes since its own backup", (t) => {
  const lose = (history: Story, key: string): Story => {
    const backup = history.revision;
    return write(history.commit(), key).restored(backup);
  };
  const history = lose(write(lose(calm(), "first").commit(), "kept"), "second");
  t.deepEqual(keysByBranch(history), [["first"], ["kept", "second"], ["kept"]]);
});

test("the recorded time of a backup takes precedence over the times of commits", (t) => {
  const history = write(write(calm(), "saved").fault("save-backup"), "in doubt");
  t.deepEqual(keysByBranch(history.commit().restored(calm().revision)).at(-1), ["saved"]);
});

test("I38: a restore excuses neither the loss of a change in its backup nor that of a later change", (t) => {
  const { revision } = calm();
  const restoredTo = (backup: number): Story => write(calm().commit(), "a").commit().restored(backup);
  untested(t, read(restoredTo(revision)), "I38");
  rejected(t, read(restoredTo(revision + 1)), "I38", /confirmed a/);
  rejected(t, read(write(calm().commit().restored(revision).commit(), "a")), "I38", /confirmed a/);
});

test("I66: a framework's store does not have a write that a restore undid", (t) => {
  const lost = (): Story => write(calm().commit().after(10), "a").restored(calm().revision);
  accepted(t, read(lost()), "I66");
  rejected(t, read(lost(), "a"), "I66", /cron still has a/);
});

test("I66: a lost launch is adopted as the task that it was", (t) => {
  const adopted = (fields: object): Story =>
    calm()
      .running("t1")
      .restored(calm().revision)
      .row("t1", { state: "TASK_RUNNING", ...fields });
  accepted(t, adopted({}), "I66");
  rejected(t, adopted({ framework: "f2" }), "I66", /adopted with the framework f2 instead of f1/);
});

test("I18 and I66: a row changes its state without an update only after a restore, and only once", (t) => {
  const restore = (story: Story): Story => story.restored(story.revision);
  const catchUp = (story: Story): Story => story.row("t1", { state: "TASK_KILLING" });
  accepted(t, catchUp(restore(calm().running("t1"))), "I66");
  rejected(t, catchUp(calm().running("t1")), "I18", /had already/);
  rejected(t, catchUp(restore(calm()).running("t1")), "I18", /had already/);
  rejected(t, catchUp(restore(calm().running("t1"))).row("t1", { state: "TASK_KILLED" }), "I66", /changed 2 times/);
});

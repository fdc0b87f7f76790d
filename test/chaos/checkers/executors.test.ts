/** I33 to I35: task groups and executors. */
import test, { type ExecutionContext } from "ava";
import { calm, SMALL, type Story } from "../history-builder.ts";
import { accepted as acceptedWith, exempt, rejected, untested } from "../verdicts.ts";

/** These tasks write no heartbeats. */
const accepted = (t: ExecutionContext, story: Story, invariant: string): void => acceptedWith(t, story, invariant, { beatGapMs: Infinity });

const done = (story: Story): Story => story.after(60_000).phase("final");

/** A row of the executor `e`, whose launch is `E`. */
function executor(story: Story, hasProcess: boolean, state: "TASK_RUNNING" | "TASK_FINISHED" = "TASK_RUNNING", killed = false): Story {
  const facts = { executor: "e", hasProcess, framework: "f1", agent: "s1", state, latest: state, killed, resources: SMALL };
  return story.commit({ table: "executor", id: "E", executor: facts });
}

function begins(story: Story): Story {
  return story.observe("executorStart", "witness/E", { launch: "E", executor: "e", agent: "h-s1" });
}

function exits(story: Story, status = 0): Story {
  return story.observe("executorExit", "witness/E", { launch: "E", executor: "e", agent: "h-s1", status });
}

function launched(story: Story, task: string, group?: string): Story {
  return story
    .offer(`o-${task}`, { resources: SMALL })
    .launch(task)
    .row(task, { executor: "E", ...(group !== undefined && { group }) })
    .ok();
}

function runs(story: Story, task: string): Story {
  return story.witnessStarts(task).update(task, "TASK_RUNNING");
}

const group = (hasProcess = false): Story => launched(launched(executor(calm(), hasProcess), "t1", "g"), "t2", "g");

test("I33: a group that starts only partly is a violation", (t) => {
  rejected(t, done(runs(group(), "t1")), "I33", /t2 never started, and others of its group did/);
  accepted(t, done(runs(runs(group(), "t1"), "t2")), "I33");
  untested(t, runs(group(), "t1").after(5_000).phase("final"), "I33");
});

test("I33: a task that keeps waiting after another of its group ended before starting is a violation", (t) => {
  const waits = /t2 waits for another of its group, which has ended/;
  const killed = (hasProcess = false): Story => {
    const marked = group(hasProcess).kill("t1").row("t1", { killed: true }).ok();
    return marked.row("t1", { state: "TASK_KILLED", settled: true }).toldByMaster("t1", "TASK_KILLED");
  };
  const isOver = (story: Story): Story => done(executor(story.ended("t2", "TASK_KILLED"), false, "TASK_FINISHED"));
  for (const hasProcess of [false, true]) rejected(t, done(killed(hasProcess)), "I33", waits);
  accepted(t, isOver(killed()), "I33");
  rejected(t, isOver(killed().after(60_000)), "I33", waits);
  untested(t, killed().after(5_000).phase("final"), "I33");
  untested(t, done(group()), "I33");
});

test("I33: a waiting task is also a violation after healing, while an unrelated fault persists", (t) => {
  const killed = (): Story => group().row("t1", { killed: true }).row("t1", { state: "TASK_KILLED", settled: true }).phase("healed");
  rejected(t, done(killed().fault("broken", "master/m2")), "I33", /t2 waits for another of its group/);
  untested(t, killed().fault("broken", "master/m2").after(15_000).phase("final"), "I33");
  untested(t, done(killed().fault("broken", "agent/h-s1")), "I33");
});

test("I33: a task that keeps running after another of its group failed is a violation", (t) => {
  const both = (hasProcess = false): Story => runs(runs(group(hasProcess), "t1"), "t2");
  rejected(t, done(both().exits("t1", 1).ended("t1", "TASK_FAILED")), "I33", /t1 did not finish, and t2 of its group ran on/, {
    beatGapMs: Infinity,
  });
  accepted(
    t,
    done(executor(both().exits("t1", 1).ended("t1", "TASK_FAILED").signal("t2").exits("t2", 143).ended("t2", "TASK_KILLED"), false, "TASK_FINISHED")),
    "I33",
  );
  accepted(t, done(both().finished("t1")), "I33");
  accepted(t, done(both(true).exits("t1", 1).ended("t1", "TASK_FAILED")), "I33");
});

test("I10: a group may be killed while a full disk keeps its agent from recording which task failed", (t) => {
  const first = (status: number): Story =>
    runs(runs(group(), "t1"), "t2").fault("fullDisk", "agent/h-s1").exits("t1", status).signal("t2").exits("t2", 143).after(5_000);
  exempt(t, first(1), "I10");
  rejected(t, first(0), "I10", /t2 got TERM, and nobody had asked for it/);
});

test("I33: a task that finished before a restore and is then reported gone does not end its group", (t) => {
  const both = runs(runs(group(), "t1"), "t2");
  const backup = both.revision;
  const restored = both.finished("t1").restored(backup).failsOver("m2", "2-30");
  accepted(t, done(restored.row("t1", { state: "TASK_GONE", settled: true }).toldByMaster("t1", "TASK_GONE")), "I33");
});

test("I33: a task that is killed without recording its exit counts as ended when its heartbeats stop", (t) => {
  const killed = (): Story =>
    runs(group(), "t1").beats("t1", 1_000).kill("t1").row("t1", { killed: true }).ok().signal("t1").beats("t1", 400).ended("t1", "TASK_KILLED");
  const isOver = (story: Story): Story => done(executor(story, false, "TASK_FINISHED").commit({ table: "task", id: "E" }));
  const other = (story: Story): Story => story.journals("t2", "TASK_KILLED").written("t2").told("t2").acknowledge("t2").ok().forgets("t2").past("t2");
  acceptedWith(t, isOver(other(killed())), "I33");
  rejected(t, isOver(other(killed()).beats("t1", 50_000)), "I33", /t1 did not finish, and t1 of its group ran on/);
});

test("I33: the agent must end the rest of a group itself, regardless of faults elsewhere", (t) => {
  const cut = (target: string): Story =>
    runs(runs(group(), "t1"), "t2")
      .fault("cut", target)
      .exits("t1", 1)
      .ended("t1", "TASK_FAILED")
      .after(60_000)
      .exits("t2", 0)
      .over("cut")
      .ended("t2");
  rejected(t, done(cut("master/m1")), "I33", /t2 of its group ran on/, { beatGapMs: Infinity });
  accepted(t, done(isGone(cut("agent/h-s1"))), "I33");
});

const inExecutor = (): Story => runs(launched(begins(executor(calm(), true)), "t1"), "t1");
const isGone = (story: Story): Story => executor(story, true, "TASK_FINISHED").commit({ table: "task", id: "E" });

test("I34: an executor whose row remains after its process exited is a violation", (t) => {
  rejected(t, done(exits(inExecutor().finished("t1"))), "I34", /executor e is over, and the registry keeps what it took/);
  accepted(t, done(isGone(exits(inExecutor().finished("t1")))), "I34");
  accepted(
    t,
    exits(isGone(inExecutor().finished("t1")).after(2_000))
      .after(60_000)
      .phase("final"),
    "I34",
  );
});

test("I34: an executor without a process whose row remains after its last task is a violation", (t) => {
  const alone = (): Story => runs(launched(executor(calm(), false), "t1", "g"), "t1");
  rejected(t, done(alone().finished("t1")), "I34", /executor e is over/);
  accepted(t, done(isGone(alone().finished("t1"))), "I34");
});

test("I34: a task that outlives its executor, and a process that outlives its row, are violations", (t) => {
  rejected(t, done(isGone(exits(inExecutor()))), "I34", /t1 goes on without its executor e/);
  rejected(t, done(isGone(inExecutor().finished("t1"))), "I34", /executor e ended in the registry, and still ran/);
});

test("I34: a task has ended once its agent reports it, regardless of acknowledgements", (t) => {
  const unacknowledged = (hasProcess: boolean): Story =>
    launched(executor(calm(), hasProcess), "t1").witnessStarts("t1").journals("t1", "TASK_RUNNING").written("t1").told("t1").exits("t1");
  const known = (story: Story): Story => story.journals("t1", "TASK_FINISHED").row("t1", { latest: "TASK_FINISHED" });
  for (const hasProcess of [false, true]) {
    accepted(t, done(isGone(known(unacknowledged(hasProcess)))), "I34");
    rejected(t, done(isGone(unacknowledged(hasProcess))), "I34", /t1 goes on without its executor e/);
  }
  rejected(t, done(known(unacknowledged(false))), "I34", /executor e is over, and the registry keeps what it took/);
});

test("I34: a task that a restore undid before delivery need not end with its executor, but one that it kept must", (t) => {
  const restored = (story: Story, backup: number): Story => done(story.restored(backup).failsOver("m2", "2-30"));
  accepted(t, restored(launched(executor(calm(), true), "t1"), calm().revision), "I34");
  const without = launched(calm(), "t1");
  const backup = without.revision;
  rejected(t, restored(executor(without, true), backup), "I34", /t1 goes on without its executor e/);
});

test("I34: an executor that survives a shutdown, and a premature FAILURE event, are violations", (t) => {
  const marked = (story: Story): Story => executor(story, true, "TASK_RUNNING", true);
  rejected(t, done(marked(inExecutor())), "I34", /executor e was told to end, and goes on/);
  accepted(t, done(isGone(exits(marked(inExecutor()).finished("t1")))), "I34");
  const before = inExecutor();
  untested(
    t,
    done(
      marked(before)
        .restored(before.revision - 1)
        .failsOver("m2", "2-30"),
    ),
    "I34",
  );
  const failureReported = (story: Story): Story => story.observe("failure", "framework/f1", { framework: "f1", agent: "s1", executor: "e" });
  rejected(t, done(failureReported(inExecutor())), "I34", /f1 was told that the executor e has ended, and it has not/);
  accepted(t, done(failureReported(isGone(exits(inExecutor().finished("t1"))))), "I34");
});

test("I11: after an agent restart, the kill deadline is a minute longer if the executor never subscribed", (t) => {
  const killed = (story: Story): Story => story.kill("t2").row("t2", { killed: true }).ok();
  const silent = (hasProcess = true): Story => launched(begins(executor(calm(), hasProcess)), "t2");
  const restarted = (story: Story): Story => story.starts("s1").obeys("s1");
  const ends = (story: Story): Story => isGone(exits(story, 143).ended("t2", "TASK_GONE")).after(60_000).commit();
  accepted(t, ends(killed(restarted(silent())).after(60_000)), "I11");
  accepted(t, ends(restarted(killed(silent())).after(60_000)), "I11");
  const late = /kill of t2 was acknowledged, and \d+ ms later it has not ended/;
  rejected(t, ends(killed(restarted(silent())).after(80_000)), "I11", late);
  rejected(t, ends(killed(silent()).after(60_000)), "I11", late);
  rejected(t, done(killed(restarted(silent(false)))), "I11", late);
  rejected(t, ends(killed(restarted(launched(inExecutor(), "t2"))).after(60_000)), "I11", late);
});

test("I11: when a task of a group is dropped, only the tasks that never started may be killed", (t) => {
  const dropped = (story: Story): Story =>
    story.row("t1", { state: "TASK_DROPPED", settled: true }).row("t2", { killed: true }).ordered("kill", "t2");
  accepted(t, dropped(group()), "I11");
  rejected(t, dropped(group().witnessStarts("t2")), "I11", /row of t2 is marked to be killed, and nobody had asked/);
});

test("I35: terminating an executor is a violation, unless it was requested or the executor never had a task", (t) => {
  const shutDown = (story: Story): Story => story.call("shutdown", "framework/f1", { framework: "f1", agent: "s1", executor: "e" });
  rejected(t, done(isGone(exits(inExecutor().finished("t1"), 143))), "I35", /executor e was ended, and nobody had asked for it/);
  accepted(t, done(isGone(exits(inExecutor().finished("t1"), 0))), "I35");
  accepted(t, done(isGone(exits(executor(shutDown(inExecutor().finished("t1")), true, "TASK_RUNNING", true).ok(), 143))), "I35");
  accepted(t, done(isGone(exits(begins(executor(calm().running("t2"), true)), 143))), "I35");
  accepted(t, done(isGone(exits(inExecutor().finished("t1").fault("kill-executor", "executor/E"), 137))), "I35");
});

test("I35: a task may be killed once its agent has forgotten another of its group that never started", (t) => {
  const killed = (story: Story): Story => done(isGone(story.signal("t2").exits("t2", 143).ended("t2", "TASK_KILLED")));
  const dropped = (): Story => runs(group(), "t2").row("t1", { state: "TASK_DROPPED", settled: true }).toldByMaster("t1", "TASK_DROPPED");
  rejected(t, killed(dropped()), "I35", /t2 got TERM, and nobody had asked for it/);
  accepted(t, killed(dropped().forgets("t1")), "I35");
  rejected(t, killed(runs(runs(group(), "t2"), "t1").finished("t1")), "I35", /t2 got TERM/);
});

test("I3: the shutdown of an executor is acknowledged only after its row is marked", (t) => {
  const shutDown = (story: Story): Story => story.call("shutdown", "framework/f1", { framework: "f1", agent: "s1", executor: "e" });
  rejected(t, shutDown(inExecutor()).ok(), "I3", /end of e was acknowledged at revision \d+ without a mark/);
  accepted(t, executor(shutDown(inExecutor()), true, "TASK_RUNNING", true).ok(), "I3");
  // The executor was launched in the batch that the response depends on, possibly after the call.
  accepted(t, executor(shutDown(calm()), true).ok(), "I3");
});

test("I34: an executor that starts twice is found", (t) => {
  rejected(t, done(begins(inExecutor())), "I34", /executor e started twice/);
});

/** Plays a fixed set of random stories. `npm run sim:volumes` plays more. */
import test from "ava";
import { OUTDATED_VOLUME } from "./outlines.ts";
import { play, storyOf } from "./story.ts";

test("I65, I67, I69, I72, I74, I82: sixty stories keep the promises about data, and reach the situations that endanger them", (t) => {
  const marks = new Map();
  for (let seed = 1; seed <= 60; seed++) t.is(play(storyOf(seed), marks), undefined, `npm run sim:volumes -- --seed ${seed}`);
  const expected = [
    "a restore of etcd",
    "a start after a stated loss",
    "a copy destroyed with proof",
    "the advice to run data accept",
    "a writer that is held as rolled back",
  ];
  t.deepEqual(
    expected.filter((mark) => !marks.has(mark)),
    [],
  );
});

const playSteps = (...steps) => play({ recoversAutomatically: false, hasBackups: false, steps });

test("21.7 an inventory waits for the set that a starting instance is about to create", (t) => {
  t.is(playSteps(["back up etcd", 0, 0], ["wipe", 4, 3], ["restore etcd", 0, 12], ["restore etcd", 0, 12]), undefined);
});

test("21.7 a copy stays recorded if its task creates the set after the agent's list, and ends before the verification", (t) => {
  const recovery = [
    ["switch off the writer", 14, 1],
    ["recover", 14, 1],
  ];
  const restored = [...recovery, ["back up etcd", 5, 0], ["restore etcd", 13, 12]];
  t.is(playSteps(...restored, ["drain a copy", 8, 45]), undefined);
  t.is(playSteps(...restored, ["switch off a copy", 0, 3], ["switch on", 1, 12]), undefined);
});

test("21.7 an instance that is being killed does not prove that its data is the newest", (t) => {
  const wipeWhileAway = [
    ["cut off the writer", 0, 12],
    ["back up etcd", 0, 0],
    ["wipe", 3, 3],
  ];
  t.is(playSteps(...wipeWhileAway, ["swap the hosts", 0, 0], ["restore etcd", 0, 12], ["accept", 0, 1], ["drain a copy", 10, 45]), undefined);
});

test("21.7 an instance that has outlived a wipe does not prove that its data is the newest", (t) => {
  const steps = [
    ["cut off the writer", 0, 12],
    ["back up etcd", 0, 0],
    ["wipe", 3, 3],
    ["switch off", 1, 0],
    ["switch off", 3, 0],
    ["restore etcd", 0, 1],
    ["switch on", 0, 45],
    ["crash the instance", 0, 45],
  ];
  t.is(playSteps(...steps), undefined);
});

test("21.2 a new service keeps its writes if a restored backup asks for its seed again", (t) => {
  t.is(playSteps(["stage", 0, 0], ["back up etcd", 0, 3], ["crash the instance", 0, 12], ["restore etcd", 0, 45]), undefined);
});

test("21.7 the inventory decides again if the recorded host reports late that its set is sealed", (t) => {
  const steps = [
    ["drain a copy", 7, 12],
    ["move", 1, 45],
    ["switch off the writer", 10, 1],
    ["recover", 8, 1],
    ["switch on", 11, 45],
    ["back up etcd", 3, 0],
    ["switch back", 7, 3],
    ["cut off", 0, 3],
    ["switch off a copy", 18, 45],
    ["restore etcd", 2, 45],
    ["switch on", 14, 12],
    ["switch off the writer", 11, 45],
  ];
  t.is(play({ recoversAutomatically: true, steps }), undefined);
});

test("I65 a switch back to a volume on a silent host outlasts a second restore", (t) => {
  const steps = [
    ["switch off the writer", 9, 1],
    ["recover", 10, 12],
    ["back up etcd", 19, 0],
    ["wipe", 5, 12],
    ["restore etcd", 7, 1],
    ["follow an advice", 1, 12],
    ["follow an advice", 14, 0],
    ["switch back", 10, 12],
    ["swap the hosts", 8, 12],
    ["restore etcd", 17, 12],
  ];
  t.is(playSteps(...steps), undefined);
});

test("I74 the advice leads on if only an empty copy is left of the latest data", (t) => {
  const steps = [
    ["switch off the writer", 2, 3],
    ["back up etcd", 17, 0],
    ["drain a copy", 11, 45],
    ["switch off", 14, 45],
    ["follow an advice", 8, 12],
    ["switch on", 11, 0],
    ["lose a disk", 7, 12],
    ["restore etcd", 5, 12],
  ];
  t.is(playSteps(...steps), undefined);
});

test("I65 accepts the late start of an instance that was launched before a wipe", (t) => {
  const steps = [
    ["back up etcd", 0, 0],
    ["switch off the writer", 0, 1],
    ["wipe", 0, 0],
    ["cut off the writer", 0, 0],
    ["wipe", 0, 3],
    ["restore etcd", 0, 1],
  ];
  const marks = new Map();
  t.is(play({ steps }, marks), undefined);
  t.is(marks.get("exemption from I65: a launch from before a wipe starts late"), 1);
});

test("I65 rejects the start of the latest launch on other data without a request", (t) => {
  const steps = [
    ["switch off the writer", 0, 1],
    ["wipe", 0, 0],
  ];
  const forgetRequest = (_step, world) => (world.mayChangeLineage = false);
  t.regex(play({ steps }, undefined, forgetRequest), /^I65/);
});

/** Calls each function after the steps whose names begin with its key, to imitate a fault of the product. */
function playWithFaults(steps, faults) {
  return play({ steps }, undefined, (step, world) => {
    for (const [name, fault] of Object.entries(faults)) if (step.startsWith(name)) fault(world);
  });
}

const ERASED_WIPE = [
  ["save the machines", 2, 12],
  ["back up etcd", 2, 0],
  ["wipe", 0, 12],
  ["restore a copy's machine", 16, 3],
  ["restore the writer's machine", 2, 12],
  ["restore etcd", 14, 15],
  ["crash the instance", 5, 12],
];

test("I65 accepts a return to earlier data if etcd and both machines are set back to the time before a wipe", (t) => {
  const marks = new Map();
  t.is(play({ steps: ERASED_WIPE }, marks), undefined);
  t.is(marks.get("exemption from I65: etcd and every disk with the data were set back"), 1);
});

test("I65 rejects that return if the later data was not erased by the restores, or a disk still has it", (t) => {
  const faults = {
    "the record is lost without a restore": (world) => (world.noteRestoreOfEtcd = () => {}),
    "no restored machine had the data"(world) {
      world.indexes[0].lineage = "other";
      world.latest.set("other", 0);
    },
    "the inventory overlooks a set"(world) {
      const set = {
        state: { lineage: world.indexes[0].lineage, generation: world.indexes[0].since, role: "sealed" },
        writes: 0,
        snapshots: new Map(),
      };
      Object.defineProperty(world, "volumes", { value: [...world.volumes, { id: "overlooked", agent: world.agents[3], set }] });
    },
  };
  for (const [name, fault] of Object.entries(faults))
    t.is(playWithFaults(ERASED_WIPE, { "restore the writer's": fault }), "I65: an instance starts on other data without a request", name);
});

const OLD_DATA = "I69: an instance starts on old data, and no loss was stated";
const writerSet = (world) => world.volumes.find(({ set }) => set.state?.role === "writer").set;
const loseLastWrite = (world) => writerSet(world).writes--;

test("I69 accepts the loss of writes that only a restored machine had, but of no earlier write", (t) => {
  const steps = [
    ["switch off a copy", 0, 3],
    ["save the machines", 0, 3],
    ["restore the writer's machine", 16, 0],
  ];
  const marks = new Map();
  t.is(play({ steps }, marks), undefined);
  t.is(marks.get("exemption from I69: only a restored machine had the latest writes"), 1);
  t.is(playWithFaults(steps, { restore: loseLastWrite }), OLD_DATA);
});

test("I69 rejects the loss of a write if only the copy's machine was restored", (t) => {
  const steps = [
    ["save the machines", 0, 12],
    ["switch off the writer", 0, 0],
    ["restore a copy's machine", 1, 0],
  ];
  t.is(playWithFaults(steps, { restore: loseLastWrite }), OLD_DATA);
});

test("I69 rejects the start of a restored writer whose copy has later writes", (t) => {
  const steps = [
    ["save the machines", 0, 45],
    ["restore the writer's machine", 16, 0],
  ];
  let before;
  const save = (world) => (before = structuredClone(writerSet(world)));
  const hideRollback = (world) => Object.assign(writerSet(world), { state: before.state, snapshots: before.snapshots });
  t.is(playWithFaults(steps, { save, restore: hideRollback }), OLD_DATA);
});

test("21.12 a stand-in with the newest data stays if the old copy returns to a restored writer", (t) => {
  const steps = [
    ["save the machines", 7, 12],
    ["back up etcd", 13, 0],
    ["cut off", 17, 45],
    ["restore etcd", 9, 12],
    ["restore the writer's machine", 13, 1],
  ];
  t.is(play({ hasSecondIndex: true, steps }), undefined);
});

test("21.15 the advice ends a recovery from a copy that a restored machine has lost since the inventory", (t) => {
  const steps = [
    ["back up etcd", 0, 0],
    ["save the machines", 18, 12],
    ["wipe", 2, 12],
    ["lose a disk", 8, 1],
    ["restore etcd", 3, 45],
    ["restore the writer's machine", 8, 150],
    ["follow an advice", 0, 12],
  ];
  t.is(play({ hasBackups: true, steps }), undefined);
});

test("21.15 no advice purges a kept volume while a restored writer lacks its data", (t) => {
  const steps = [
    ["save the machines", 2, 12],
    ["switch off a copy", 1, 45],
    ["switch off the writer", 6, 1],
    ["recover", 12, 12],
    ["switch all on", 9, 0],
    ["restore the writer's machine", 5, 45],
  ];
  const check = (step, world, user) => {
    if (!step.startsWith("restore")) return;
    t.notRegex(user.advice.join(), /data purge/);
    t.regex(world.service().notices[0].message, /kept volumes that may be newer/);
  };
  t.plan(3);
  t.is(play({ steps }, undefined, check), undefined);
});

test("21.15 an empty volume on a restored machine needs one acceptance to start, and another to get traffic", (t) => {
  const steps = [
    ["save the machines", 0, 12],
    ["restore etcd", 0, 15],
    ["apply again", 14, 12],
    ["restore the writer's machine", 7, 12],
  ];
  const check = (step, world, user) => {
    if (!step.startsWith("restore the writer")) return;
    t.regex(world.service().notices[0].message, /If only etcd was restored/);
    for (const [expected, ready] of [
      [/without any later writes/, 0],
      [/To serve clients/, 1],
    ]) {
      const advice = user.advice.filter((text) => text.includes("data accept"));
      t.true(advice.length > 0 && advice.every((text) => expected.test(text)), advice.join("\n"));
      user.follow(advice[0]);
      world.pass(45_000);
      t.is(world.service().counts.ready, ready);
    }
  };
  t.plan(6);
  t.is(play({ hasEarlyBackup: true, steps }, undefined, check), undefined);
});

test("21.15 a writer that an inventory has found is held if its machine is restored before its first round", (t) => {
  const steps = [
    ["save the machines", 14, 12],
    ["switch off a copy", 11, 45],
    ["back up etcd", 8, 0],
    ["switch off the writer", 6, 1],
    ["recover", 8, 12],
    ["restore etcd", 0, 12],
    ["swap the hosts", 6, 12],
    ["restore the writer's machine", 7, 12],
  ];
  const marks = new Map();
  t.is(play({ steps }, marks), undefined);
  t.true(marks.has("a writer that is held as rolled back"));
});

test("21.15 after a restore of etcd, a writer without its set is held while kept volumes have its data", (t) => {
  const steps = [
    ["switch off the writer", 13, 1],
    ["recover", 5, 1],
    ["save the machines", 5, 12],
    ["switch off the writer", 12, 1],
    ["recover", 7, 12],
    ["back up etcd", 13, 0],
    ["restore a copy's machine", 15, 3],
    ["restore the writer's machine", 2, 3],
    ["restore etcd", 15, 0],
  ];
  const marks = new Map();
  t.is(play({ steps }, marks), undefined);
  t.true(marks.has("a writer that is held as rolled back"));
});

test("I74: the copy of an index without an instance explains how its rounds continue", (t) => {
  const steps = [
    ["restore etcd", 10, 45],
    ["apply again", 4, 12],
    ["remove", 19, 12],
    ["restore the service", 16, 12],
    ["follow an advice", 2, 12],
  ];
  t.is(play({ hasEarlyBackup: true, hasSecondIndex: true, steps }), undefined);
});

test("I65 accepts the loss of a switch back if etcd and both machines return to a moment before it", (t) => {
  const steps = [
    ["wipe", 12, 3],
    ["back up etcd", 17, 0],
    ["save the machines", 5, 12],
    ["follow an advice", 17, 1],
    ["switch back", 1, 45],
    ["follow an advice", 6, 12],
    ["restore a copy's machine", 18, 1],
    ["restore the writer's machine", 12, 1],
    ["restore etcd", 11, 45],
  ];
  const marks = new Map();
  t.is(play({ steps }, marks), undefined);
  t.true(marks.has("exemption from I65: etcd and every disk with the data were set back"));
});

test("21.15 a switch back to a volume that a restored machine has lost is held, with advice", (t) => {
  const steps = [
    ["switch off the writer", 12, 12],
    ["switch off a copy", 4, 0],
    ["restore etcd", 16, 15],
    ["follow an advice", 4, 45],
    ["save the machines", 5, 12],
    ["apply again", 18, 12],
    ["restore a copy's machine", 19, 45],
    ["follow an advice", 0, 12],
    ["switch back", 15, 3],
  ];
  const marks = new Map();
  t.is(play({ hasEarlyBackup: true, hasSecondIndex: true, steps }, marks), undefined);
  t.true(marks.has("a writer that is held as rolled back"));
});

test("21.15 a restored writer is held if its copy has fetched a later snapshot while the inventory waited", (t) => {
  const steps = [
    ["back up etcd", 5, 0],
    ["switch off", 14, 12],
    ["restore etcd", 9, 0],
    ["save the machines", 5, 12],
    ["restore a copy's machine", 10, 12],
  ];
  const marks = new Map();
  // That machine has the writer of the second index.
  t.is(play({ hasSecondIndex: true, steps }, marks), undefined);
  t.true(marks.has("a writer that is held as rolled back"));
});

test("I74: a switch back that waits for an instance on a lost host names that host, and the advice ends the wait", (t) => {
  const steps = [
    ["switch off the writer", 0, 1],
    ["recover", 0, 12],
    ["switch all on", 0, 12],
    ["lose while the masters are away", 3, 1],
    ["switch back", 0, 12],
  ];
  let lastWait;
  const noteWait = (_, world) => (lastWait = world.service().waiting.find(({ code }) => code === "volume")?.message ?? lastWait);
  t.is(play({ steps }, undefined, noteWait), undefined);
  t.regex(lastWait, /^its earlier instance on agent3 must end first.* mesarch agent gone agent3$/);
});

test("21.15 a writer without its set may be held after a restore of etcd, but only if its snapshots were switched off", (t) => {
  const recovery = [
    ["switch off the writer", 0, 1],
    ["recover", 0, 12],
    ["back up etcd", 0, 0],
  ];
  const marks = new Map();
  t.is(play({ steps: [...recovery, ["switch copies off", 0, 12], ["restore etcd", 0, 12]] }, marks), undefined);
  t.true(marks.has("exemption from I74: snapshots were switched off after the backup of etcd"));
  const eraseSet = (step, world) => step.startsWith("back up") && (world.sets.get(`${world.recorded.token}-0`).state = undefined);
  t.regex(play({ steps: [...recovery, ["crash the instance", 0, 12]] }, undefined, eraseSet), /^I74: an index is held as rolled back/);
});

test("I69: after a restore of etcd, a recovery from a copy that was switched off states its loss", (t) => {
  const steps = [
    ["switch off a copy", 0, 1],
    ["back up etcd", 0, 0],
    ["switch copies off", 0, 12],
    ["restore etcd", 0, 12],
  ];
  const marks = new Map();
  t.is(play({ steps }, marks), undefined);
  t.true(marks.has("a start after a stated loss"));
});

test("I65: after a restore of etcd, an index on a plain volume returns to the volume in the backup", (t) => {
  const steps = [
    ["back up etcd", 0, 0],
    ["wipe", 0, 12],
    ["switch copies off", 0, 12],
    ["restore etcd", 0, 12],
  ];
  const marks = new Map();
  t.is(play({ steps }, marks), undefined);
  t.true(marks.has("a return from a plain volume to the one in the backup of etcd"));
});

test("I69 accepts a return to older data only if the user has accepted it after a notice named the plain volume with the newest", (t) => {
  const steps = [
    ["back up etcd", 0, 0],
    ["cut off from the masters", 0, 12],
    ["recover", 0, 12],
    ["switch copies off", 0, 12],
    ["restore etcd", 0, 12],
  ];
  const story = { steps: [["wait half seconds", 1, 0], ...steps], applySeconds: 0 };
  const marks = new Map();
  t.is(play(story, marks), undefined);
  t.true(marks.has("a start on older data, accepted after a notice had named the plain volume with the newest"));
  t.is(
    play(story, undefined, (_, world) => (world.noteAcceptance = () => {})),
    OLD_DATA,
  );
});

test("I69: a service that is removed and restored keeps the writes of a moved instance that has not reported yet", (t) => {
  const steps = [
    ["move", 0, 0],
    ["wait half seconds", 9, 0],
    ["cut off from the masters", 3, 12],
    ["remove", 0, 12],
    ["restore the service", 10, 12],
  ];
  t.is(playSteps(...steps), undefined);
});

test("I72 accepts an unrecorded copy only if a kept volume has returned during an inventory", (t) => {
  const recovery = [
    ["switch off the writer", 0, 1],
    ["recover", 0, 0],
    ["wait half seconds", 2, 0],
  ];
  const standIn = [
    ["switch off a copy", 0, 28],
    ["wait half seconds", 4, 0],
  ];
  for (const start of [recovery, standIn]) {
    const steps = [...start, ["back up etcd", 0, 0], ["restore etcd", 0, 12], ["remove", 0, 12], ["restore the service", 10, 12]];
    const marks = new Map();
    t.is(play({ steps }, marks), undefined);
    t.true(marks.has("exemption from I72: a kept volume that returns during an inventory leaves a copy unrecorded"));
    t.regex(
      play({ steps }, undefined, (_, world) => (world.hasRestoredEarly = false)),
      /^I72/,
    );
  }
});

test("I65 accepts a start on earlier data only while the index is held for its plain volume", (t) => {
  const steps = [
    ["back up etcd", 0, 0],
    ["wipe", 0, 12],
    ["wipe", 0, 12],
    ["switch copies off", 0, 12],
    ["restore etcd", 0, 12],
  ];
  const story = { steps, applySeconds: 0 };
  const marks = new Map();
  t.is(play(story, marks), undefined);
  t.true(marks.has("a held start on other data, while a notice names the plain volume with the newest"));

  const hideNotices = (name, world) => name.startsWith("switch copies off") && (world.service = () => ({ notices: [] }));
  t.is(play(story, undefined, hideNotices), "I65: an instance starts on other data without a request");
  const showReady = (name, world) => name.startsWith("restore etcd") && (world.instances = () => [{ index: 0, isReady: true }]);
  t.is(play(story, undefined, showReady), "I65: an instance gets traffic on other data without a request");
});

test("I72: a rollback destroys no copy that its version lacks, also after a crash or a restore of etcd", (t) => {
  const conversion = [
    ["switch copies off", 0, 12],
    ["switch copies on", 0, 45],
    ["back up etcd", 0, 0],
  ];
  for (const fault of ["crash the framework", "restore etcd"]) t.is(playSteps(...conversion, [fault, 1, 15], ["roll back", 1, 45]), undefined);
});

test("I65: an outdated plain volume gets no traffic while the host of the newest one is off", (t) => {
  const story = { steps: [...OUTDATED_VOLUME.map(([action, seconds]) => [action, 0, seconds]), ["wait an hour", 0, 45]] };
  const marks = new Map();
  t.is(play(story, marks), undefined);
  t.true(marks.has("a held outdated plain volume"));
  const showReady = (name, world) => name.startsWith("restore etcd") && (world.instances = () => [{ index: 0, isReady: true }]);
  t.regex(play(story, undefined, showReady), /^I65: an outdated plain volume gets traffic/);
});

test("21.7 an outdated plain volume is also held if it gets snapshots before the restore has settled", (t) => {
  const conversion = [
    ["switch copies off", 0, 6],
    ["switch copies on", 0, 0],
  ];
  const marks = new Map();
  t.is(play({ steps: [...conversion, ["back up etcd", 0, 0], ["wipe", 0, 12], ["restore etcd", 0, 12]] }, marks), undefined);
  t.true(marks.has("a held outdated plain volume"));
});

test("I90: after a restore of etcd, a released directory gets no second writer, and its host keeps its name", (t) => {
  const [backUp, restore, release] = [
    ["back up etcd", 0, 0],
    ["restore etcd", 0, 12],
    ["release the directory", 0, 12],
  ];
  const stories = [
    [["apply the directory's service", 0, 0], backUp, ["rename the directory's service", 0, 12], restore, release],
    [backUp, release, restore, release],
    [backUp, release, restore, ["lose while the masters are away", 2, 12]],
  ];
  for (const steps of stories) t.is(play({ steps, hasDirectory: true, recoversAutomatically: false, hasBackups: false }), undefined);
});

/** Plays stories in which the newest data of an index is on a plain volume that the restored backup of etcd lacks (21.7). */
import test from "ava";
import { play, type Step } from "./story.ts";

const HELD = "a held start on other data, while a notice names the plain volume with the newest";
const SURVIVOR = "exemption from I65: an instance has outlived a wipe, and its successor is not reported";

/** Returns the story's fault, and whether it has reached the situation. */
function outcomeOf(situation: string, steps: readonly Step[]): [string | undefined, boolean] {
  const marks = new Map<string, number>();
  return [play({ recoversAutomatically: false, hasBackups: false, steps }, marks), marks.has(situation)];
}

/** Returns the story's fault, and whether the index was held for a plain volume when all hosts had returned. */
function holdAfter(steps: readonly Step[]): [string | undefined, boolean] {
  let isHeld = false;
  const fault = play({ recoversAutomatically: false, hasBackups: false, steps }, undefined, (step, world) => {
    if (step !== "end all faults") return;
    const { counts, notices = [] } = world.service();
    isHeld = counts.ready === 0 && notices.some(({ code, message }) => code === "volume_lost" && message.includes("Newer data may be in the volume"));
  });
  return [fault, isHeld];
}

test("I65, 21.7 a set is held if a plain volume has replaced it", (t) => {
  const steps: Step[] = [
    ["back up etcd", 0, 0],
    ["switch off the writer", 0, 3],
    ["switch copies off", 0, 12],
    ["wipe", 6, 12],
    ["swap the hosts", 0, 1],
    ["restore etcd", 0, 45],
  ];
  t.deepEqual(holdAfter(steps), [undefined, true]);
});

test("I65, 21.7 a recovery of a set that a plain volume has replaced gets no traffic until the owner accepts it", (t) => {
  const steps: Step[] = [
    ["lose the writer's disk", 0, 3],
    ["switch copies off", 0, 12],
    ["back up etcd", 0, 0],
    ["wipe", 6, 12],
    ["swap the hosts", 0, 1],
    ["restore etcd", 0, 45],
    ["switch all on", 0, 45],
    ["recover", 0, 45],
  ];
  t.deepEqual(outcomeOf(HELD, steps), [undefined, true]);
});

test("21.7 an index serves from the volume to which it has moved, if the backup's plain volume has got snapshots since", (t) => {
  const steps: Step[] = [
    ["switch copies off", 0, 45],
    ["back up etcd", 0, 0],
    ["switch copies on", 0, 12],
    ["switch off the writer", 0, 1],
    ["recover", 0, 1],
    ["restore etcd", 0, 12],
  ];
  t.deepEqual(outcomeOf(SURVIVOR, steps), [undefined, false]);
});

test("21.7 a notice names the later volume if an instance has outlived a wipe, and its successor is not reported", (t) => {
  const steps: Step[] = [
    ["switch copies off", 0, 45],
    ["cut off the writer", 0, 12],
    ["back up etcd", 0, 0],
    ["wipe", 5, 12],
    ["switch all off", 0, 0],
    ["restore etcd", 0, 15],
  ];
  t.deepEqual(outcomeOf(SURVIVOR, steps), [undefined, true]);
});

test("I65, 21.7 a set is held if its own host answers late, and has the plain volume that has replaced it", (t) => {
  const steps: Step[] = [
    ["back up etcd", 0, 0],
    ["switch off", 1, 0],
    ["switch off", 2, 0],
    ["switch off", 3, 0],
    ["switch off the writer", 0, 3],
    ["switch copies off", 0, 3],
    ["wipe", 6, 3],
    ["switch on", 0, 45],
    ["swap the hosts", 0, 1],
    ["restore etcd", 0, 90],
  ];
  t.deepEqual(holdAfter(steps), [undefined, true]);
});

test("I69, 21.7 a set is held if its recorded copy has become the plain volume with the newest data", (t) => {
  const steps: Step[] = [
    ["back up etcd", 0, 0],
    ["switch off the writer", 0, 1],
    ["recover", 0, 1],
    ["switch copies off", 0, 12],
    ["restore etcd", 0, 0],
    ["crash the instance", 0, 45],
  ];
  t.deepEqual(holdAfter(steps), [undefined, true]);
});

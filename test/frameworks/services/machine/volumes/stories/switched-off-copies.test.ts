/** Stories in which the user switches the copies off. */
import test from "ava";
import { play, type Step } from "./story.ts";

const SETUP = { recoversAutomatically: false, hasBackups: false };

/** The index leaves agent0 after the backup of etcd, returns to it, and makes its volume plain. agent3 is off with an earlier generation. */
const RETURN_AND_DISSOLVE: Step[] = [
  ["back up etcd", 0, 0],
  ["move", 0, 12],
  ["switch off the writer", 0, 1],
  ["recover", 0, 12],
  ["switch copies off", 0, 12],
];

for (const [condition, steps] of Object.entries<Step[]>({
  "its instance still runs": [["restore etcd", 0, 12]],
  "its instance has ended": [
    ["switch off the writer", 0, 1],
    ["restore etcd", 0, 12],
  ],
  "the owner accepts the data in contact": [
    ["restore etcd", 0, 12],
    ["accept", 0, 3],
  ],
})) {
  test(`21.15 a replaced writer does not replace a recorded volume that has become plain, if ${condition}`, (t) => {
    let host: string | undefined;
    const fault = play({ ...SETUP, steps: [...RETURN_AND_DISSOLVE, ...steps] }, undefined, (_, world) => (host = world.recorded?.host));
    t.is(fault, undefined);
    t.is(host, "agent0");
  });
}

test("21.2 an instance that restarts in its earlier version gets a copy when the definition returns to that version", (t) => {
  // The second index is held, so the rollout does not reach the first.
  const steps: Step[] = [
    ["restore etcd", 5, 12],
    ["apply again", 18, 12],
    ["follow an advice", 1, 3],
    ["switch copies off", 17, 12],
    ["crash the instance", 0, 12],
  ];
  t.is(play({ ...SETUP, hasSecondIndex: true, hasEarlyBackup: true, steps }), undefined);
});

test("I72 the copies stay switched off if the framework crashes before it has stored a rollback", (t) => {
  const steps: Step[] = [
    ["save the machines", 7, 12],
    ["switch off a copy", 11, 12],
    ["restore the writer's machine", 4, 1],
    ["switch copies off", 17, 45],
    ["crash the framework", 14, 45],
    ["roll back", 9, 12],
    ["follow an advice", 7, 0],
  ];
  t.is(play({ ...SETUP, steps }), undefined);
});

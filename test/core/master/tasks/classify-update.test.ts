import test from "ava";
import { classifyUpdate } from "../../../../src/core/master/tasks/classify-update.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";

const { TASK_RUNNING: RUNNING, TASK_FINISHED: FINISHED, TASK_FAILED: FAILED, TASK_LOST: LOST } = TaskState;

const row = (facts = {}) => ({ agentId: "a1", seq: 2, state: RUNNING, latestState: RUNNING, settled: false, ...facts });
const ended = (state) => row({ state, latestState: state });
const update = (seq, state, { latestState = state, uuidBytes = 16 } = {}) => ({
  seq,
  latestState,
  status: { state, uuid: new Uint8Array(uuidBytes) },
});

/** The cases of the table in classify-update.ts: the kind while the store accepts writes, and while it is full. */
const cases = [
  ["an update without a row", undefined, update(3, FINISHED), "noRow", "noRow"],
  ["an update from another agent", row({ agentId: "a2", settled: true }), update(3, FINISHED), "wrongAgent", "wrongAgent"],
  ["an update with a long uuid", row({ settled: true }), update(3, FINISHED, { uuidBytes: 17 }), "invalidUuid", "invalidUuid"],
  ["an update of a task that a master has ended", row({ settled: true }), update(3, FINISHED), "endedByMaster", "endedByMaster"],
  ["a second terminal state", ended(FINISHED), update(3, FAILED), "illegalStep", "illegalStep"],
  ["a state after the agent's own LOST", ended(LOST), update(3, RUNNING), "illegalStep", "illegalStep"],
  ["the update that the row has", row(), update(2, RUNNING), "repeat", "repeat"],
  ["an older update, even with a terminal latest state", row(), update(1, RUNNING, { latestState: FINISHED }), "repeat", "repeat"],
  ["an older update whose state could not follow", ended(FINISHED), update(1, RUNNING), "repeat", "repeat"],
  ["a later end that the row has already", row({ latestState: FINISHED }), update(2, RUNNING, { latestState: FINISHED }), "repeat", "repeat"],
  ["a newer update", row(), update(3, FINISHED), "news", "storeFull"],
  ["a newer update with the same state", row(), update(3, RUNNING), "news", "storeFull"],
  ["a repeated update with a later end", row(), update(2, RUNNING, { latestState: FINISHED }), "laterEnd", "storeFull"],
] as const;

for (const [title, stored, sent, kind, kindIfFull] of cases) {
  test(`7.2: ${title} is classified as ${kind}, and as ${kindIfFull} in a full store`, (t) => {
    t.is(classifyUpdate(stored, sent, "a1", false), kind);
    t.is(classifyUpdate(stored, sent, "a1", true), kindIfFull);
  });
}

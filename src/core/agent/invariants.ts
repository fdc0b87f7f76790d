/** What must hold of an agent after every step; checked by tests and the simulation. */
import { Digest } from "../model/digest.ts";
import { limits } from "../model/bounds/limits.ts";
import { Resources } from "../model/resources/resources.ts";
import { isTerminal } from "../model/task-state.ts";
import { mustSubscribe } from "./executor/session.ts";
import { type AgentState, hasProcess, type Run } from "./state.ts";
import { stateOf } from "./status-stream.ts";
import { isInUse } from "./operations.ts";
import { hasNews } from "./knock.ts";

/** Each violation as a sentence; none if all is well. */
export function violations(state: Readonly<AgentState>): string[] {
  const found: string[] = [];
  const expect = (holds: boolean, text: string): void => void (holds || found.push(text));

  expect(Digest.of(state.tasks.keys()).equals(state.digest), "the digest is not that of what is held (9.1)");
  let used = Resources.none;
  for (const [launchId, task] of state.tasks) {
    const { updates, acknowledged, ended, run } = task;
    expect(run.tasks.get(launchId) === task && state.runs.get(run.id) === run, `launch ${launchId} is not part of its run`);
    if (!ended) {
      expect(!used.meets(task.resources), `launch ${launchId} shares a port or an item with another task`);
      used = used.add(task.resources.exclusive());
    }
    expect(ended || task.holder?.ended !== true, `launch ${launchId} has outlived its holder (24.3)`);
    const all = acknowledged === undefined ? updates : [acknowledged, ...updates];
    expect(updates.length <= limits.waitingUpdates + 1, `launch ${launchId} has ${updates.length} updates (13.4)`);
    expect(
      all.every((update, i) => i === 0 || update.seq > all[i - 1]!.seq),
      `launch ${launchId} has updates out of order (7.1)`,
    );
    expect(
      all.every((update, i) => isTerminal(stateOf(update)) === (ended && i === all.length - 1)),
      `launch ${launchId} ${ended ? "has ended" : "goes on"}, but its updates say otherwise (7.4)`,
    );
    expect(
      !ended || !(state.deadlines.has(`check/${launchId}`) || state.deadlines.has(`health/${launchId}`) || state.deadlines.has(`scan/${launchId}`)),
      `launch ${launchId} has ended, and is still to be checked (7.7)`,
    );
    expect(
      acknowledged === undefined || !isTerminal(stateOf(acknowledged)),
      `launch ${launchId} is acknowledged to the end and not forgotten (7.3)`,
    );
  }
  for (const [id, run] of state.runs) {
    expect(run.tasks.size > 0, `run ${id} is kept without a task`);
    expect(!isLeftAlone(state, run) || state.deadlines.has(`executor/${id}`), `executor ${id} does not listen, and nobody waits for it (6.8)`);
  }
  expect(used.equals(state.used), "resources in use are not the sum of what runs");
  const { reserved, checkedTotal, unfinished, version } = state.reservations;
  expect(!checkedTotal.ok || checkedTotal.value.asReported().equals(state.settings.resources), "operations changed the quantities of the agent (15.1)");
  expect(!checkedTotal.ok || checkedTotal.value.dynamic().equals(reserved), "the total has other reservations than the journal (15.1)");
  const busyDisks = [...unfinished.values()].flatMap(({ isStarted, disks }) => (isStarted ? disks : []));
  expect(new Set(busyDisks).size === busyDisks.length, "two operations change one disk at the same time (15.4)");
  for (const [uuid, { record, isStarted, changes }] of unfinished) {
    expect(record.version <= version, `operation ${uuid} is newer than the reservations (15.3)`);
    expect(!isStarted || !isInUse(state, changes.destroy), `operation ${uuid} destroys a volume that is in use (15.4)`);
  }
  expect(state.leader === undefined || state.links.has(state.leader.link), "the leader's link is not open");
  expect(state.links.size === 0 || hasNews(state) === state.isKnocking || state.deadlines.has("knock"), "a knock is neither current nor due (5.3)");
  return found;
}

/** An executor that goes on, has to listen and does not, and is not being ended. */
function isLeftAlone(state: Readonly<AgentState>, run: Run): boolean {
  const { executor, failure } = run;
  const goesOn = executor?.ended === false && executor.killGraceMs === undefined && failure === undefined;
  return goesOn && hasProcess(run) && mustSubscribe(state, run);
}

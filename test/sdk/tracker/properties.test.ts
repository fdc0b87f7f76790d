/** Runs a framework with stored state against a model of the cluster, through random faults. */
import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import {
  amounts,
  type DesiredTask,
  isTerminal,
  type Offer,
  type SchedulerEvent,
  type TaskOutcome,
  TaskState,
  TaskTracker,
  type TrackedTask,
  type TrackerCall,
} from "../../../src/sdk/index.ts";
import { rangesIn } from "../../../src/sdk/tasks/tasks.ts";
import { countOf, includesRanges } from "../../../src/core/model/resources/ranges.ts";
import { runs } from "../../support/property-runs.ts";
import { cpus, desired, disconnected, launchedIn, offerOf, ports, reconciled, subscribed, updated } from "./fixtures.ts";

type Update = ReturnType<typeof updated>;

interface ClusterTask {
  state: TaskState;
  readonly unacknowledged: Update[];
}

class World {
  /** The framework's store: the last change of each task. */
  readonly stored = new Map<string, { task?: TrackedTask; outcome?: TaskOutcome; isKilled?: boolean }>();
  readonly starts = new Map<string, number>();
  readonly tasks = new Map<string, ClusterTask>();
  readonly offers = new Map<string, Offer>();
  events: SchedulerEvent[] = [];
  calls: TrackerCall[] = [];
  tracker = new TaskTracker({ orphans: "kill" });
  isSuppressed = false;
  now = 0;
  #launches = 0;

  add(): void {
    const key = `k${this.stored.size}`;
    this.stored.set(key, {});
    this.tracker.add(this.#desired(key));
  }

  kill(choice: number): void {
    const key = `k${choice % Math.max(1, this.stored.size)}`;
    if (this.stored.has(key)) this.stored.get(key).isKilled = true;
    this.tracker.kill(key);
  }

  offer(choice: number): void {
    if (this.isSuppressed) return;
    const offer = offerOf("a", [cpus(1 + (choice % 4)), ports(100, 100 + (choice % 3))]);
    this.offers.set(offer.id.value, offer);
    this.events.push({ type: "offers", offers: [offer] });
  }

  /** Starts or finishes a task. */
  progress(choice: number): void {
    const live = [...this.tasks].filter(([, { state }]) => !isTerminal(state));
    if (live.length === 0) return;
    const [taskId, { state }] = live[choice % live.length];
    const [key] = taskId.split("-");
    if (state === TaskState.TASK_STAGING) this.starts.set(key, (this.starts.get(key) ?? 0) + 1);
    this.#setState(taskId, state === TaskState.TASK_STAGING ? TaskState.TASK_RUNNING : TaskState.TASK_FINISHED);
  }

  receive(): void {
    for (const event of this.events.splice(0, 2)) this.tracker.handle(event);
  }

  /** Stores the changes, then sends the calls. */
  flush(): void {
    const { changes, calls } = this.tracker.take(this.now);
    for (const change of changes) {
      if (change.type === "orphan") {
        // Only a late update can look like an orphan's, because every launch was stored before it was sent.
        assert.ok(isTerminal(this.tasks.get(change.status.taskId.value).state));
        continue;
      }
      const record = this.stored.get(change.task.key);
      assert.equal(record.outcome, undefined, "no change follows the end");
      record.task = change.type === "relaunching" ? undefined : change.task;
      if (change.type === "ended") record.outcome = change.outcome;
    }
    this.calls.push(...calls);
  }

  apply(): void {
    for (const call of this.calls.splice(0, 2)) this.#apply(call);
  }

  /** The master applies a call, and then applies it again because its reply was lost. */
  repeat(): void {
    if (this.calls.length > 0 && this.calls[0].type !== "decline") this.#apply(this.calls[0]);
  }

  fail(): void {
    const call = this.calls.shift();
    if (call !== undefined) this.tracker.callFailed(call, new Error("timed out"));
  }

  /** Unread events and all offers are lost. Unanswered calls are sent to the next leader. */
  failover(): void {
    this.offers.clear();
    this.events = [disconnected, subscribed];
    this.redeliver();
  }

  /** The framework crashes, and a new instance continues from the store. */
  takeover(): void {
    this.calls = [];
    this.isSuppressed = false;
    this.tracker = new TaskTracker({ orphans: "kill" });
    for (const [key, { task, outcome, isKilled }] of this.stored) {
      if (outcome !== undefined) continue;
      if (task === undefined) this.tracker.add(this.#desired(key));
      else this.tracker.adopt(this.#desired(key), task);
      if (isKilled === true) this.tracker.kill(key);
    }
    this.failover();
  }

  redeliver(): void {
    for (const { unacknowledged } of this.tasks.values()) this.events.push(...unacknowledged.slice(0, 1));
  }

  tick(): void {
    this.now += 300_000;
  }

  /** Exchanges messages without faults. */
  settle(): void {
    do {
      this.receive();
      this.flush();
      this.apply();
    } while (this.events.length + this.calls.length > 0);
  }

  #desired(key: string): DesiredTask {
    const index = Number(key.slice(1));
    return desired(key, { resources: [cpus(1 + (index % 2))], ports: [0], build: () => ({ taskId: { value: `${key}-${++this.#launches}` } }) });
  }

  #apply(call: TrackerCall): void {
    if (call.type === "accept") this.#accept(call);
    else if (call.type === "decline") this.offers.delete(call.offerId);
    else if (call.type === "revive" || call.type === "suppress") this.isSuppressed = call.type === "suppress";
    else if (call.type === "kill") {
      if (isTerminal(this.tasks.get(call.taskId)?.state ?? TaskState.TASK_GONE)) this.#answer(call.taskId);
      else this.#setState(call.taskId, TaskState.TASK_KILLED);
    } else if (call.type === "reconcile") {
      const live = [...this.tasks].filter(([, { unacknowledged, state }]) => !isTerminal(state) || unacknowledged.length > 0).map(([id]) => id);
      for (const taskId of call.tasks.length === 0 ? live : call.tasks.map((task) => task.taskId)) this.#answer(taskId);
    } else if (call.type === "acknowledge") {
      const taskId = call.status.taskId.value;
      const { unacknowledged } = this.tasks.get(taskId);
      if (unacknowledged[0]?.status !== call.status) return;
      assert.ok(!isTerminal(call.status.state) || this.stored.get(taskId.split("-")[0]).outcome, "an end is stored before it is acknowledged");
      unacknowledged.shift();
      this.events.push(...unacknowledged.slice(0, 1));
    }
  }

  /** Follows rule 10.3. */
  #accept(call: TrackerCall & { type: "accept" }): void {
    const offer = this.offers.get(call.offerId);
    this.offers.delete(call.offerId);
    const infos = launchedIn([call]);
    if (offer !== undefined) {
      const used = rangesIn({ resources: infos.flatMap(({ resources }) => resources) }).get("ports");
      assert.ok(amounts(...infos).cpus <= amounts(offer).cpus && includesRanges(rangesIn(offer).get("ports"), used), "the tasks fit");
      assert.equal(countOf(used), infos.length, "each task has its own port");
    }
    for (const { value: taskId } of infos.map((info) => info.taskId)) {
      if (this.tasks.has(taskId)) this.#answer(taskId);
      else if (offer === undefined) this.events.push(reconciled(taskId, TaskState.TASK_DROPPED));
      else this.tasks.set(taskId, { state: TaskState.TASK_STAGING, unacknowledged: [] });
    }
  }

  #answer(taskId: string): void {
    this.events.push(reconciled(taskId, this.tasks.get(taskId)?.state ?? TaskState.TASK_UNKNOWN));
  }

  #setState(taskId: string, state: TaskState): void {
    const task = this.tasks.get(taskId);
    task.state = state;
    if (task.unacknowledged.push(updated(taskId, state)) === 1) this.events.push(task.unacknowledged[0]);
  }
}

const ORDINARY = ["add", "offer", "progress", "receive", "flush", "apply"] as const;
const RARE = ["kill", "repeat", "fail", "failover", "takeover", "redeliver", "tick", "settle"] as const;
const actions = fc.array(fc.tuple(fc.constantFrom(...ORDINARY, ...ORDINARY, ...ORDINARY, ...RARE), fc.nat(50)), { maxLength: 200, size: "max" });

test("10.3 through lost calls, failovers and takeovers, each task starts at most once and its stored outcome is true", async (t) => {
  const outcomes = new Set<TaskOutcome>();
  const property = fc.property(actions, (steps) => {
    const world = new World();
    for (const [action, choice] of steps) world[action](choice);
    for (let round = 0; round < 3 * world.stored.size + 10; round++) {
      world.tick();
      world.redeliver();
      world.settle();
      world.offer(11);
      world.settle();
      world.progress(0);
    }
    for (const [key, { outcome, isKilled }] of world.stored) {
      const starts = world.starts.get(key) ?? 0;
      assert.ok(starts <= 1, `${key} started ${starts} times`);
      assert.ok(outcome !== undefined, `${key} has not ended`);
      if (outcome === "never_started") assert.ok(starts === 0 && isKilled);
      if (starts === 1) assert.ok(outcome === "finished" || (outcome === "killed" && isKilled), `${key} is ${outcome}`);
      outcomes.add(outcome);
    }
    assert.deepEqual([world.tracker.size, world.offers.size, world.tracker.take(world.now).wakeAt], [0, 0, undefined]);
    for (const { unacknowledged } of world.tasks.values()) assert.equal(unacknowledged.length, 0);
  });
  await fc.assert(property, runs(300));
  t.deepEqual([...outcomes].toSorted(), ["finished", "killed", "never_started", "unknown"]);
});

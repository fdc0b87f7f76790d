import test from "ava";
import * as fc from "fast-check";
import { agentTotal } from "../../../../src/core/master/operations/request.ts";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { volumeKey, volumeSpecOf } from "../../../../src/core/model/volumes/volume-spec.ts";
import type { Change } from "../../../../src/core/registry/change.ts";
import { type Offer_Operation, OperationState, type Resource } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as CallType } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { runs } from "../../../support/property-runs.ts";
import { launchOf } from "../kit/framework-double.ts";
import * as b from "./builders.ts";

const keyOf = (resource: Resource): string => volumeKey(volumeSpecOf(resource)!);

/** A cluster that takes random actions, and checks after each that no volume in use has lost its data. */
class World {
  readonly cluster = b.cluster();
  readonly problems: string[] = [];
  readonly #backups: Change[][] = [[]];
  /** Each request can be repeated at any later time. */
  readonly #requests: (() => unknown)[] = [];
  /** The data of the volume that each run uses. */
  readonly #dataOfRuns = new Map<string, readonly [key: string, data: string[]]>();
  /** The ids of the operations that the agent has journaled. */
  readonly applied: string[] = [];
  #ids = 0;

  constructor() {
    const { agent } = this.cluster;
    agent.world.onWrite = (write) => {
      const record = write.kind === "record" ? write.record.record : undefined;
      if (record?.$case === "operation") this.applied.push(record.value.info!.id!.value!);
    };
    agent.onStart = ({ runId, task }) => {
      for (const key of task.task!.resources.filter(({ disk }) => disk !== undefined).map(keyOf)) {
        const data = agent.disk.get(key);
        if (data === undefined) this.problems.push(`run ${runId} starts without its volume`);
        else this.#dataOfRuns.set(runId, [key, data]);
      }
    };
  }

  readonly actions = {
    accept: (n: number): void => {
      const { framework, agent } = this.cluster;
      const operations = [this.#operation(n), this.#operation(n >> 4)];
      const used = this.#volume(n >> 8);
      if (used !== undefined && n % 3 === 0) operations.push(launchOf([b.taskOn(`t${this.#ids}`, agent, used)]));
      framework.call({ type: CallType.REVIVE });
      const offers = [...framework.offers.keys()];
      this.#request(() => framework.operate(operations, offers));
    },
    command: (n: number): void => {
      const { s, agent } = this.cluster;
      const operation = this.#operation(n);
      // A client repeats a command only until it has learned of a refusal.
      if (b.command(s, agent.id, operation) === "PENDING") this.#requests.push(() => b.command(s, agent.id, operation));
    },
    repeat: (n: number): void => void this.#requests.at(-1 - (n % 4))?.(),
    receive: (n: number): void => times(n, () => this.cluster.agent.receive()),
    send: (n: number): void => times(n, () => this.cluster.agent.send()),
    exchange: (): void => this.cluster.agent.exchange(),
    changeDisk: (n: number): void => void this.cluster.agent.changeDisk(n % 4 !== 0),
    flush: (): void => this.cluster.agent.flush(),
    acknowledge: (): void => this.#acknowledge(),
    exit: (): void => [...this.cluster.agent.running].slice(0, 1).forEach((runId) => this.cluster.agent.exit(runId)),
    breakLink: (): void => this.cluster.agent.connect(),
    restartAgent: (n: number): void => {
      this.cluster.agent.restart(n % 2 === 0);
      this.cluster.agent.connect();
    },
    silence: (): void => {
      this.cluster.s.advance(100_000);
      this.cluster.agent.connect();
    },
    failover: (): void => {
      this.cluster.s.failover();
      this.#connect();
    },
    backUp: (): void => void this.#backups.push(b.backUp(this.cluster.s)),
    restore: (n: number): void => {
      if (n % 3 === 0) this.actions.backUp();
      b.restore(this.cluster.s, this.#backups.at(n % 3 === 0 ? -1 : n % this.#backups.length)!);
      this.#connect();
    },
  };

  checkData(): void {
    const { disk, running } = this.cluster.agent;
    for (const [runId, [key, data]] of this.#dataOfRuns) {
      if (running.has(runId) && disk.get(key) !== data) this.problems.push(`run ${runId} lost the data of ${key}`);
    }
  }

  #connect(): void {
    this.cluster.agent.connect();
    this.cluster.framework.subscribe();
  }

  #request(send: () => unknown): void {
    this.#requests.push(send);
    send();
  }

  #acknowledge(): void {
    const { framework } = this.cluster;
    for (const status of b.statuses(framework).slice(-10)) if (status.uuid !== undefined) b.acknowledge(framework, status);
    for (const update of framework.updates.slice(-5)) if (update.uuid !== undefined) framework.acknowledge(update);
  }

  #volume(n: number): Resource | undefined {
    const { s, agent } = this.cluster;
    const volumes = Resources.of(agentTotal(s.tables, agent.id).volumes()).toMesos({ reservations: "refined" });
    return volumes[n % Math.max(1, volumes.length)];
  }

  #operation(n: number): Offer_Operation {
    const existing = this.#volume(n >> 3) ?? b.volume("none", 10);
    const [more, fresh] = [b.reserve([b.reserved("disk", 30), b.reserved("cpus", 0.1)]), b.create([b.volume(`v${(n >> 3) % 2}`, 10)])];
    const choices = [
      more,
      more,
      fresh,
      fresh,
      b.destroy([existing]),
      b.unreserve([b.reserved("disk", 10)]),
      b.grow(existing, b.reserved("disk", 5)),
      b.shrink(existing, 2),
    ];
    this.#ids += 1;
    return { ...choices[n % choices.length], id: { value: `o${this.#ids}` } };
  }
}

function times(n: number, act: () => unknown): void {
  for (let left = 1 + (n % 3); left > 0; left--) act();
}

const names = Object.keys(new World().actions) as (keyof World["actions"])[];
const action = fc.tuple(
  fc.constantFrom(...names, "accept", "accept", "command", "command", "exchange", "flush", "receive"),
  fc.noBias(fc.nat(2 ** 16)),
);

test("I39, I40, I41 after any operations, crashes, restarts and restores, leader, registry, agent and disk agree", async (t) => {
  const seen = new Map<string, number>();
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 80, size: "max" }), (actions) => {
      const world = new World();
      const { s, agent, framework } = world.cluster;
      for (const [name, n] of actions) {
        world.actions[name](n);
        world.checkData();
      }
      agent.flush();
      const { total, reserved } = agent.state.reservations;
      const expect = (holds: boolean, problem: string): void => void (holds || world.problems.push(problem));
      expect(s.state.agents.confirmed.has(agent.id), "the agent is not confirmed");
      // The invariants of each step compare the allocator with the registry.
      expect(agentTotal(s.tables, agent.id).equals(total), `the registry has ${b.reservationsOf(s, agent)}, the agent ${reserved.toString()}`);
      const volumes = Resources.of(reserved.volumes()).toMesos().map(keyOf);
      expect(volumes.sort().join() === [...agent.disk.keys()].sort().join(), "the disk has other volumes than the journal");
      expect([...s.tables.operations.pending()].length === 0, "an operation stays pending");
      expect(new Set(world.applied).size === world.applied.length, "an operation was applied twice");
      for (const { operationId, state } of b.statuses(framework)) {
        const isApplied = world.applied.includes(operationId!.value!);
        if (state === OperationState.OPERATION_FINISHED) expect(isApplied, `${operationId?.value} is FINISHED, and was not applied`);
        if (state === OperationState.OPERATION_DROPPED || state === OperationState.OPERATION_ERROR)
          expect(!isApplied, `${operationId?.value} failed, and was applied`);
        seen.set(b.stateName(state), (seen.get(b.stateName(state)) ?? 0) + 1);
      }
      if (agent.running.size > 0) seen.set("task", 1);
      if (world.problems.length > 0) throw new Error(world.problems.join("; "));
    }),
    runs(100),
  );
  t.deepEqual([...seen.keys()].sort(), ["DROPPED", "ERROR", "FINISHED", "PENDING", "UNKNOWN", "UNREACHABLE", "task"]);
});

/** An operator that limits the framework's role, and drains or takes down one agent after the other. It undoes all of that at the end. */
import { setTimeout as delay } from "node:timers/promises";
import { OperatorClient } from "../../../src/sdk/index.ts";
import type { CallName, CallValue } from "../../history/event.ts";
import type { Recorder } from "../../history/recorder.ts";
import { isNotDone } from "../../history/sessions.ts";
import type { Chance } from "../../sim/world/chance.ts";
import { PARENT_ROLE } from "../../sim/actors/volume-workload.ts";

/** Long enough for a failover to fall between the command and its deadline. */
const DEADLINE_MS = 10_000;
/** A drain that has not finished this long after healing is cancelled. By then the checker has found it overdue. */
const DRAIN_TIMEOUT_MS = 40_000;
const TAKES_DOWN = 0.25;
const DOWN_MS = 4_000;
const POLL_MS = 500;

export class ResourceCommands {
  readonly #operator: OperatorClient;
  readonly #recorder: Recorder;
  readonly #chance: Chance;
  #settledAt = Infinity;

  constructor(masters: readonly string[], recorder: Recorder, chance: Chance) {
    this.#operator = new OperatorClient({ masters });
    this.#recorder = recorder;
    this.#chance = chance;
  }

  settle(): void {
    this.#settledAt = Math.min(this.#settledAt, performance.now());
  }

  /** Resolves after `settle`, once every agent is in service again. */
  async run(cpuLimit: number): Promise<void> {
    const operator = this.#operator;
    const role = PARENT_ROLE;
    // An earlier process may have been killed in the middle of a drain.
    await this.#returnAll();
    await this.#send("setQuota", { role, cpus: cpuLimit }, () => operator.setQuota(role, { limits: { cpus: cpuLimit } }, { force: true }));
    for (let round = 0; this.#settledAt === Infinity; round += 1) {
      const { tasks } = await untilAnswered(() => operator.tasks());
      if (tasks.length > 0) {
        const agent = this.#chance.pick(tasks).record!.agentId;
        await (round > 0 && this.#chance.happens(TAKES_DOWN) ? this.#takeDown(agent) : this.#drain(agent));
        await this.#returnAll();
      }
      await delay(POLL_MS);
    }
    await this.#send("setQuota", { role, cpus: 0 }, () => operator.removeQuota(role));
  }

  async #drain(agent: string): Promise<void> {
    const operator = this.#operator;
    await this.#send("drain", { agent, deadlineMs: DEADLINE_MS, markGone: false }, () => operator.drainAgent(agent, { deadlineMs: DEADLINE_MS }));
    while (performance.now() < this.#settledAt + DRAIN_TIMEOUT_MS) {
      const { drain, isHeld } = await untilAnswered(() => operator.maintenance.agent(agent));
      if (isHeld === true) await this.#send("acceptMaintenance", {}, () => operator.maintenance.accept());
      if (drain?.drained !== false) return;
      await delay(POLL_MS);
    }
  }

  async #takeDown(agent: string): Promise<void> {
    const { maintenance } = this.#operator;
    const { hostname: host } = await untilAnswered(() => maintenance.agent(agent));
    const machines = [{ hostname: host }];
    await this.#send("schedule", { host }, () => maintenance.add({ machines, start: new Date() }));
    await this.#send("setDown", { host, down: true }, () => maintenance.down(machines));
    await delay(DOWN_MS);
  }

  async #returnAll(): Promise<void> {
    const operator = this.#operator;
    for (const { agentId: agent, hostname: host, drain, machine } of await untilAnswered(() => operator.maintenance.agents())) {
      if (machine?.down === true) await this.#send("setDown", { host, down: false }, () => operator.maintenance.up([{ hostname: host }]));
      if (drain?.drained === false) await this.#send("cancelDrain", { agent }, () => operator.cancelDrain(agent));
      if (drain !== undefined) await this.#send("setActive", { agent, active: true }, () => operator.setAgentActive(agent, true));
    }
  }

  /** A command in doubt is sent again, as a call of its own. */
  #send<K extends CallName>(op: K, value: CallValue<K>, send: () => Promise<unknown>): Promise<void> {
    return untilAnswered(async () => {
      const call = this.#recorder.invoke("operator/admin", op, value);
      try {
        await send();
        call.ok();
      } catch (error) {
        if (isNotDone(error)) return call.fail(String(error));
        call.unknown(String(error));
        throw error;
      }
    });
  }
}

async function untilAnswered<T>(request: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await request();
    } catch {
      await delay(POLL_MS);
    }
  }
}

/** A cluster with a framework in the role `work`, which fills the agents, and a claimant in the role `prod`. */
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { type Claim, claimCall } from "../../../../src/sdk/scheduler/claims.ts";
import { FrameworkInfo_Capability_Type as Capability, TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { AgentDouble, AgentOptions } from "../kit/agent-double.ts";
import { type FrameworkDouble, scalar, task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

export const inRole = (role: string) => ({ roles: [role], failoverTimeout: 3_600, capabilities: [{ type: Capability.MULTI_ROLE }] });
export const resources = (text: string) => Resources.parse(text).value.toMesos();
export const needs = (cpus: number, more: Partial<Claim> = {}): Claim => ({ ids: ["web"], resources: [scalar("cpus", cpus)], ...more });
export const claim = (framework: FrameworkDouble, ...claims: Claim[]) => framework.call({ type: Call_Type.REQUEST, ...claimCall(claims).body });

export function offeredCpus(framework: FrameworkDouble): number {
  const all = [...framework.offers.values()].flatMap((offer) => offer.resources);
  return all.reduce((sum, { name, scalar: amount }) => sum + (name === "cpus" ? amount.value : 0), 0);
}

export class Rig {
  readonly s = new Scenario();
  readonly work: FrameworkDouble;
  readonly agents: AgentDouble[] = [];
  /** The tasks that were ever marked as preempted. */
  readonly #victims = new Set<string>();
  #prod: FrameworkDouble | undefined;

  constructor(info = {}, options = {}) {
    this.work = this.s.subscribe({ ...inRole("work"), ...info }, options);
  }

  /** It subscribes on first use. */
  get prod(): FrameworkDouble {
    return (this.#prod ??= this.s.subscribe(inRole("prod")));
  }

  get victims(): string[] {
    for (const { kill, info } of this.s.tables.tasks.values()) if (kill?.preemption) this.#victims.add(info.taskId?.value ?? "executor");
    return [...this.#victims].sort();
  }

  get claimedOffer() {
    return this.prod.offers.values().find(({ claims }) => claims !== undefined);
  }

  /** Adds an agent with 4 cpus, and launches the tasks on it, oldest first. A number stands for a batch task with that many cpus. */
  agent(tasks: Record<string, number | object>, options: AgentOptions = {}): AgentDouble {
    const hostname = `h${this.agents.length + 1}`;
    const agent = this.s.agent({ hostname, address: `${hostname}:1`, resources: "cpus:4", ...options });
    this.agents.push(agent);
    for (const [id, given] of Object.entries(tasks)) this.launch(agent, id, given);
    return agent;
  }

  launch(agent: AgentDouble, id: string, given: number | object, framework = this.work): void {
    const { cpus = 1, ...more } = typeof given === "number" ? { cpus: given, priority: "batch" } : given;
    const offers = [...framework.offers.values()].filter(({ agentId }) => agentId.value === agent.id).map((offer) => offer.id.value);
    framework.accept([task(id, agent.id, { resources: [scalar("cpus", cpus)], ...more })], offers, 0);
    agent.update(id, TaskState.TASK_RUNNING);
    this.s.advance(1_000);
  }

  end(id: string, state: TaskState = TaskState.TASK_KILLED): void {
    this.agents.find((agent) => agent.id === this.s.taskRow(id).agentId).update(id, state);
    this.s.settle();
  }

  /** Repeats the claims, and declines all ordinary offers to the claimant. */
  wait(seconds: number, ...claims: Claim[]): void {
    for (let i = 0; i < seconds; i++) {
      claim(this.prod, ...claims);
      this.prod.decline(
        3_600,
        [...this.prod.offers.values()].flatMap(({ id, claims: met }) => (met ? [] : [id.value])),
      );
      this.s.advance(1_000);
    }
  }

  setQuota(role: string, { guarantees = {}, limits = {} }): void {
    this.s.operator({ $case: "updateQuota", value: { quotas: [{ role, guarantees, limits }], force: true } });
    this.s.settle();
  }
}

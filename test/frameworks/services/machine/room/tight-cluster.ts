/** Small hosts with the database /web on agent0, and its copy on agent1. It checks I86 at every step. */
import assert from "node:assert/strict";
import { readSnapshot } from "../../../../../src/frameworks/common/waiting/snapshot.ts";
import { Forecaster } from "../../../../../src/frameworks/services/features/capacity/forecaster.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { ListQuery } from "../../../../../src/wire/gen/mesarch/v1/lists.ts";
import { SECOND } from "../volumes/copies/copy-cluster.ts";
import { GuestCluster } from "../volumes/copies/guest-cluster.ts";

export const HOST = { resources: "cpus:2;mem:4096;disk:8192;ports:[31000-31999]" };
export const AUTOMATIC = { durability: { everySeconds: 10, onHostLoss: "recover", leaseSeconds: 30 } };

export class TightCluster extends GuestCluster {
  /** By service: the number of ready instances that it must keep. */
  readonly floors = new Map<string, number>();
  #reads = 0;

  /** `prepare` runs while the cluster has only the hosts of the database and of its copy. */
  static start(fields: object = {}, prepare: (cluster: TightCluster) => void = () => {}, further: number = 1): TightCluster {
    const cluster = new TightCluster([HOST], { rebalanceDelayMs: 3_600_000 }, { watchHosts: true });
    cluster.define(fields);
    cluster.run(5 * SECOND);
    cluster.addAgent(HOST);
    cluster.run(25 * SECOND);
    prepare(cluster);
    for (let added = 0; added < further; added++) cluster.addAgent(HOST);
    cluster.run(SECOND);
    return cluster;
  }

  /** Starts a service on agent1 alone, which must then keep `floor` instances ready. */
  crowd(fields: object = {}, { principal = "", floor = fields["instances"] ?? 3 } = {}): void {
    const others = this.agents.filter(({ id }) => id !== "agent1");
    for (const { id } of others) this.operator("setAgentActive", { agentId: id, active: false });
    const id = this.add({ instances: 3, cpus: 0.5, spread: false, ...fields }, principal);
    for (const { id: agentId } of others) this.operator("setAgentActive", { agentId, active: true });
    assert.deepEqual(new Set(this.listedOn(id)), new Set(["agent1"]));
    this.floors.set(id, floor);
  }

  add(fields: object, principal: string = ""): string {
    this.apply({ id: "worker", ...fields }, { isAdmin: true, force: true, owner: { principal } });
    this.run(15 * SECOND);
    return `/${fields["id"] ?? "worker"}`;
  }

  loseWriter(): void {
    this.powerOff(this.writerHost);
    this.run(SECOND);
  }

  hostsOf(id: string = "/worker"): string {
    return this.listedOn(id).sort().join(" ").replaceAll("agent", "");
  }

  launchesOf(id: string = "/worker"): number {
    return [...this.tasks.values()].filter(({ env }) => env["MARATHON_APP_ID"] === id).length;
  }

  problems(kind: string, id: string = "/web") {
    return serviceProblems(this.service(id), this.now).filter((problem) => problem.kind === kind);
  }

  /** Runs one round of the forecast, and returns how often it has read the agents. */
  async forecast(forecaster = this.forecaster()): Promise<number> {
    const before = this.#reads;
    await forecaster.round();
    return this.#reads - before;
  }

  forecaster(clock = { now: () => this.now }): Forecaster {
    const query = ($case, value = {}) => this.scenario.operator({ $case, value }, { principal: "" }).response.answer.value;
    const operator = {
      searchAgents: (given, _, extras) => (this.#reads++, [query("listAgents", { query: ListQuery.fromPartial(given), ...extras }).agents]),
      roles: async () => query("listRoles").roles,
      quotas: async () => query("listQuotas").quotas,
    };
    const machine = { clock: { ...clock, after: (_, run: () => void) => setImmediate(run) }, read: (use) => this.machine.command(this.now, use) };
    return new Forecaster({ machine, cluster: { read: () => readSnapshot(operator) }, operator, log: console, signal: new AbortController().signal });
  }

  protected override step(): void {
    super.step();
    for (const [id, floor] of this.floors) {
      const serving = this.liveTasks(id).filter(
        ({ agent, killedAt, status }) => agent.isReachable && killedAt === undefined && status.state === TaskState.TASK_RUNNING,
      );
      assert(serving.length >= floor, `I86: ${id} has ${serving.length} running instances, and must keep ${floor}`);
    }
  }
}

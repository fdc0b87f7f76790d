/** A simulated cluster whose agents report host paths. Every image has a `VOLUME` at /data, and /nfs is a network share. */
import assert from "node:assert/strict";
import { dataMountsOf } from "../../../../../src/agent/runs/image-facts.ts";
import { IMAGE_LABEL } from "../../../../../src/core/model/labels.ts";
import { releaseHome } from "../../../../../src/frameworks/services/machine/commands/release-home.ts";
import type { Notice } from "../../../../../src/frameworks/services/views.ts";
import { TaskState, type TaskStatus } from "../../../../../src/sdk/index.ts";
import type { AgentOptions, ScriptedAgent } from "../../../kit/scripted-agent.ts";
import { SimulatedCluster, type SimulatedTask } from "../../driver.ts";
import { oneOffAppOf } from "../../../../../src/frameworks/services/launch/one-off.ts";
import { setFailedLinks } from "../../../../../src/frameworks/services/machine/instances/cut-off.ts";
import { renewOneOff, startOneOff } from "../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { FailedLinks } from "../../../../../src/wire/gen/mesarch/v1/links.ts";

export const MINUTE = 60_000;

export function mounting(value: string, volumes: readonly object[] = []): object {
  return { container: { type: "DOCKER", docker: { image: "app", parameters: [{ key: "volume", value }] }, volumes } };
}

export const DATABASE = mounting("/srv/db:/data");
export const LOGGER = mounting("/srv/logs:/logs");

export class HomeCluster extends SimulatedCluster {
  /** Agents of 0.6.0 do not. */
  reportsPaths = true;
  /** The most tasks of one index of /web that have been on one agent at the same time. */
  mostWriters = 0;

  constructor(agents: number | readonly AgentOptions[] = 3) {
    super(agents, {}, { watchHosts: true });
  }

  /** Starts /web on the last agent, which is not the first choice of a later launch. */
  static running(fields: object, agents: number | readonly AgentOptions[] = 3, reportsPaths: boolean = true): HomeCluster {
    const cluster = new HomeCluster(agents);
    cluster.reportsPaths = reportsPaths;
    const others = cluster.agents.slice(0, -1);
    for (const agent of others) cluster.setActive(agent, false);
    cluster.deploy(fields);
    for (const agent of others) cluster.setActive(agent, true);
    cluster.run(1_000);
    assert.equal(cluster.service().health.state, "healthy");
    return cluster;
  }

  get home(): ScriptedAgent {
    return this.agents.at(-1)!;
  }

  deploy(fields: object): void {
    this.apply(fields, { force: true });
    this.run(MINUTE);
  }

  setActive({ id }: ScriptedAgent, active: boolean): void {
    this.operator("setAgentActive", { agentId: id, active });
  }

  /** Blocks or repairs the tunnel of an agent, and informs the framework as its poll of the masters does. */
  setCutOff({ id }: ScriptedAgent, isCutOff: boolean = true): void {
    const { tables } = this.scenario;
    const network = { subnet: 0, endpoint: 0, generation: 0, problem: "", isCutOff };
    tables.apply({ table: "agents", id, record: { ...tables.agents.get(id), network } });
    const cutOff = this.agents.flatMap((agent) => (tables.agents.get(agent.id)?.network?.isCutOff ? [{ agentId: agent.id }] : []));
    this.command((state) => setFailedLinks(state, FailedLinks.fromPartial({ cutOff })));
  }

  startCommand(id: string = "/web"): string {
    const { app, version } = this.service(id);
    const command = { cmd: "look", tty: false, timeLimitSeconds: 600 };
    return this.command((state) => startOneOff(state, { ...command, app: oneOffAppOf(app, command), version })).taskId;
  }

  /** Passes time as a caller that waits for the command does. Returns the command's agent, if it was launched. */
  awaitCommand(taskId: string, seconds: number): ScriptedAgent | undefined {
    for (let i = 0; i < seconds; i++) {
      this.command((state) => renewOneOff(state, taskId));
      this.run(1_000);
    }
    return this.tasks.get(taskId)?.agent;
  }

  release(): void {
    this.command((state) => releaseHome(state, "/web", { index: 0, agentId: this.home.id }));
    this.run(MINUTE);
  }

  /** Where the ready instances are, by index. */
  places(id: string = "/web"): string[] {
    return this.instances(id).flatMap(({ isReady, agentId }) => (isReady ? [agentId === this.home.id ? "home" : "away"] : []));
  }

  /** Whether any task of /web has ever been on another agent. */
  hasStrayed(): boolean {
    return this.tasks.values().some(({ env, agent }) => env["MARATHON_APP_ID"] === "/web" && agent !== this.home);
  }

  notice(code: Notice["code"]): string {
    return this.service().notices!.find((notice) => notice.code === code)?.message ?? "";
  }

  override onLaunch(task: SimulatedTask): void {
    super.onLaunch(task);
    const index = "MESARCH_INSTANCE_INDEX";
    const writers = this.liveTasks("/web").filter(({ agent, env }) => agent === task.agent && env[index] === task.env[index]);
    this.mostWriters = Math.max(this.mostWriters, writers.length);
  }

  override report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    const local = dataMountsOf(task.info).filter(({ source }) => !source.startsWith("/nfs"));
    const hostPaths = local.map(({ source, target }) => ({ path: source, isVolume: target === "/data" }));
    const value = JSON.stringify({ volumes: [], ports: [], ...(this.reportsPaths && { hostPaths }) });
    super.report(task, changes.state === TaskState.TASK_RUNNING ? { ...changes, labels: { labels: [{ key: IMAGE_LABEL, value }] } } : changes);
  }
}

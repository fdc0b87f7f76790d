/** Plays the leader and the framework for one agent: makes volumes, launches tasks with copy instructions, and collects their statuses. */
import { randomBytes } from "node:crypto";
import { copyLabel, reportIn } from "../../../src/core/model/volumes/copy-labels.ts";
import type { CopyInstruction, CopyReport, SetAddress } from "../../../src/core/model/volumes/copy-tasks.ts";
import { INSTANCE_LABEL } from "../../../src/core/model/labels.ts";
import { OWNER_LABEL } from "../../../src/core/model/access/task-owner.ts";
import { stateName } from "../../../src/core/model/task-state.ts";
import type { AgentMessage, ExecutorMessage, FrameworkMessage, TaskUpdate } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { OperationRecord } from "../../../src/wire/gen/mesarch/v1/operations.ts";
import type { RunGrant } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { FrameworkInfo, type Offer_Operation, type Resource, TaskInfo, type TaskStatus } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { create, reserve, reserved, volume } from "../../core/master/operations/builders.ts";
import type { Order } from "../agent-master.ts";

export const LINEAGE = "lineage-1";
export const KEEP = { hourly: 2, daily: 1 };

export type Action = {
  [A in CopyInstruction["action"]]: Partial<Extract<CopyInstruction, { action: A }>> & { action: A };
}[CopyInstruction["action"]];

export interface LaunchOptions {
  readonly command?: string;
  readonly principal?: string;
  readonly owner?: string;
  readonly service?: string;
  readonly task?: Partial<TaskInfo>;
  readonly grant?: RunGrant | undefined;
}

export class LaunchedTask {
  readonly launchId = randomBytes(16).toString("hex");
  readonly statuses: TaskStatus[] = [];

  get state(): string {
    return this.states.at(-1) ?? "TASK_STAGING";
  }

  get states(): string[] {
    return this.statuses.map(({ state }) => stateName(state!));
  }

  get report(): CopyReport | undefined {
    return reportIn(this.statuses.at(-1));
  }
}

export class CopyLeader {
  readonly agentId: string;
  address = "";
  /** Who acknowledges updates. With "nobody" they are not received either. */
  receiver: "framework" | "master" | "nobody" = "framework";
  readonly tasks = new Map<string, LaunchedTask>();
  /** What the agent has sent to the framework, apart from statuses. */
  readonly messages: FrameworkMessage[] = [];
  volumes: Resource[] = [];
  #send: (order: Order) => void = () => {};
  #version = 0;

  constructor(agentId: string) {
    this.agentId = agentId;
  }

  get set(): SetAddress {
    return { agentId: this.agentId, address: this.address, volumeId: `${this.agentId}-data` };
  }

  /** Begins a session, in which the agent's messages must be passed to `receive`. */
  lead(send: (order: Order) => void): void {
    this.#send = send;
    send({ $case: "lead", value: { pingTimeoutMs: 0 } });
  }

  receive({ body }: AgentMessage): void {
    if (body?.$case === "report") this.#send({ $case: "confirm", value: { agentId: this.agentId, term: 0 } });
    if (body?.$case === "update") this.#update(body.value);
    if (body?.$case === "frameworkMessage") this.messages.push(body.value);
  }

  message(value: ExecutorMessage): void {
    this.#send({ $case: "executorMessage", value });
  }

  /** Ends an outage. */
  resume(): void {
    this.receiver = "framework";
    this.#send({ $case: "resendUpdates", value: { frameworkId: "framework-1" } });
  }

  /** Creates a volume at each of the paths. */
  createVolumes(paths: readonly string[] = ["data"], owner: string = "alice", mebibytes: number = 64, { isOpen = false } = {}): void {
    const principal = isOpen ? undefined : "services";
    const disk = (size: number): Resource => {
      const { reservations, ...rest } = reserved("disk", size, ["db"], principal);
      return { ...rest, reservations: [{ ...reservations[0]!, labels: { labels: [{ key: OWNER_LABEL, value: owner }] } }] };
    };
    this.volumes = paths.map((containerPath) => {
      const made = volume(`${this.agentId}-${containerPath}`, mebibytes, principal, disk(mebibytes));
      return { ...made, disk: { ...made.disk, volume: { ...made.disk!.volume!, containerPath } } };
    });
    this.operate(reserve([disk(mebibytes * paths.length)]));
    this.operate(create(this.volumes));
  }

  operate(info: Offer_Operation): void {
    const operation = { uuid: randomBytes(16).toString("hex"), agentId: this.agentId, version: (this.#version += 1) };
    this.#send({ $case: "operation", value: { ...OperationRecord.fromPartial(operation), info } });
  }

  /** The instruction has generation 1 unless it names another. */
  launch(
    action: Action | undefined,
    { command = "true", principal = "services", owner = "alice", service, task: more, grant }: LaunchOptions = {},
  ): LaunchedTask {
    const launched = new LaunchedTask();
    const { launchId } = launched;
    const instruction = action && ({ lineage: LINEAGE, generation: 1, keep: KEEP, ...action } as CopyInstruction);
    const labels = [{ key: OWNER_LABEL, value: owner }, ...(instruction === undefined ? [] : [copyLabel(instruction)])];
    if (service !== undefined) labels.unshift({ key: INSTANCE_LABEL, value: `${service} #0` });
    const task = TaskInfo.fromPartial({
      name: "task",
      taskId: { value: launchId },
      command: { value: command },
      labels: { labels },
      resources: [{ name: "cpus", type: 0, scalar: { value: 0.1 } }],
    });
    if (action?.action !== "read") task.resources.push(...this.volumes);
    const framework = FrameworkInfo.fromPartial({ user: "", name: "test", principal, id: { value: "framework-1" } });
    this.tasks.set(launchId, launched);
    const launch = { launchId, framework, grant, task: { ...task, ...more }, traceparent: "", role: "db", reservationsVersion: this.#version };
    this.#send({ $case: "launch", value: launch });
    return launched;
  }

  kill({ launchId }: LaunchedTask, graceMs: number = 0): void {
    this.#send({ $case: "kill", value: { launchId, graceMs } });
  }

  #update({ launchId, status }: TaskUpdate): void {
    if (this.receiver === "nobody") return;
    if (this.receiver === "framework") this.tasks.get(launchId)?.statuses.push(status!);
    this.#send({ $case: "acknowledge", value: { launchId, uuid: status!.uuid!, byMaster: this.receiver === "master" } });
  }
}

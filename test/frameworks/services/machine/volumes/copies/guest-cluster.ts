/** The harness with agents that follow section 24. The holder is `/web`. */
import assert from "node:assert/strict";
import { imageFactsOf } from "../../../../../../src/agent/runs/image-facts.ts";
import { IMAGE_LABEL, labelOf, REQUIRES_VOLUMES_LABEL } from "../../../../../../src/core/model/labels.ts";
import { GUEST_LABEL, type GuestInstruction, HOLDER_GONE_LABEL } from "../../../../../../src/core/model/volumes/shared-volumes.ts";
import type { ApplyOptions } from "../../../../../../src/frameworks/services/machine/commands/apply.ts";
import type { ChangeResult } from "../../../../../../src/frameworks/services/views.ts";
import { isTerminal, TaskState, type TaskStatus } from "../../../../../../src/sdk/index.ts";
import type { AgentOptions } from "../../../../kit/scripted-agent.ts";
import type { SimulatedTask } from "../../../driver.ts";
import { CopyCluster, SECOND, VOLUME } from "./copy-cluster.ts";

const HOLDER_GONE = { labels: [{ key: HOLDER_GONE_LABEL, value: "true" }] };

export function holder(fields: object = {}): object {
  return { id: "web", cmd: "idle", cpus: 0.1, mem: 32, ...VOLUME, durability: { everySeconds: 10 }, ...fields };
}

export function guest(id: string, fields: object = {}): object {
  const container = { docker: { image: "app" }, volumes: [{ containerPath: "/files", sharedPath: "data/files" }] };
  return { id, cmd: "serve", cpus: 1, mem: 256, minReadySeconds: 0, volumesFrom: "web", container, ...fields };
}

export function guestInstructionOf({ info }: SimulatedTask): GuestInstruction | undefined {
  const label = labelOf(info, GUEST_LABEL);
  return label === undefined ? undefined : (JSON.parse(label) as GuestInstruction);
}

export class GuestCluster extends CopyCluster {
  /** The `VOLUME`s of the guests' image. */
  imageVolumes: string[] = [];
  /** The guests that an agent has refused, because their holder was not running there. */
  refusals = 0;

  static with(apps: readonly object[], agents: number | AgentOptions[] = 3): GuestCluster {
    const cluster = new GuestCluster(agents);
    cluster.deploy(apps);
    return cluster;
  }

  static usual(holderFields: object = {}): GuestCluster {
    return GuestCluster.with([holder(holderFields), guest("app", { instances: 2 }), guest("worker")]);
  }

  deploy(apps: readonly object[], options: Partial<ApplyOptions> = {}): ChangeResult {
    const result = this.apply({ id: "/", apps }, { isAdmin: true, force: true, ...options });
    this.run(20 * SECOND);
    return result;
  }

  get guests(): SimulatedTask[] {
    return this.liveTasks().filter((task) => guestInstructionOf(task) !== undefined);
  }

  /** The hosts of the instances that discovery lists. */
  listedOn(...ids: string[]): (string | undefined)[] {
    return ids.flatMap((id) => this.machine.queries.readyInstances(id)!.map(({ host }) => host));
  }

  override report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    const instruction = guestInstructionOf(task);
    if (instruction !== undefined && task.status.state === TaskState.TASK_STAGING && changes.state === TaskState.TASK_RUNNING) {
      return super.report(task, this.#admit(task, instruction));
    }
    if (isTerminal(changes.state)) {
      const own = this.guests.filter((each) => guestInstructionOf(each)!.holder === task.id);
      for (const each of own) super.report(each, { state: TaskState.TASK_KILLED, labels: HOLDER_GONE });
    }
    super.report(task, changes);
  }

  #admit(task: SimulatedTask, instruction: GuestInstruction): Partial<TaskStatus> {
    const found = this.tasks.get(instruction.holder);
    assert.equal(found?.agent, task.agent, "a guest is launched on another agent than its holder");
    if (found.status.state !== TaskState.TASK_RUNNING || found.killedAt !== undefined) {
      this.refusals += 1;
      return { state: TaskState.TASK_DROPPED, labels: HOLDER_GONE };
    }
    const volumes = this.imageVolumes.filter((path) => instruction.mounts.every(({ target }) => target !== path));
    const isRefused = volumes.length > 0 && labelOf(task.info, REQUIRES_VOLUMES_LABEL) !== undefined;
    const labels = { labels: [{ key: IMAGE_LABEL, value: JSON.stringify(imageFactsOf(task.info, { volumes })) }] };
    return { state: isRefused ? TaskState.TASK_ERROR : TaskState.TASK_RUNNING, labels };
  }
}

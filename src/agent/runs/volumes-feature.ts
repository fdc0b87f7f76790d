/** Connects persistent volumes to the agent's loop: their changes on disk, and their use by tasks. */
import type { ExecutorSessions } from "../../api/agent/executor-sessions.ts";
import type { StepResult } from "../../core/agent/step.ts";
import type { CopiesFeature } from "../copies/copies-feature.ts";
import type { AgentContext, Feature } from "../feature.ts";
import type { OutputOf } from "../outputs.ts";
import { changeVolumes } from "../volume-changes.ts";
import { LaunchVolumes, type LaunchVolumesOptions } from "./launch-volumes.ts";

export interface VolumesFeatureDeps {
  readonly executors: ExecutorSessions;
  readonly copies: Pick<CopiesFeature, "copies" | "volumeDestroyed">;
  readonly onProblem: LaunchVolumesOptions["onProblem"];
}

export class VolumesFeature implements Feature {
  /** Undefined if tasks do not see their volumes. */
  readonly launchVolumes: LaunchVolumes | undefined;
  readonly #context: AgentContext;
  readonly #deps: VolumesFeatureDeps;

  constructor(context: AgentContext, deps: VolumesFeatureDeps) {
    const { ports, state, deliver } = context;
    const { copies } = deps.copies;
    this.#context = context;
    this.#deps = deps;
    this.launchVolumes =
      ports.taskVolumes &&
      new LaunchVolumes({
        state,
        deliver,
        volumes: ports.taskVolumes,
        containers: ports.containers,
        requireUsable: copies && ((volumes) => copies.requireUsable(volumes)),
        sandbox: (runId) => ports.sandboxes.path(runId),
        send: (output) => deps.executors.say(output),
        onProblem: deps.onProblem,
      });
  }

  recovered(): void {
    this.launchVolumes?.begin();
  }

  afterStep({ ended }: StepResult): void {
    for (const { task } of ended) this.launchVolumes?.taskEnded(task);
  }

  /** A launch waits until the volumes of its tasks are in the executor's sandbox. */
  sendToExecutor(output: OutputOf<"toExecutor" | "closeExecutor">): void {
    if (this.launchVolumes === undefined) this.#deps.executors.say(output);
    else this.launchVolumes.send(output);
  }

  change(output: OutputOf<"changeVolumes">): void {
    // It rejects only when the agent stops. The next process repeats the changes.
    this.#change(output).catch(() => {});
  }

  async #change({ uuid, ...changes }: OutputOf<"changeVolumes">): Promise<void> {
    const { ports, signal, deliver } = this.#context;
    const { volumes, clock, random, telemetry } = ports;
    for (const volume of changes.destroy) this.#deps.copies.volumeDestroyed(volume);
    const options = volumes && { volumes, clock, random, signal, log: telemetry.log };
    const warning = options === undefined ? "This agent keeps no volumes on disk" : await changeVolumes(changes, options);
    deliver({ kind: "volumesChanged", uuid, warning });
  }
}

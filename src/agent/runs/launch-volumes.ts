/** Connects the persistent volumes among the resources of launches to the host: custom executors, size limits and the files API. */
import type { Input } from "../../core/agent/input.ts";
import type { Output } from "../../core/agent/output.ts";
import { type AgentState, type AgentTask, type ConnectionId, isMember, livingIn, type Run } from "../../core/agent/state.ts";
import type { Containers } from "../../core/interfaces/containers.ts";
import type { RunningRun, RunVolumes, TaskVolumes } from "../../core/interfaces/task-volumes.ts";
import { instructionOf } from "../../core/model/volumes/copy-labels.ts";
import type { CopyInstruction } from "../../core/model/volumes/copy-tasks.ts";
import { guestInstructionOf } from "../../core/model/volumes/guest-label.ts";
import { volumeKey, type VolumeMount, volumeMountsOf, type VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { describeError } from "./preparation/pipeline.ts";

type StreamOutput = Extract<Output, { kind: "toExecutor" | "closeExecutor" }>;

export interface LaunchVolumesOptions {
  readonly state: Readonly<AgentState>;
  readonly volumes: TaskVolumes;
  readonly containers: Pick<Containers, "killForDisk">;
  /** Rejects if a volume is a copy, or sealed (21.2). */
  readonly requireUsable?: ((volumes: readonly VolumeSpec[]) => Promise<void>) | undefined;
  readonly sandbox: (runId: string) => string;
  readonly send: (output: StreamOutput) => void;
  readonly deliver: (input: Input) => void;
  readonly onProblem: (runId: string, what: string, error: unknown) => void;
}

/** The volumes among the task's resources. */
export function heldMountsOf(task: AgentTask): VolumeMount[] {
  return task.resources.hasTraits ? volumeMountsOf(task.accepted.task?.resources ?? []) : [];
}

/** The volumes that the task sees. One that fetches or seals snapshots only holds its volumes (21.9). */
export function mountsOf(task: AgentTask): VolumeMount[] {
  const held = heldMountsOf(task);
  return held.length === 0 || (instructionIn(task)?.action ?? "write") === "write" ? held : [];
}

/** Returns undefined if the task has no copy instruction. */
export function instructionIn({ accepted, host }: AgentTask): CopyInstruction | undefined {
  const instruction = host === undefined ? instructionOf(accepted.task) : undefined;
  return instruction?.ok === true ? instruction.value : undefined;
}

/** Returns undefined if the launch has no volumes within reach. The tasks of a custom executor get theirs when they are delivered. */
export function runVolumesOf(task: AgentTask, sandbox: (runId: string) => string): RunVolumes | undefined {
  const own = mountsOf(task);
  const executor = task.host === task.run ? undefined : task.host?.executor;
  const mounts = executor === undefined ? [] : mountsOf(executor);
  const guest = task.holder && { held: mountsOf(task.holder), mounts: guestInstructionOf(task.accepted.task)!.mounts };
  if (own.length + mounts.length === 0 && guest === undefined) return undefined;
  return { own, guest, group: executor && { runId: executor.run.id, sandbox: sandbox(executor.run.id), mounts } };
}

/** Only a mount can be read-only, and only a container has mounts of its own. */
export function needsContainerForVolumes(run: Run): boolean {
  return livingIn(run).some((task) => instructionIn(task)?.action === "read" || mountsOf(task).some(({ isReadOnly }) => isReadOnly));
}

export class LaunchVolumes {
  readonly #options: LaunchVolumesOptions;
  readonly #streams = new KeyedQueue<ConnectionId>();
  readonly #runs = new KeyedQueue();

  constructor(options: LaunchVolumesOptions) {
    this.#options = options;
  }

  /** Call it once the state is recovered. */
  begin(): void {
    const { state, volumes } = this.#options;
    for (const task of state.tasks.values()) if (task.ended) this.taskEnded(task);
    volumes.measure(
      () => this.#users().map(({ mount }) => mount.volume),
      (volume) => this.#killWriters(volume),
    );
  }

  /** Holds back a launch, and what follows it on its stream, until the volumes of its tasks are in the executor's sandbox. */
  send(output: StreamOutput): void {
    const { send } = this.#options;
    const launched = launchedBy(output);
    const hasVolumes = launched.some(({ resources }) => resources.some(({ disk }) => disk?.persistence !== undefined));
    if (!hasVolumes && !this.#streams.has(output.connection)) return send(output);
    const run = this.#options.state.connections.get(output.connection);
    const tasks = launched.flatMap(({ taskId }) => run?.members.get(taskId?.value ?? "") ?? []);
    // The stream was replaced meanwhile, and the tasks are sent again on the new one.
    if (hasVolumes && tasks.length === 0) return;
    void this.#streams.run(output.connection, async () => {
      if (!hasVolumes || (await this.#attach(tasks))) send(output);
    });
  }

  /** Takes the volumes of a task away from its custom executor, unless another task of that executor uses them there. */
  taskEnded(task: AgentTask): void {
    const { volumes, onProblem } = this.#options;
    const { run } = task;
    if (!isMember(task)) return;
    for (const mount of mountsOf(task)) {
      const detach = async (): Promise<void> => {
        if (!this.#mountsAt(run, mount.path).some((other) => isSameMount(other, mount))) await volumes.detach(this.#running(run), mount);
      };
      this.#runs.run(run.id, detach).catch((error: unknown) => onProblem(run.id, "detach a volume from", error));
    }
  }

  /** Returns the volumes that the files API shows in the sandbox of a run: those of its launches that have not ended. */
  shownIn(runId: string): { readonly path: string; readonly directory: string }[] {
    const { state, volumes } = this.#options;
    const run = state.runs.get(runId);
    return [...new Set([...livingIn(run), ...(run?.livingMembers ?? [])])].flatMap(mountsOf).flatMap(({ volume, path }) => {
      const directory = volumes.directoryOf(volume);
      return directory === undefined ? [] : [{ path, directory }];
    });
  }

  /** Returns false after it has made the tasks fail. */
  async #attach(tasks: readonly AgentTask[]): Promise<boolean> {
    const { volumes, deliver } = this.#options;
    const { run } = tasks[0]!;
    const attachAll = async (): Promise<void> => {
      await this.#options.requireUsable?.(tasks.flatMap(mountsOf).map(({ volume }) => volume));
      // A volume of a task that has ended may be destroyed by now, and must not be created again.
      for (const task of tasks) for (const mount of mountsOf(task)) if (!task.ended) await volumes.attach(this.#running(run), mount);
    };
    try {
      await this.#runs.run(run.id, attachAll);
      return true;
    } catch (error) {
      for (const { accepted } of tasks) deliver({ kind: "attachFailed", launchId: accepted.launchId, reason: describeError(error) });
      return false;
    }
  }

  #killWriters(volume: VolumeSpec): void {
    const { containers, onProblem } = this.#options;
    // The size may have changed since the measurement began.
    const writers = this.#users().filter(
      ({ mount }) => !mount.isReadOnly && volumeKey(mount.volume) === volumeKey(volume) && mount.volume.bytes === volume.bytes,
    );
    // The default executor has no process: its tasks write to its volumes.
    const runs = writers.flatMap(({ task: { run } }) => [run, ...[...run.livingMembers].map((member) => member.run)]);
    for (const { id, phase } of new Set(runs)) {
      if (phase === "running") containers.killForDisk?.(id, volume.bytes).catch((error: unknown) => onProblem(id, "kill", error));
    }
  }

  #users(): { readonly task: AgentTask; readonly mount: VolumeMount }[] {
    return [...this.#options.state.tasks.values()].flatMap((task) => (task.ended ? [] : mountsOf(task).map((mount) => ({ task, mount }))));
  }

  #mountsAt(run: Run, path: string): VolumeMount[] {
    return livingIn(run)
      .flatMap(mountsOf)
      .filter((mount) => mount.path === path);
  }

  #running({ id }: Run): RunningRun {
    return { runId: id, sandbox: this.#options.sandbox(id) };
  }
}

function isSameMount(a: VolumeMount, b: VolumeMount): boolean {
  return volumeKey(a.volume) === volumeKey(b.volume) && a.isReadOnly === b.isReadOnly;
}

function launchedBy(output: StreamOutput): readonly TaskInfo[] {
  const { launch, launchGroup } = output.kind === "toExecutor" ? output.event : {};
  return launch?.task === undefined ? (launchGroup?.taskGroup?.tasks ?? []) : [launch.task];
}

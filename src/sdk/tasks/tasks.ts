/** Tasks, offers and states in plain values. */
import { randomUUID } from "node:crypto";
import { fromMilliseconds } from "../../core/model/duration.ts";
import { exitStatusOf } from "../../core/model/exit-status.ts";
import { coalesce, NO_RANGES, type Ranges, unionOf } from "../../core/model/resources/ranges.ts";
import {
  type CommandInfo_URI,
  type ContainerInfo,
  type DurationInfo,
  TaskInfo,
  type TaskState,
  Value_Type,
  type Offer,
  type Offer_Operation_LaunchGroup,
  type Resource,
  type TaskStatus,
  TaskStatus_Reason,
} from "../../wire/gen/mesos/v1/mesos.ts";
import { invalidArgument, listOf, numberOf, objectOf, stringOf } from "../arguments.ts";
import { completeMessage, type DeepPartial } from "../messages.ts";
import { type CommandLine, commandLine } from "./command-line.ts";
import { containerOf, type ContainerOptions, hostPorts } from "./container.ts";
import { type HealthCheckOptions, healthCheckOf } from "./health.ts";
import { countFitting } from "./matching.ts";
import { isPriority, type Priority } from "../../core/model/offers/priority.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export { isTerminal, stateName as taskStateName } from "../../core/model/task-state.ts";

export interface CommandTaskOptions {
  /** Unique among the framework's live tasks; letters, digits, `-`, `_`, `.`. Default: the name and a random part. */
  readonly id?: string;
  /** The display name. Default "task". */
  readonly name?: string;
  /** A string for `/bin/sh -c`, or a program and its arguments, which are run without a shell. Default: the image's command. */
  readonly command?: CommandLine;
  /** Cores; default 0.1. */
  readonly cpus?: number;
  /** MiB of memory; default 32. */
  readonly mem?: number;
  /** MiB of disk; default 0: none reserved. */
  readonly disk?: number;
  /** Whole devices; default 0. */
  readonly gpus?: number;
  /** The amounts to take from revocable resources, such as `["cpus"]`. The framework needs the capability REVOCABLE_RESOURCES. */
  readonly revocable?: readonly ("cpus" | "mem" | "disk")[];
  /** A `batch` task may be preempted for a higher priority. Default: the priority of the role, which is `normal` unless it was set. */
  readonly priority?: Priority | undefined;
  readonly env?: Readonly<Record<string, string>>;
  /** Files to fetch into the sandbox first: `http`, `https` or `file` URIs, or Mesos `URI` messages for more options. Archives are unpacked. */
  readonly uris?: readonly (string | CommandInfo_URI)[];
  /** The user that the task runs as. Default: the framework's user. */
  readonly user?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** Container settings, such as an image. Default: the task runs as a process on the host. */
  readonly container?: ContainerOptions | undefined;
  /** Gives the task a terminal, to which `mesarch task attach` connects. Default false: the task has no input. */
  readonly tty?: boolean;
  /** Between TERM and KILL, in milliseconds. Default: the cluster's, 3,000. */
  readonly killGraceMs?: number;
  /** The task is killed if it runs longer than this, in milliseconds. Default: no limit. */
  readonly maxCompletionMs?: number;
  /** Status updates then report `healthy`, and the task is killed after repeated failures. Default: no health check. */
  readonly healthCheck?: HealthCheckOptions;
}

/**
 * A task that runs one command.
 *
 *     commandTask({ name: "web", command: ["./serve", "--port", "8080"], cpus: 1, mem: 256, env: { LEVEL: "info" } })
 *
 * Throws `MesarchError` "invalid" if an amount or a duration is not a number.
 */
export function commandTask(options: CommandTaskOptions): TaskInfo {
  checkOptions("commandTask", options, keys.COMMAND_TASK);
  return buildTask(options);
}

/** @internal For builders that have checked the keys of their own options. */
export function buildTask(options: CommandTaskOptions): TaskInfo {
  const name = stringOf("name", objectOf("options", options).name ?? "task");
  const { cpus = 0.1, mem = 32, disk = 0, gpus = 0 } = options;
  const amounts: Record<string, number> = { cpus, mem, disk, gpus };
  const revocable = listOf<string>("revocable", options.revocable ?? []);
  const ranges = hostPorts(objectOf("container", options.container ?? {}));
  const task = {
    name,
    taskId: { value: options.id ?? `${name.replace(/[^\w.-]/g, "-")}-${randomUUID().slice(0, 8)}` },
    resources: [
      ...Object.entries(amounts)
        .map(([resource, amount]) => scalarResource(resource, amount))
        .filter(({ scalar }) => scalar!.value! > 0)
        .map((resource) => (revocable.includes(resource.name!) ? { ...resource, revocable: {} } : resource)),
      ...(ranges.length > 0 ? [{ name: "ports", type: Value_Type.RANGES, ranges: { range: ranges } }] : []),
    ],
    command: {
      ...(options.command === undefined ? { shell: false } : commandLine(options.command)),
      user: options.user,
      environment: environment(options.env),
      uris: listOf("uris", options.uris ?? []).map((uri) => (typeof uri === "string" ? { value: uri } : uri)),
    },
    container: container(options),
    priority: checkedPriority(options.priority),
    labels: options.labels === undefined ? undefined : { labels: pairs(objectOf("labels", options.labels), "key") },
    killPolicy: options.killGraceMs === undefined ? undefined : { gracePeriod: duration(numberOf("killGraceMs", options.killGraceMs)) },
    maxCompletionTime: options.maxCompletionMs === undefined ? undefined : duration(numberOf("maxCompletionMs", options.maxCompletionMs)),
    healthCheck: options.healthCheck === undefined ? undefined : healthCheckOf(options.healthCheck),
  };
  return TaskInfo.fromPartial(completeMessage<TaskInfo>("mesos.v1.TaskInfo", task, ""));
}

export function checkedPriority(value: unknown): Priority | undefined {
  if (value === undefined || isPriority(value)) return value;
  throw invalidArgument("priority", "batch, normal or critical", value);
}

/** Whether the master is ending, or has ended, the task to make room for a higher priority. */
export function wasPreempted(status: TaskStatus | undefined): boolean {
  return status?.reason === TaskStatus_Reason.REASON_CONTAINER_PREEMPTED;
}

function container({ container: wanted, tty }: CommandTaskOptions): ContainerInfo | undefined {
  if (wanted === undefined && tty !== true) return undefined;
  return { ...containerOf(wanted ?? {}), ttyInfo: tty === true ? {} : undefined };
}

function environment(env: CommandTaskOptions["env"]): { variables: { name: string; value: string }[] } | undefined {
  return env === undefined ? undefined : { variables: pairs(objectOf("env", env), "name") };
}

function pairs<K extends "key" | "name">(
  values: Readonly<Record<string, string>>,
  key: K,
): ({ [P in K]: string } & { value: string })[] {
  return Object.entries(values).map(([name, value]) => ({ [key]: name, value }) as { [P in K]: string } & { value: string });
}

/** Creates a scalar resource: cpus, mem (MiB), disk (MiB), gpus or a custom one. */
export function scalarResource(name: string, amount: number): Resource {
  return { name: stringOf("name", name), type: Value_Type.SCALAR, scalar: { value: numberOf(name, amount) }, reservations: [] };
}

/** Converts milliseconds to the wire form of a duration. */
export function duration(ms: number): DurationInfo {
  return fromMilliseconds(Math.round(ms));
}

interface WithResources {
  readonly resources: readonly Resource[];
}

/**
 * Sums the amounts of offers or of lists of resources, by name.
 *
 *     const { cpus = 0, mem = 0 } = amounts(offer);
 */
export function amounts(...sources: readonly WithResources[]): { [name: string]: number } {
  return Object.fromEntries(sumsOf(sources.map((source) => resourcesOf("offer", source))));
}

/** Sums scalars by name. It uses a Map, because a resource name may collide with an inherited property of a plain object. */
function sumsOf(sources: readonly WithResources[]): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const { resources } of sources) {
    for (const { name = "", scalar } of resources) {
      // Round to thousandths, as the cluster does, so that three times 0.1 is 0.3.
      const sum = (sums.get(name) ?? 0) + (scalar?.value ?? 0);
      sums.set(name, Math.round(sum * 1_000) / 1_000);
    }
  }
  return sums;
}

/**
 * How many tasks, or task groups, of this size fit the offer: at most one if it needs particular ports or items of a set. An
 * executor counts once for all tasks, once for each group, and not at all if the offer lists it as running. A task that
 * names no reservation may use those without labels, but never a volume, a PATH or MOUNT disk, or revocable resources.
 */
export function fits(offer: Offer, task: DeepPartial<TaskInfo> | DeepPartial<Offer_Operation_LaunchGroup>): number {
  const { executor, taskGroup } = objectOf("task", task) as Offer_Operation_LaunchGroup;
  const available = resourcesOf("offer", offer);
  const executorId = executor?.executorId?.value;
  const isRunning = executorId !== undefined && listOf("offer.executorIds", offer.executorIds ?? []).some((id) => id?.value === executorId);
  const ofExecutor = isRunning ? [] : resourcesOf("task.executor", executor ?? {}).resources;
  if (!taskGroup) return countFitting(available.resources, [resourcesOf("task", task).resources], ofExecutor);
  const members = listOf("taskGroup.tasks", taskGroup.tasks).map((member, i) => resourcesOf(`taskGroup.tasks[${i}]`, member).resources);
  return countFitting(available.resources, [...members, ofExecutor], []);
}

/** Checks and completes the resources of an offer, a task or an executor. */
export function resourcesOf(name: string, source: object): WithResources {
  const resources = listOf(`${name}.resources`, (objectOf(name, source) as Partial<WithResources>).resources ?? []);
  return { resources: resources.map((resource, i) => completeMessage<Resource>("mesos.v1.Resource", resource, `${name}.resources[${i}]`)) };
}

/** Returns the range resources, such as ports, by name. */
export function rangesIn({ resources }: WithResources): ReadonlyMap<string, Ranges> {
  const all = new Map<string, Ranges>();
  for (const { name = "", ranges } of resources) {
    const pairs = ranges?.range.flatMap(({ begin, end }) => [Number(begin), Number(end)]) ?? [];
    if (pairs.length > 0) all.set(name, unionOf(all.get(name) ?? NO_RANGES, coalesce(pairs)));
  }
  return all;
}

export type TaskStateName = Exclude<keyof typeof TaskState, "UNRECOGNIZED">;

/** Returns the command's exit status, or undefined if it is still running, never ran, or the status is unknown. */
export function exitStatus(status: TaskStatus): number | undefined {
  const { labels } = objectOf("status", status);
  return exitStatusOf({ ...status, labels: labels && completeMessage("mesos.v1.Labels", labels, "status.labels") });
}

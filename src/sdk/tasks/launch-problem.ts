/** Runs the checks of masters and agents that need no cluster, so that a framework can refuse a definition before it launches anything. */
import { readUri } from "../../core/model/fetch-uri.ts";
import { parseReference } from "../../core/model/images/image-reference.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { measure, sizeError } from "../../core/model/bounds/message-size.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import { checkContainerPaths } from "../../core/model/volumes/volume-paths.ts";
import { containerSupportError } from "../../core/validation/container-support.ts";
import { parseDockerParameters } from "../../core/validation/docker/parameters.ts";
import { portMappingError } from "../../core/validation/port-mappings.ts";
import { argumentsOf, memoryLimitOf, taskSupportError } from "../../core/validation/task-support.ts";
import { commandError, containerError, hasImage, taskError } from "../../core/validation/task.ts";
import { type ContainerInfo, ContainerInfo_Type, type Resource, TaskInfo, Value_Type } from "../../wire/gen/mesos/v1/mesos.ts";
import { MesarchError } from "../errors.ts";
import { completeMessage } from "../messages.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export interface LaunchProblem {
  readonly part: "size" | "command" | "environment" | "uris" | "image" | "parameters" | "ports" | "volumes" | "container" | "task";
  /** The position in the list, for `uris`. */
  readonly index?: number;
  /** It contains no secret, variable value or URI. */
  readonly message: string;
  readonly remedy: string;
}

export interface LaunchProblemOptions {
  /** The ports that an offer will add to the task's resources; 0 stands for any port. */
  readonly hostPorts?: readonly number[];
  /** The paths of the task's persistent volumes in its sandbox. */
  readonly volumePaths?: readonly string[];
  /** Set this if agents have `--frameworks-home`. Default: false. */
  readonly allowsRelativeUris?: boolean;
}

type Part = LaunchProblem["part"];

const REMEDIES: Readonly<Record<Part, string>> = {
  size: "Use fewer or smaller variables and secrets; each use of a secret counts. Put large data into files that the task fetches.",
  command: "Correct the command.",
  environment: "Correct or remove variables. Pass binary data in a file.",
  uris: "Correct the URI.",
  image: "Correct the image's name.",
  parameters: "Correct or remove the parameter.",
  ports: "Map only host ports that the task requests, each once.",
  volumes: "Choose another path for the volume.",
  container: "Correct or remove that setting.",
  task: "Correct the definition.",
};

/**
 * Returns the first reason why no agent could run this task outside a task group, or undefined. It does not check what depends on a
 * host or on permissions, such as whether a user, a file or an image exists. The task needs no agent id.
 */
export function findLaunchProblem(given: TaskInfo, options: LaunchProblemOptions = {}): LaunchProblem | undefined {
  checkOptions("findLaunchProblem", options, keys.LAUNCH_PROBLEM);
  const task = completeMessage<TaskInfo>("mesos.v1.TaskInfo", given, "task");
  // The size comes first, because it bounds the cost of the other checks.
  const tooLarge = sizeProblem(task);
  if (tooLarge !== undefined) return tooLarge;
  const resources = Resources.fromMesos([...task.resources, ...portResources(options.hostPorts ?? [])]);
  if (!resources.ok) return problem("task", resources.error);
  const site = { agentId: task.agentId?.value ?? "", role: task.resources.find((each) => each.allocationInfo)?.allocationInfo?.role ?? "*" };
  // A custom executor interprets the container of its task itself.
  const container = task.executor === undefined ? task.container : undefined;
  return (
    commandProblem(task) ??
    uriProblem(task, options.allowsRelativeUris === true) ??
    (container && containerProblem(container, resources.value, memoryLimitOf(task))) ??
    problem("volumes", thrownProblem("volumes", () => checkContainerPaths(options.volumePaths ?? []))?.message) ??
    problem("task", taskError(task, resources.value, site) ?? taskSupportError(task, true))
  );
}

/** Measuring copies nothing, but gives only a lower bound. */
function sizeProblem(task: TaskInfo): LaunchProblem | undefined {
  const size = measure(task);
  if (size.bytes <= limits.taskInfoBytes) size.bytes = TaskInfo.encode(task).finish().length;
  return problem("size", sizeError("The task", size, limits.taskInfoBytes));
}

function commandProblem({ command, container }: TaskInfo): LaunchProblem | undefined {
  if (command === undefined) return undefined;
  const program = { ...command, arguments: command.shell === false ? command.arguments : [], environment: undefined };
  const hasNul = argumentsOf(program).some((argument) => argument.includes("\0"));
  const variable = command.environment?.variables.find(({ value }) => value?.includes("\0"));
  return (
    problem("command", hasNul ? "The command contains a NUL byte" : commandError(program, "Task", hasImage(container))) ??
    problem("environment", variable ? `Variable '${variable.name}' contains a NUL byte` : commandError(command, "Task", hasImage(container)))
  );
}

function uriProblem({ command, executor }: TaskInfo, allowsRelative: boolean): LaunchProblem | undefined {
  for (const [index, uri] of (command ?? executor?.command)?.uris.entries() ?? []) {
    const found = thrownProblem("uris", () => readUri(uri, allowsRelative ? "/" : undefined));
    if (found !== undefined) return { ...found, index };
  }
  return undefined;
}

function containerProblem(container: ContainerInfo, resources: Resources, memoryBytes: number): LaunchProblem | undefined {
  const { type, docker, mesos, volumes } = container;
  const isDocker = type === ContainerInfo_Type.DOCKER;
  const images = [isDocker ? docker?.image : mesos?.image?.docker?.name, ...volumes.map(({ image }) => image?.docker?.name)];
  const parameters = parseDockerParameters(isDocker ? (docker?.parameters ?? []) : []);
  if (!parameters.ok) return problem("parameters", parameters.error);
  return (
    problem("container", containerError(container) ?? containerSupportError(container, memoryBytes)) ??
    thrownProblem("image", () => images.map((name) => name && parseReference(name))) ??
    problem("ports", portMappingError(container, resources))
  );
}

function portResources(ports: readonly number[]): Resource[] {
  const range = ports.includes(0)
    ? [{ begin: 1n, end: 65_535n }]
    : Array.from(new Set(ports), (port) => ({ begin: BigInt(port), end: BigInt(port) }));
  return range.length === 0 ? [] : [{ name: "ports", type: Value_Type.RANGES, ranges: { range }, reservations: [] }];
}

function problem(part: Part, message: string | undefined): LaunchProblem | undefined {
  return message === undefined ? undefined : { part, message, remedy: REMEDIES[part] };
}

function thrownProblem(part: Part, check: () => unknown): LaunchProblem | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (!(error instanceof MesarchError)) throw error;
    return { part, message: error.message, remedy: error.remedy ?? REMEDIES[part] };
  }
}

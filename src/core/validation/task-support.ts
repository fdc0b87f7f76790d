/** The checks that an agent makes before it accepts a task, as far as they do not depend on its state. */
import { isEmpty, secretError, valueOf } from "../model/access/secrets.ts";
import { type CommandInfo, ExecutorInfo_Type as ExecutorType, type TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { checkError, healthCheckError } from "./checks.ts";
import { containerSupportError } from "./container-support.ts";
import { hasImage } from "./task.ts";

/** Linux's MAX_ARG_STRLEN without the final NUL. It applies to one argument, or one variable with its name. */
const MAX_ARGUMENT_BYTES = 128 * 1024 - 1;

/** Returns what this version cannot do, so that no task runs differently from its definition. */
export function taskSupportError(task: TaskInfo, servesHttp: boolean): string | undefined {
  const { executor } = task;
  // A custom executor interprets its tasks itself, and the default executor has no process.
  const isProcess = executor === undefined || (task.taskId === undefined) !== (executor.type === ExecutorType.DEFAULT);
  // The container of the default executor applies to its tasks.
  const { command, container } = task.taskId === undefined ? (executor ?? task) : task;
  const unsupportedContainer =
    container && (isProcess || task.taskId === undefined) ? containerSupportError(container, memoryLimitOf(task)) : undefined;
  if (unsupportedContainer !== undefined || !isProcess) return unsupportedContainer;
  if (task.taskId === undefined && !servesHttp) return "This agent serves no HTTP API, which executors need";
  if (command === undefined) return "The task has no command";
  if (command.value === undefined && !hasImage(container)) return "The command has no value";
  const { check, healthCheck } = task;
  const invalidCheck = (check && checkError(check)) ?? (healthCheck && healthCheckError(healthCheck));
  if (invalidCheck !== undefined) return invalidCheck;
  const commands = [command, check?.command?.command ?? [], healthCheck?.command ?? []].flat();
  const holders = [...commands.flatMap(({ environment }) => environment?.variables ?? []), ...(container?.volumes ?? []).map(({ source }) => source)];
  const secrets = holders.flatMap((holder) => holder?.secret ?? []);
  if (secrets.some(isEmpty)) return "Its secrets are stored with an authority key that its masters do not have: launch it again";
  if (secrets.some((secret) => secretError(secret) !== undefined)) return "This agent does not resolve secrets";
  if (commands.flatMap(argumentsOf).some(isTooLong)) {
    return `The command has an argument or variable of more than ${MAX_ARGUMENT_BYTES} bytes, which Linux does not allow: put it into a file`;
  }
  return undefined;
}

/** In bytes. */
export function memoryLimitOf({ resources, limits }: TaskInfo): number {
  const requested = resources.reduce((sum, { name, scalar }) => sum + (name === "mem" ? (scalar?.value ?? 0) : 0), 0);
  return Math.round((limits["mem"]?.value ?? (requested || Infinity)) * 1024 * 1024);
}

export function argumentsOf({ value = "", arguments: args, environment }: CommandInfo): string[] {
  return [value, ...args, ...(environment?.variables.map((variable) => `${variable.name}=${valueOf(variable)}`) ?? [])];
}

/** A UTF-16 code unit takes one to three bytes, so most strings need no encoding. */
function isTooLong(text: string): boolean {
  return text.length > MAX_ARGUMENT_BYTES || (3 * text.length > MAX_ARGUMENT_BYTES && new TextEncoder().encode(text).length > MAX_ARGUMENT_BYTES);
}

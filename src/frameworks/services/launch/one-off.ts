/** Builds the task of `mesarch service run` from a service's definition. */
import type { TaskInfo } from "../../../sdk/index.ts";
import type { App } from "../definitions/app.ts";
import type { Launch } from "./launch.ts";
import { appWithCommand } from "./release-step.ts";
import { taskInfoOf, taskName } from "./task-info.ts";

/** It has either `cmd` or `args`. */
export interface OneOffCommand extends Pick<App, "cmd" | "args" | "tty"> {
  readonly timeLimitSeconds: number;
}

export function oneOffAppOf(service: App, command: OneOffCommand): App {
  return { ...appWithCommand(service, command), tty: command.tty };
}

export function oneOffTaskOf(launch: Launch, timeLimitSeconds: number): TaskInfo {
  return {
    ...taskInfoOf(launch, `${launch.app.id} (one-off command)`),
    name: `${taskName(launch.app.id)} (one-off command)`,
    discovery: undefined,
    maxCompletionTime: { nanoseconds: BigInt(timeLimitSeconds) * 1_000_000_000n },
  };
}

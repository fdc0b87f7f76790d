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
  const app = { ...appWithCommand(service, command), tty: command.tty };
  const { container } = app;
  if (command.cmd === undefined || container?.docker === undefined) return app;
  // This parameter would take the place of the shell.
  const parameters = container.docker.parameters.filter(({ key }) => key !== "entrypoint");
  return { ...app, container: { ...container, docker: { ...container.docker, parameters } } };
}

export function oneOffTaskOf(launch: Launch, timeLimitSeconds: number): TaskInfo {
  return {
    ...taskInfoOf(launch, `${launch.app.id} (one-off command)`),
    name: `${taskName(launch.app.id)} (one-off command)`,
    discovery: undefined,
    maxCompletionTime: { nanoseconds: BigInt(timeLimitSeconds) * 1_000_000_000n },
  };
}

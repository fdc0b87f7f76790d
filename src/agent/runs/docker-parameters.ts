/** Applies the parameters of a DockerInfo to a run. `core/validation/docker` parses them. */
import { MesarchError } from "../../util/base/errors.ts";
import { parseDockerParameters } from "../../core/validation/docker/parameters.ts";
import { parameterValues } from "../../core/model/containers/container-requests.ts";
import type { RunCommand, RunSpec } from "../../core/interfaces/containers.ts";
import type { RunContainer } from "../../core/interfaces/run-container.ts";
import type { Parameter } from "../../wire/gen/mesos/v1/mesos.ts";
import { terminalOf } from "./run-spec.ts";

/**
 * `ownVariables` are those of the task, without those of its image. Throws `invalid` for an unsupported parameter, which can happen
 * only if an older agent accepted the task.
 */
export function withParameters(
  spec: RunSpec & { readonly container: RunContainer },
  parameters: readonly Parameter[],
  ownVariables: RunSpec["environment"] = spec.environment,
): RunSpec {
  const parsed = parseDockerParameters(parameters);
  if (!parsed.ok) throw new MesarchError("invalid", parsed.error);
  const { container, variables, hasTerminal } = parsed.value;
  const inherited = new Map(Object.entries(ownVariables));
  const added = Object.fromEntries(variables.map(([name, value]) => [name, value ?? inherited.get(name) ?? ""]));
  const precedence = container.environmentFiles && { taskVariables: [...inherited.keys(), ...Object.keys(added)] };
  return {
    ...spec,
    command: throughEntryPoint(spec.command, entryPointOf(parameters)),
    ...(hasTerminal && { terminal: spec.terminal ?? terminalOf({}) }),
    container: merged(spec.container, { ...container, ...precedence }),
    environment: { ...spec.environment, ...added },
  };
}

/** Mesos runs a shell command by setting the entry point to `/bin/sh`, so the parameter replaces that shell. */
function throughEntryPoint(command: RunCommand, entryPoint = ""): RunCommand {
  return command.shell && entryPoint !== "" ? { shell: false, value: entryPoint, arguments: [entryPoint, "-c", command.value] } : command;
}

function merged(container: RunContainer, changes: Partial<RunContainer>): RunContainer {
  const fields = Object.entries(changes).map(([name, value]: [string, unknown]) => {
    const before: unknown = container[name as keyof RunContainer];
    return [name, Array.isArray(before) ? before.concat(value) : value];
  });
  return { ...container, ...(Object.fromEntries(fields) as Partial<RunContainer>) };
}

/** Returns undefined if the entry point of the image applies. */
export function entryPointOf(parameters: readonly Parameter[]): string | undefined {
  return parameterValues(parameters, "entrypoint").at(-1);
}

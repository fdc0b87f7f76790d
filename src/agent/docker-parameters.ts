/** Applies the parameters of a DockerInfo to a run. `core/validation/docker` parses them. */
import { MesarchError } from "../base/errors.ts";
import { parseDockerParameters } from "../core/validation/docker/parameters.ts";
import { parameterValues } from "../model/container-requests.ts";
import type { RunSpec } from "../ports/containers.ts";
import type { RunContainer } from "../ports/run-container.ts";
import type { Parameter } from "../wire/gen/mesos/v1/mesos.ts";

/** Throws `invalid` for an unsupported parameter, which can happen only if an older agent accepted the task. */
export function withParameters(spec: RunSpec & { readonly container: RunContainer }, parameters: readonly Parameter[]): RunSpec {
  const parsed = parseDockerParameters(parameters);
  if (!parsed.ok) throw new MesarchError("invalid", parsed.error);
  const { container, variables } = parsed.value;
  return { ...spec, container: merged(spec.container, container), environment: { ...spec.environment, ...Object.fromEntries(variables) } };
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

/** Parameters of DockerInfo: options of `docker run`, as far as a container here has what they ask for. */
import { MesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { parseBytes } from "../config/units.ts";
import { disablesSeccomp, isSwitchedOn, parameterValues, parseVolumeParameter } from "../model/container-requests.ts";
import { dockerParameterName } from "../model/docker-parameter-name.ts";
import { capabilityName } from "../model/privileges.ts";
import type { RunSpec } from "../ports/containers.ts";
import type { RunContainer, RunVolume } from "../ports/run-container.ts";
import type { Parameter } from "../wire/gen/mesos/v1/mesos.ts";

type Contained = RunSpec & { readonly container: RunContainer };
/** The collections that parameters add to. They grow in place, because a copy for each parameter would take quadratic time. */
interface Additions {
  readonly variables: [name: string, value: string][];
  readonly volumes: RunVolume[];
  readonly addedCapabilities: string[];
  readonly droppedCapabilities: string[];
  readonly rlimits: NonNullable<RunContainer["rlimits"]>[number][];
}
/** Undefined: the value is none of that option. */
type Option = (spec: Contained, value: string, added: Additions) => Contained | undefined;

const has = (spec: Contained, more: Partial<RunContainer>): Contained => ({ ...spec, container: { ...spec.container, ...more } });
function adding<T>(spec: Contained, list: T[], entry: T): Contained {
  list.push(entry);
  return spec;
}
/** What means nothing here: names and labels are the task's, its output is in its sandbox. */
const ignored: Option = (spec) => spec;

const OPTIONS: Readonly<Record<string, Option>> = {
  env: (spec, value, { variables }) => {
    const [, name, text = ""] = /^([^=]+)(?:=(.*))?$/s.exec(value) ?? [];
    return name === undefined ? undefined : adding(spec, variables, [name, text]);
  },
  volume: (spec, value, { volumes }) => {
    const volume = parseVolumeParameter(value);
    return volume && adding(spec, volumes, { ...volume, isMade: true });
  },
  // `effectiveUser` reads it.
  user: (spec) => spec,
  workdir: (spec, workingDirectory) => (workingDirectory.startsWith("/") ? has(spec, { workingDirectory }) : undefined),
  hostname: (spec, hostname) => has(spec, { hostname }),
  privileged: (spec, value) => (isSwitchedOn(value) ? has(spec, { isPrivileged: true }) : spec),
  "read-only": (spec, value) => has(spec, { isReadOnly: isSwitchedOn(value) }),
  "cap-add": (spec, value, { addedCapabilities }) => adding(spec, addedCapabilities, capabilityName(value)),
  "cap-drop": (spec, value, { droppedCapabilities }) => adding(spec, droppedCapabilities, capabilityName(value)),
  "shm-size": (spec, value) => {
    const shmBytes = parseBytes(value);
    return shmBytes === undefined ? undefined : has(spec, { shmBytes });
  },
  ulimit: (spec, value, { rlimits }) => {
    const [, name, soft, hard] = /^([a-z]+)=(-1|\d+)(?::(-1|\d+))?$/.exec(value) ?? [];
    if (name === undefined) return undefined;
    const amount = (text: string): number => (text === "-1" ? Infinity : Number(text));
    const limit = { type: `RLIMIT_${name.toUpperCase()}`, soft: amount(soft!), hard: amount(hard ?? soft!) };
    return adding(spec, rlimits, limit);
  },
  pid: (spec, value) => (value === "host" ? has(spec, { sharesProcesses: true }) : undefined),
  ipc: (spec, value) => (value === "host" ? has(spec, { sharesMemory: true }) : value === "private" ? spec : undefined),
  "security-opt": (spec, value) => {
    if (/^no-new-privileges(?:[:=]true)?$/.test(value)) return has(spec, { noNewPrivileges: true });
    return disablesSeccomp(value) ? has(spec, { filtersCalls: false }) : undefined;
  },
  label: ignored,
  "label-file": ignored,
  "log-driver": ignored,
  "log-opt": ignored,
  name: ignored,
  rm: ignored,
};

/** `entrypoint` is not among them: see `entryPointOf`. Throws `invalid` for what cannot be had here. */
export function withParameters(spec: Contained, parameters: readonly Parameter[]): RunSpec {
  const added: Additions = { variables: [], volumes: [], addedCapabilities: [], droppedCapabilities: [], rlimits: [] };
  const changed = parameters.reduce((before, { key = "", value = "" }) => {
    const name = dockerParameterName(key);
    if (name === "entrypoint") return before;
    const option = Object.hasOwn(OPTIONS, name) ? OPTIONS[name] : undefined;
    const after = option?.(before, value, added);
    if (after !== undefined) return after;
    // The message becomes the task's status, and the value of a variable may be secret.
    const shown = name === "env" ? "this value" : `the value ${JSON.stringify(printable(value))}`;
    const why = option === undefined ? "is not supported" : `does not accept ${shown}`;
    throw new MesarchError("invalid", `parameter ${printable(key)} of DockerInfo ${why}`, {
      remedy: `Supported parameters: ${Object.keys(OPTIONS).join(", ")} and entrypoint.`,
    });
  }, spec);
  const { variables, volumes, addedCapabilities, droppedCapabilities, rlimits } = added;
  const { container } = changed;
  return {
    ...has(changed, {
      volumes: [...container.volumes, ...volumes],
      ...(addedCapabilities.length > 0 && { addedCapabilities: [...(container.addedCapabilities ?? []), ...addedCapabilities] }),
      ...(droppedCapabilities.length > 0 && { droppedCapabilities: [...(container.droppedCapabilities ?? []), ...droppedCapabilities] }),
      ...(rlimits.length > 0 && { rlimits: [...(container.rlimits ?? []), ...rlimits] }),
    }),
    environment: { ...changed.environment, ...Object.fromEntries(variables) },
  };
}

/** Undefined: that of the image. */
export function entryPointOf(parameters: readonly Parameter[]): string | undefined {
  return parameterValues(parameters, "entrypoint").at(-1);
}

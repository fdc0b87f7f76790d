/** Parses the parameters of a DockerInfo, which are options of `docker run`. An option that is not listed here is rejected. */
import { printable } from "../../../base/printable.ts";
import { accept, type Checked, refuse } from "../../../model/checked.ts";
import { disablesSeccomp, isSwitchedOn, parseVolumeParameter } from "../../../model/container-requests.ts";
import { dockerParameterName } from "../../../model/docker-parameter-name.ts";
import { parseDockerSize } from "../../../model/docker-values.ts";
import { capabilityName } from "../../../model/privileges.ts";
import type { Parameter } from "../../../wire/gen/mesos/v1/mesos.ts";
import { NETWORKING } from "./networking.ts";
import { DockerSettings, type ParameterParser, type ParameterTable } from "./settings.ts";

/** Names and labels are those of the task, and its output is in its sandbox. */
const withoutEffect: ParameterParser = () => true;

const PARAMETERS: ParameterTable = {
  ...NETWORKING,
  env: (value, settings) => {
    const [, name, text = ""] = /^([^=]+)(?:=(.*))?$/s.exec(value) ?? [];
    return name !== undefined && settings.setVariable(name, text);
  },
  volume: (value, settings) => {
    const volume = parseVolumeParameter(value);
    return volume !== undefined && settings.add("volumes", { ...volume, isMade: true });
  },
  // `effectiveUser` and `entryPointOf` read these two.
  user: () => true,
  entrypoint: () => true,
  workdir: (workingDirectory, settings) => workingDirectory.startsWith("/") && settings.set({ workingDirectory }),
  privileged: (value, settings) => !isSwitchedOn(value) || settings.set({ isPrivileged: true }),
  "read-only": (value, settings) => settings.set({ isReadOnly: isSwitchedOn(value) }),
  "cap-add": (value, settings) => settings.add("addedCapabilities", capabilityName(value)),
  "cap-drop": (value, settings) => settings.add("droppedCapabilities", capabilityName(value)),
  "shm-size": (value, settings) => {
    const shmBytes = parseDockerSize(value);
    return shmBytes !== undefined && settings.set({ shmBytes });
  },
  ulimit: (value, settings) => {
    const [, name, soft, hard] = /^([a-z]+)=(-1|\d+)(?::(-1|\d+))?$/.exec(value) ?? [];
    if (name === undefined) return false;
    const amount = (text: string): number => (text === "-1" ? Infinity : Number(text));
    return settings.add("rlimits", { type: `RLIMIT_${name.toUpperCase()}`, soft: amount(soft!), hard: amount(hard ?? soft!) });
  },
  pid: (value, settings) => value === "host" && settings.set({ sharesProcesses: true }),
  ipc: (value, settings) => (value === "host" ? settings.set({ sharesMemory: true }) : value === "private"),
  "security-opt": (value, settings) => {
    if (/^no-new-privileges(?:[:=]true)?$/.test(value)) return settings.set({ noNewPrivileges: true });
    return disablesSeccomp(value) && settings.set({ filtersCalls: false });
  },
  label: withoutEffect,
  "label-file": withoutEffect,
  "log-driver": withoutEffect,
  "log-opt": withoutEffect,
  name: withoutEffect,
  rm: withoutEffect,
};

const MAX_QUOTED_CHARACTERS = 200;

export function parseDockerParameters(parameters: readonly Parameter[]): Checked<DockerSettings> {
  const settings = new DockerSettings();
  for (const { key = "", value = "" } of parameters) {
    const name = dockerParameterName(key);
    if (!Object.hasOwn(PARAMETERS, name)) {
      return refuse(`Parameter ${shortened(key)} of DockerInfo is not supported. Supported parameters: ${Object.keys(PARAMETERS).sort().join(", ")}`);
    }
    const outcome = PARAMETERS[name]!(value, settings);
    if (outcome === true) continue;
    // The message becomes the task's status, and the value of a variable may be secret.
    const shown = name === "env" ? "this value" : `the value ${JSON.stringify(shortened(value))}`;
    return refuse(`Parameter ${shortened(key)} of DockerInfo does not accept ${shown}${outcome === false ? "" : `: ${outcome}`}`);
  }
  return accept(settings);
}

function shortened(text: string): string {
  return printable(text.slice(0, MAX_QUOTED_CHARACTERS));
}

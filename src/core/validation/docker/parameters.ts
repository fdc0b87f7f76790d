/** Parses the parameters of a DockerInfo, which are options of `docker run`. An option that is not listed here is rejected. */
import { printable } from "../../../util/base/printable.ts";
import { accept, type Checked, refuse } from "../../model/checked.ts";
import {
  COPY_IMAGE_ANNOTATION,
  DISCARD_OUTPUT_ANNOTATION,
  FILE_ACCESS_ANNOTATION,
  parseFileAccess,
  RAISE_OPEN_FILES_ANNOTATION,
} from "../../model/containers/docker-annotations.ts";
import { dockerParameterName } from "../../model/containers/docker-parameter-name.ts";
import { splitAssignment } from "../../model/containers/docker-values.ts";
import { FILL_FROM_PARAMETER, IMAGE_PATH_PARAMETER, parseMountArgument } from "../../model/images/image-mounts.ts";
import { parseStopTimeout } from "../../model/kill-grace.ts";
import {
  FILL_UPDATES_ANNOTATION,
  MOUNT_ACCESS_ANNOTATION,
  NESTED_VOLUMES_ANNOTATION,
  parseFillUpdates,
  parseMountAccess,
} from "../../model/containers/local-mounts.ts";
import { GUEST_PARAMETER } from "../../model/volumes/shared-volumes.ts";
import { parseSignal } from "../../model/containers/signals.ts";
import type { Parameter } from "../../../wire/gen/mesos/v1/mesos.ts";
import { DEFAULTS } from "./defaults.ts";
import { ISOLATION } from "./isolation.ts";
import { MOUNTS } from "./mounts.ts";
import { NETWORKING } from "./networking.ts";
import { RESOURCES } from "./resources.ts";
import { DockerSettings, flag, isFilePath, type ParameterParser, type ParameterTable } from "./settings.ts";

/** Names and labels are those of the task, and its output is in its sandbox. */
const withoutEffect: ParameterParser = () => true;

const isMountArgument: ParameterParser = (value) => parseMountArgument(value) !== undefined || "use a JSON array of a mount point and one argument";

const PARAMETERS: ParameterTable = {
  ...DEFAULTS,
  ...ISOLATION,
  ...MOUNTS,
  ...NETWORKING,
  ...RESOURCES,
  env: (text, settings) => {
    const [name, value] = splitAssignment(text);
    return name !== "" && settings.setVariable(name, value);
  },
  "env-file": (path, settings) => (isFilePath(path) ? settings.add("environmentFiles", path) : "use a path on the host or inside the sandbox"),
  tty: flag((isOn, settings) => {
    settings.hasTerminal = isOn;
    return true;
  }),
  // `effectiveUser` and `entryPointOf` read these two.
  user: () => true,
  entrypoint: () => true,
  workdir: (workingDirectory, settings) => workingDirectory.startsWith("/") && settings.set({ workingDirectory }),
  init: flag((isOn, settings) => settings.set({ init: isOn ? "required" : undefined })),
  "stop-signal": (value, settings) => {
    const stopSignal = parseSignal(value);
    return stopSignal !== undefined && settings.set({ stopSignal });
  },
  // `taskGraceOf` reads it.
  "stop-timeout": (value) => parseStopTimeout(value) !== undefined,
  annotation: (text, settings) => {
    const [name, value = ""] = splitAssignment(text);
    if (name === RAISE_OPEN_FILES_ANNOTATION) return settings.set({ raisesOpenFileLimit: true });
    if (name === DISCARD_OUTPUT_ANNOTATION) return settings.set({ discardsOutput: true });
    if (name === COPY_IMAGE_ANNOTATION) return settings.add("imageCopies", value);
    if (name === NESTED_VOLUMES_ANNOTATION) return settings.add("nestedVolumes", value);
    if (name === FILL_UPDATES_ANNOTATION) {
      const updates = parseFillUpdates(value);
      return updates === undefined ? "use a JSON object with target and service" : settings.add("fillUpdates", updates);
    }
    if (name !== FILE_ACCESS_ANNOTATION && name !== MOUNT_ACCESS_ANNOTATION) return true;
    const [list, access] =
      name === FILE_ACCESS_ANNOTATION ? (["fileAccess", parseFileAccess(value)] as const) : (["mountAccess", parseMountAccess(value)] as const);
    return access === undefined ? "use MODE:UID:GID:PATH" : settings.add(list, access);
  },
  // The agent reads these three while it provides images and volumes.
  [FILL_FROM_PARAMETER]: isMountArgument,
  [IMAGE_PATH_PARAMETER]: isMountArgument,
  [GUEST_PARAMETER.key]: (value) => value === GUEST_PARAMETER.value,
  label: withoutEffect,
  "label-file": withoutEffect,
  "log-driver": withoutEffect,
  "log-opt": withoutEffect,
  name: withoutEffect,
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

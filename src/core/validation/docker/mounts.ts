/** The Docker parameters that add file systems and devices to a container. */
import { MOUNT_PARAMETERS, parseDeviceParameter, parseMountParameter } from "../../model/containers/docker-mounts.ts";
import type { ParameterParser, ParameterTable } from "./settings.ts";

function mount(name: (typeof MOUNT_PARAMETERS)[number]): ParameterParser {
  return (value, settings) => {
    const parsed = parseMountParameter(name, value);
    if (!parsed.ok) return parsed.error;
    const found = parsed.value;
    if (found.kind === "tmpfs") return settings.add("tmpfs", found);
    if (found.kind === "named") return settings.add("namedVolumes", found);
    if (found.kind === "anonymous") return settings.add("anonymousVolumes", found.target);
    const { kind: _, ...volume } = found;
    return settings.add("volumes", volume);
  };
}

export const MOUNTS: ParameterTable = {
  ...Object.fromEntries(MOUNT_PARAMETERS.map((name) => [name, mount(name)])),
  device: (value, settings) => {
    const device = parseDeviceParameter(value);
    return device === undefined ? "use HOST_PATH[:CONTAINER_PATH][:rwm]" : settings.add("devices", device);
  },
  "device-cgroup-rule": (value, settings) => {
    const [, type, major, minor, access = ""] = /^([bc]) (\d{1,4}|\*):(\d{1,7}|\*) ([rwm]{1,3})$/.exec(value) ?? [];
    if (type !== "b" && type !== "c") return 'use a rule such as "c 189:* rwm"';
    return settings.add("deviceRules", {
      type,
      ...(major !== "*" && { major: Number(major) }),
      ...(minor !== "*" && { minor: Number(minor) }),
      access,
    });
  },
};

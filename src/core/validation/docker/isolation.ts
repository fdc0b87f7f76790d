/** The Docker parameters that change how a container is isolated from its host. */
import { splitAssignment, splitSecurityOption } from "../../model/containers/docker-values.ts";
import { capabilityName, isKnownCapability } from "../../model/containers/privileges.ts";
import { namespaceOfSysctl } from "../../model/containers/sysctls.ts";
import { choice, flag, isFilePath, type ParameterParser, type ParameterTable } from "./settings.ts";

/** The kernel reads at most one page. */
const MAX_SYSCTL_VALUE_LENGTH = 4_095;
/** Each is looked up by itself. */
const MAX_ADDED_GROUPS = 256;

function capability(list: "addedCapabilities" | "droppedCapabilities"): ParameterParser {
  return (value, settings) => (isKnownCapability(capabilityName(value)) ? settings.add(list, capabilityName(value)) : "it is not a Linux capability");
}

const SECURITY_OPTIONS: ParameterTable = {
  // False does not clear the flag, because the agent may impose it.
  "no-new-privileges": flag((isOn, settings) => !isOn || settings.set({ noNewPrivileges: true })),
  seccomp: (value, settings) => {
    if (value === "unconfined") return settings.set({ filtersCalls: false });
    if (value === "builtin") return true;
    return isFilePath(value) ? settings.set({ seccompProfile: value }) : "use unconfined, or the path of a profile on the host or in the sandbox";
  },
  systempaths: choice({ unconfined: { unmasksPaths: true } }),
  apparmor: (value) => ["unconfined", "docker-default"].includes(value) || "AppArmor profiles are not applied",
  label: (value) => value === "disable" || "SELinux labels are not applied",
};

export const ISOLATION: ParameterTable = {
  privileged: flag((isOn, settings) => !isOn || settings.set({ isPrivileged: true })),
  "read-only": flag((isReadOnly, settings) => settings.set({ isReadOnly })),
  "cap-add": capability("addedCapabilities"),
  "cap-drop": capability("droppedCapabilities"),
  "group-add": (value, settings) => {
    if (settings.container.addedGroups?.length === MAX_ADDED_GROUPS) return `at most ${MAX_ADDED_GROUPS} groups can be added`;
    return /^\w[\w.@-]{0,254}$/.test(value) && settings.add("addedGroups", value);
  },
  pid: choice({ host: { sharesProcesses: true }, "": {} }),
  ipc: choice({ host: { sharesMemory: true }, private: {}, shareable: {}, "": {} }),
  uts: choice({ host: { sharesHostname: true }, "": {} }),
  userns: choice({ host: {}, "": {} }),
  cgroupns: choice({ host: { cgroupNamespace: "host" }, private: { cgroupNamespace: "private" }, "": {} }),
  "security-opt": (text, settings) => {
    const [name, value] = splitSecurityOption(text);
    if (Object.hasOwn(SECURITY_OPTIONS, name)) return SECURITY_OPTIONS[name]!(value, settings);
    return `the supported options are ${Object.keys(SECURITY_OPTIONS).join(", ")}`;
  },
  sysctl: (text, settings) => {
    const [name, value] = splitAssignment(text);
    if (value === undefined || value.length > MAX_SYSCTL_VALUE_LENGTH) return "use NAME=VALUE";
    return namespaceOfSysctl(name) === undefined ? "it would apply to the whole host; set it there" : settings.add("sysctls", { name, value });
  },
};

/** Builds the OCI runtime configuration from isolators, each of which handles one aspect. The types declare only the fields in use. */
import { type Login, loginEnvironment, type UserIds } from "../../../core/model/access/run-user.ts";
import type { RunCommand, RunSpec, WindowSize } from "../../../core/interfaces/containers.ts";
import type { RunContainer } from "../../../core/interfaces/run-container.ts";
import type { RunDevices } from "../host/gpus.ts";
import { withDefaults } from "../monitor/launch-script.ts";
import { addedGroups } from "./added-groups.ts";
import { capabilities } from "./capabilities.ts";
import { devices } from "./devices.ts";
import { filesystem } from "./filesystem.ts";
import type { DeviceNode } from "./host-devices.ts";
import { limits } from "./limits.ts";
import { namespaces } from "./namespaces.ts";
import { resourceOverrides } from "./resource-overrides.ts";
import { restriction } from "./restriction.ts";
import { rlimits } from "./rlimits.ts";
import type { SeccompProfile } from "./seccomp-profile.ts";
import { sysctls } from "./sysctls.ts";
import { systemCalls } from "./system-calls.ts";

export interface Mount {
  destination: string;
  type?: string;
  source?: string;
  options?: string[];
}

interface Terminal {
  terminal: boolean;
  consoleSize?: { height: number; width: number };
}

export interface Process extends Terminal {
  user: { uid: number; gid: number; additionalGids?: number[]; umask: number };
  args: string[];
  env: string[];
  cwd: string;
  capabilities: Record<"bounding" | "effective" | "permitted" | "inheritable" | "ambient", string[]>;
  rlimits: { type: string; soft: number; hard: number }[];
  noNewPrivileges: boolean;
  oomScoreAdj?: number;
}

export interface Hook {
  path: string;
  args: string[];
  env: string[];
}

export interface Configuration {
  ociVersion: string;
  process: Process;
  root: { path: string; readonly: boolean };
  hostname?: string;
  mounts: Mount[];
  /** `createRuntime` hooks run on the host, after the mounts and before the container's process. */
  hooks?: { createRuntime: Hook[] };
  linux: {
    namespaces: { type: string; path?: string }[];
    cgroupsPath: string;
    resources: Record<string, unknown>;
    devices?: object[];
    seccomp?: object;
    sysctl?: Record<string, string>;
    maskedPaths: string[];
    readonlyPaths: string[];
  };
}

/** A run that becomes a container, with the host-specific inputs of its configuration. */
export interface ContainerInputs {
  readonly spec: RunSpec;
  /** Its `volumes` include the image volumes. */
  readonly container: RunContainer;
  readonly user: ContainerUser;
  /** The directory where the container's root is mounted. */
  readonly rootDirectory: string;
  /** The path of the container's control group, relative to the cgroup mount point. */
  readonly groupPath: string;
  /** Host directories to hide, because they contain files of the agent or of other tasks. */
  readonly hidden: readonly string[];
  /** Host files that replace files of the image, by their path in the container. */
  readonly files: Readonly<Record<string, string>>;
  /** The agent's own capabilities. A container cannot get any others. */
  readonly ownCapabilities: ReadonlySet<string>;
  /** The maximum number of processes and threads. Unlimited if absent. */
  readonly maxProcesses?: number;
  readonly swaps?: false;
  /** Whether the host uses cgroup v2. */
  readonly isUnified?: boolean;
  /** False if the host's control groups cannot limit swap. */
  readonly countsSwap?: boolean;
  /** False if the kernel does not have the mount option `rro`. */
  readonly hasRecursiveReadOnly?: boolean;
  readonly devices?: RunDevices | undefined;
  /** The other host devices that the container gets. */
  readonly deviceNodes?: readonly DeviceNode[];
  readonly addedGroupIds?: readonly number[];
  /** Replaces the default profile. */
  readonly seccompProfile?: SeccompProfile | undefined;
}

export interface ContainerUser extends UserIds {
  /** Set for a host account. For an account of the image, the runtime sets HOME as Docker does. */
  readonly login?: Login | undefined;
}

/** Adds one aspect to the configuration. Isolators run in the order below, and each sees the changes of the earlier ones. */
export type Isolator = (configuration: Configuration, inputs: ContainerInputs) => void;

const isolators: readonly Isolator[] = [
  filesystem,
  namespaces,
  sysctls,
  capabilities,
  systemCalls,
  rlimits,
  limits,
  resourceOverrides,
  devices,
  restriction,
  addedGroups,
];

export function configurationOf(inputs: ContainerInputs): Configuration {
  const { spec, container, user, rootDirectory, groupPath } = inputs;
  const { command } = spec;
  const configuration: Configuration = {
    ociVersion: "1.0.2",
    process: {
      ...processTerminal(spec.terminal),
      user: processUser(user),
      args: processArguments(command),
      env: processEnvironment({ ...loginEnvironment(user.login, container.sandbox), ...withDefaults(spec) }),
      cwd: container.workingDirectory,
      capabilities: { bounding: [], effective: [], permitted: [], inheritable: [], ambient: [] },
      rlimits: [],
      noNewPrivileges: container.noNewPrivileges === true,
    },
    root: { path: rootDirectory, readonly: container.isReadOnly === true },
    mounts: [],
    linux: { namespaces: [], cgroupsPath: groupPath, resources: {}, maskedPaths: [], readonlyPaths: [] },
  };
  for (const isolate of isolators) isolate(configuration, inputs);
  return configuration;
}

export function processUser({ uid, gid, groups }: ContainerUser): Process["user"] {
  return { uid, gid, ...(groups.length > 0 && { additionalGids: [...groups] }), umask: 0o022 };
}

export function processTerminal(size: WindowSize | undefined): Terminal {
  return size === undefined ? { terminal: false } : { terminal: true, consoleSize: { height: size.rows, width: size.columns } };
}

/** A custom argv[0] is dropped, because an OCI runtime cannot set one. */
export function processArguments(command: RunCommand): string[] {
  return command.shell ? ["/bin/sh", "-c", command.value] : [command.value, ...command.arguments.slice(1)];
}

export function processEnvironment(environment: RunSpec["environment"]): string[] {
  return Object.entries(environment).map(([name, value]) => `${name}=${value}`);
}

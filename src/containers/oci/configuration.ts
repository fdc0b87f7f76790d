/** The configuration that an OCI runtime is given: made by isolators, each of which sees to one thing. Only what is used here is named. */
import { type Login, loginEnvironment, type UserIds } from "../../model/run-user.ts";
import type { RunCommand, RunSpec, WindowSize } from "../../ports/containers.ts";
import type { RunContainer } from "../../ports/run-container.ts";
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

/** A run that becomes a container, with what is known of it only here. */
export interface ContainerOrder {
  readonly spec: RunSpec;
  /** Its images are among its volumes. */
  readonly container: RunContainer;
  readonly user: ContainerUser;
  /** Directory at which its root is mounted. */
  readonly rootDirectory: string;
  /** Of its control group, from where those are mounted. */
  readonly groupPath: string;
  /** Directories of the host that hold what is the agent's, or that of others' tasks. */
  readonly hidden: readonly string[];
  /** Files that it has in the place of its image's, by their path. */
  readonly files: Readonly<Record<string, string>>;
  /** What the agent itself may do: nobody can be given more. */
  readonly ownCapabilities: ReadonlySet<string>;
  /** Processes and threads that it may have; undefined: any number. */
  readonly maxProcesses?: number;
  readonly swaps?: false;
  /** The host has control groups of version 2. */
  readonly isUnified?: boolean;
  /** False if the host's control groups cannot limit swap. */
  readonly countsSwap?: boolean;
  /** False if the kernel does not have the mount option `rro`. */
  readonly hasRecursiveReadOnly?: boolean;
  readonly devices?: RunDevices | undefined;
  /** The other devices of the host that it gets. */
  readonly deviceNodes?: readonly DeviceNode[];
  readonly addedGroupIds?: readonly number[];
  /** Replaces the default one. */
  readonly seccompProfile?: SeccompProfile | undefined;
}

export interface ContainerUser extends UserIds {
  /** Of an account of the host. For an account of the image, the runtime sets HOME as Docker does. */
  readonly login?: Login | undefined;
}

/** Adds its part to the configuration; what others have added is there already, in the order below. */
export type Isolator = (configuration: Configuration, order: ContainerOrder) => void;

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

export function configurationOf(order: ContainerOrder): Configuration {
  const { spec, container, user, rootDirectory, groupPath } = order;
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
  for (const isolate of isolators) isolate(configuration, order);
  return configuration;
}

export function processUser({ uid, gid, groups }: ContainerUser): Process["user"] {
  return { uid, gid, ...(groups.length > 0 && { additionalGids: [...groups] }), umask: 0o022 };
}

export function processTerminal(size: WindowSize | undefined): Terminal {
  return size === undefined ? { terminal: false } : { terminal: true, consoleSize: { height: size.rows, width: size.columns } };
}

/** A name of its own is nothing that a runtime could give to a program. */
export function processArguments(command: RunCommand): string[] {
  return command.shell ? ["/bin/sh", "-c", command.value] : [command.value, ...command.arguments.slice(1)];
}

export function processEnvironment(environment: RunSpec["environment"]): string[] {
  return Object.entries(environment).map(([name, value]) => `${name}=${value}`);
}

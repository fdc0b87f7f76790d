/** What a run has apart from the rest of its host, beside limits: with any of this it is a container, and else a plain process. */
import type { DeviceMapping, NamedVolume, TmpfsMount } from "../model/docker-mounts.ts";
import type { ResourceOverrides } from "../model/resource-overrides.ts";
import type { UnknownUser } from "../model/run-user.ts";
import type { SharedIpc } from "./group-ipc.ts";

/** To be mounted in this order, each over those before it. */
export interface RootMount {
  readonly type: string;
  readonly source: string;
  readonly options: readonly string[];
}

export interface RunContainer {
  /** Of an image. Absent: the root of the host, without what belongs to the agent and to others' tasks. */
  readonly root?: { readonly mounts: readonly RootMount[]; /** Directories with its files, the topmost first. */ readonly layers: readonly string[] };
  /** Where it sees its sandbox, and where it begins. */
  readonly sandbox: string;
  readonly workingDirectory: string;
  /** Applies if the image does not list the user of an unrestricted run. Absent: the run is refused. */
  readonly ifUserUnknown?: UnknownUser | undefined;
  readonly volumes: readonly RunVolume[];
  /** Images that it sees below its root. */
  readonly images?: readonly { readonly target: string; readonly mounts: readonly RootMount[]; readonly isReadOnly: boolean }[];
  /** Files with this content: for its user alone, and never on a disk while it runs. */
  readonly secrets?: readonly { readonly target: string; readonly data: Uint8Array; readonly isReadOnly: boolean }[];
  readonly hostname?: string;
  readonly domainname?: string;
  /** The contents of its own `hostname`, `hosts` and `resolv.conf`, by these names. Absent: it reads those of the host. */
  readonly nameFiles?: Readonly<Record<string, string>>;
  /** The path of its network namespace. Absent: it uses the network of the host. */
  readonly network?: { readonly namespace: string };
  /** Its program is the child of an init process. `optional`: unless the host cannot provide one. Absent: its program is PID 1. */
  readonly init?: "optional" | "required" | undefined;
  /** The number of the signal that asks it to stop. Default: SIGTERM. */
  readonly stopSignal?: number | undefined;
  /** If its program handles the stop signal, no other process gets it. */
  readonly stopsProgramOnly?: boolean;
  /** Sees the processes of the host. */
  readonly sharesProcesses?: boolean;
  /** Uses the shared memory of the host. */
  readonly sharesMemory?: boolean;
  readonly shmBytes?: number;
  /** The IPC namespace and `/dev/shm` of its task group, in place of its own. */
  readonly groupIpc?: SharedIpc | undefined;
  /** Names as the kernel's, such as CAP_CHOWN. `effective`: those that it has from the start, whoever runs it. Absent: a usual, harmless set. */
  readonly capabilities?: { readonly bounding?: readonly string[]; readonly effective?: readonly string[] };
  /** Beside those, or of them; CAP_ALL: each that there is. */
  readonly addedCapabilities?: readonly string[];
  readonly droppedCapabilities?: readonly string[];
  /** Has what the agent has, but for its name spaces. */
  readonly isPrivileged?: boolean;
  readonly noNewPrivileges?: boolean;
  /** Calls that only those who look after a host need are refused, unless this is false. */
  readonly filtersCalls?: boolean;
  /** By names as the kernel's, such as RLIMIT_NOFILE; Infinity: none. */
  readonly rlimits?: readonly { readonly type: string; readonly soft: number; readonly hard: number }[];
  readonly isReadOnly?: boolean;
  readonly tmpfs?: readonly TmpfsMount[];
  readonly namedVolumes?: readonly NamedVolume[];
  /** Directories that start with the image's files, stay writable if the root is read-only, and are removed with the run. */
  readonly anonymousVolumes?: readonly string[];
  readonly devices?: readonly DeviceMapping[];
  /** Devices that it may create and open. An absent number matches any. */
  readonly deviceRules?: readonly { readonly type: "b" | "c"; readonly major?: number; readonly minor?: number; readonly access: string }[];
  readonly sysctls?: readonly { readonly name: string; readonly value: string }[];
  /** Supplementary groups, by name or gid. */
  readonly addedGroups?: readonly string[];
  readonly resources?: ResourceOverrides;
  /** It keeps the UTS namespace of the host, also in a network of its own. */
  readonly sharesHostname?: boolean;
  /** Default: private with cgroups v2, and the host's with v1. */
  readonly cgroupNamespace?: "host" | "private";
  /** No path below /proc and /sys is masked or read-only. */
  readonly unmasksPaths?: boolean;
  /** A file that replaces the agent's seccomp profile: on the host, or relative to the sandbox. */
  readonly seccompProfile?: string;
  /** Files with variables, located in the same way. They override every variable that is not among `taskVariables`. */
  readonly environmentFiles?: readonly string[];
  readonly taskVariables?: readonly string[];
}

/** A file or directory of the host, at a path of the container. */
export interface RunVolume {
  /** Absolute; or relative, below `within`, where it is made if missing. */
  readonly source: string;
  /** Default: its sandbox. */
  readonly within?: string;
  /** Absolute; or relative, below the sandbox. */
  readonly target: string;
  readonly isReadOnly: boolean;
  /** A path of the host that is missing becomes a directory. */
  readonly isMade?: boolean;
  /** Later mounts of the host are seen, too. */
  readonly followsHost?: boolean;
}

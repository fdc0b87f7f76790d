/** The isolation of a run, apart from resource limits. A run with these settings is a container; without them it is a plain process. */
import type { FileAccess } from "../model/containers/docker-annotations.ts";
import type { DeviceMapping, NamedVolume, TmpfsMount } from "../model/containers/docker-mounts.ts";
import type { FillUpdates } from "../model/containers/local-mounts.ts";
import type { ResourceOverrides } from "../model/containers/resource-overrides.ts";
import type { UnknownUser } from "../model/access/run-user.ts";
import type { SharedIpc } from "./group-ipc.ts";

/** Mounts are applied in order, each on top of the previous ones. */
export interface RootMount {
  readonly type: string;
  readonly source: string;
  readonly options: readonly string[];
}

export interface RunContainer {
  /** The image's root, with its layer directories topmost first. Default: the host's root, without the files of the agent and of other tasks. */
  readonly root?: { readonly mounts: readonly RootMount[]; readonly layers: readonly string[] };
  /** The path of the sandbox inside the container. */
  readonly sandbox: string;
  readonly workingDirectory: string;
  /** Applies if the image does not list the user of an unrestricted run. If absent, the run is refused. */
  readonly ifUserUnknown?: UnknownUser | undefined;
  readonly volumes: readonly RunVolume[];
  /** Images that are mounted as volumes. */
  readonly images?: readonly RunImage[];
  /** Secret files. Only the container's user can read them, and they are never on disk while it runs. */
  readonly secrets?: readonly { readonly target: string; readonly data: Uint8Array; readonly isReadOnly: boolean }[];
  /** Other owners and modes for some of the secrets. */
  readonly fileAccess?: readonly FileAccess[];
  /** The owners and modes of directories; see `MOUNT_ACCESS_ANNOTATION`. */
  readonly mountAccess?: readonly FileAccess[];
  /** The filled directories that follow the changes of their images. */
  readonly fillUpdates?: readonly FillUpdates[];
  /** The targets of the volumes that get the image's files if they are empty. Host paths never do. */
  readonly imageCopies?: readonly string[];
  readonly hostname?: string;
  readonly domainname?: string;
  /** The contents of the container's `hostname`, `hosts` and `resolv.conf`, by these names. Default: the host's files. */
  readonly nameFiles?: Readonly<Record<string, string>>;
  /** The path of the network namespace. Default: the host's network. */
  readonly network?: { readonly namespace: string };
  /** Only on the host's network. */
  readonly loopbackRelay?: LoopbackRelay;
  /** Runs the program under an init process; with `optional`, only if the host provides one. By default the program is PID 1. */
  readonly init?: "optional" | "required" | undefined;
  /** The number of the stop signal. Default: SIGTERM. */
  readonly stopSignal?: number | undefined;
  /** If the program handles the stop signal, no other process gets it. */
  readonly stopsProgramOnly?: boolean;
  /** Shares the host's PID namespace. */
  readonly sharesProcesses?: boolean;
  /** Uses the shared memory of the host. */
  readonly sharesMemory?: boolean;
  readonly shmBytes?: number;
  /** The IPC namespace and `/dev/shm` of the task group, which replace private ones. */
  readonly groupIpc?: SharedIpc | undefined;
  /** Kernel names, such as CAP_CHOWN. `effective` is granted from the start, to any user. Default: a common, safe set. */
  readonly capabilities?: { readonly bounding?: readonly string[]; readonly effective?: readonly string[] };
  /** Added to or dropped from `capabilities`. CAP_ALL stands for all capabilities. */
  readonly addedCapabilities?: readonly string[];
  readonly droppedCapabilities?: readonly string[];
  /** Grants all of the agent's privileges, but not its namespaces. */
  readonly isPrivileged?: boolean;
  readonly noNewPrivileges?: boolean;
  /** Unless this is false, a seccomp filter blocks the system calls that only host administration needs. */
  readonly filtersCalls?: boolean;
  /** `type` is the kernel name, such as RLIMIT_NOFILE. Infinity means unlimited. */
  readonly rlimits?: readonly { readonly type: string; readonly soft: number; readonly hard: number }[];
  /** Unless `rlimits` limits its open files, it may have as many as the agent. */
  readonly raisesOpenFileLimit?: boolean;
  /** Its standard output and standard error go to /dev/null instead of the logs. */
  readonly discardsOutput?: boolean;
  readonly isReadOnly?: boolean;
  readonly tmpfs?: readonly TmpfsMount[];
  readonly namedVolumes?: readonly NamedVolume[];
  /** Directories that start with the image's files, stay writable if the root is read-only, and are removed with the run. */
  readonly anonymousVolumes?: readonly string[];
  /** Another mount hides the anonymous volumes inside it, unless this has its target or theirs. */
  readonly nestedVolumes?: readonly string[];
  readonly devices?: readonly DeviceMapping[];
  /** Devices that the container may create and open. An absent number matches any. */
  readonly deviceRules?: readonly { readonly type: "b" | "c"; readonly major?: number; readonly minor?: number; readonly access: string }[];
  readonly sysctls?: readonly { readonly name: string; readonly value: string }[];
  /** Supplementary groups, by name or gid. */
  readonly addedGroups?: readonly string[];
  readonly resources?: ResourceOverrides;
  /** Whether it keeps the host's UTS namespace. Default: only on the host's network. */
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

export interface RunImage {
  readonly target: string;
  readonly mounts: readonly RootMount[];
  readonly isReadOnly: boolean;
  /** The file or directory of the image that is shown. Default: its root. */
  readonly path?: string | undefined;
}

/** A host file or directory that is mounted in the container. */
export interface RunVolume {
  /** An absolute path, or a path relative to `within`, which is created if it is missing. */
  readonly source: string;
  /** Default: the sandbox. */
  readonly within?: string;
  /** An absolute path, or a path relative to the sandbox. */
  readonly target: string;
  readonly isReadOnly: boolean;
  /** Other tasks can change the path to the source while the container starts. */
  readonly isShared?: boolean;
  /** Only this mount is read-only, so mount points may be created in its source. */
  readonly isInWritableVolume?: boolean;
  /** Creates a missing host path as a directory. */
  readonly isMade?: boolean;
  /** Propagates later mounts from the host into the container (`rslave`). */
  readonly followsHost?: boolean;
}

/** Forwards TCP from loopback ports to the addresses of DNS names. */
export interface LoopbackRelay {
  readonly ports: readonly {
    readonly address: string;
    readonly port: number;
    readonly name: string;
    readonly targetPort: number;
    /** The container starts even if another program has the port. */
    readonly optional: boolean;
    /** The socket with which another run of this agent relays the port. */
    readonly holder?: { readonly inode: string; readonly isOwnProject: boolean };
  }[];
  /** The uid that creates the listening sockets. Relays with the same one share their ports. */
  readonly socketUid?: number;
  /** If empty, those of the host. */
  readonly nameservers: readonly string[];
}

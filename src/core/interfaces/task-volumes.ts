/** Gives runs access to persistent volumes. Every call is idempotent, because a restarted agent repeats it. */
import type { LeftOutEdits } from "../model/containers/local-mounts.ts";
import type { GuestMount } from "../model/volumes/shared-volumes.ts";
import type { VolumeMount, VolumeSpec } from "../model/volumes/volume-spec.ts";
import type { RunSpec } from "./containers.ts";
import type { RootMount } from "./run-container.ts";

/** The volumes of a run that is about to start. */
export interface RunVolumes {
  /** Those among the run's resources. Each appears in its sandbox. */
  readonly own: readonly VolumeMount[];
  /** Only for a task in a group: the volumes of its executor, which the task reaches through PARENT sandbox paths. */
  readonly group?: { readonly runId: string; readonly sandbox: string; readonly mounts: readonly VolumeMount[] } | undefined;
  /** Only for a guest: the volumes of its holder, and the directories of them that it mounts. */
  readonly guest?: { readonly held: readonly VolumeMount[]; readonly mounts: readonly GuestMount[] } | undefined;
}

/** The directories of persistent volumes that get the files of an image while they are new (24.5). */
export interface Fills {
  /** By mount point. A call provides the image, and pulls it if necessary. */
  readonly images: ReadonlyMap<string, () => Promise<readonly RootMount[]>>;
  /** The names of those images. */
  readonly references: ReadonlyMap<string, string>;
  /** Receives the changes of an image that its directory does not get (24.9). */
  readonly onLeftOut?: (edits: LeftOutEdits) => void;
  readonly signal: AbortSignal;
}

export type RunningRun = Pick<RunSpec, "runId" | "sandbox">;

/** Methods reject with `invalid` or `refused` if the request can never work on this host, and with another code otherwise. */
export interface TaskVolumes {
  /** Gives the volumes to the run's user. Links them into the sandbox of a plain process, or returns the container with their mounts. */
  prepare(spec: RunSpec, volumes: RunVolumes, fills?: Fills): Promise<RunSpec>;
  /** Makes a volume appear in the sandbox of a custom executor that is running. */
  attach(run: RunningRun, mount: VolumeMount): Promise<void>;
  /** Undoes `attach`. Files that the executor has open stay open. */
  detach(run: RunningRun, mount: VolumeMount): Promise<void>;
  /** Returns the volume's directory, or undefined while it is not usable. */
  directoryOf(volume: VolumeSpec): string | undefined;
  /** Starts measuring the volumes that `inUse` returns. `onExceeded` is called for a volume whose writers must be killed. */
  measure(inUse: () => Iterable<VolumeSpec>, onExceeded: (volume: VolumeSpec) => void): void;
  /** Starts the next measurement early. */
  measureNow?(): void;
  /** Undefined until the volume has been measured. */
  usedBytes(volume: VolumeSpec): number | undefined;
}

/** Root file systems from container images: brought to this host, unpacked once, and given to each run as its own. */
import type { UserIds } from "../model/run-user.ts";

export interface WantedImage {
  /** As people write it: `nginx`, `user/app:1.2`, `registry:5000/app@sha256:…`, or `file:` with the path of an archive. */
  readonly reference: string;
  /** A text as Docker's `config.json` has it, before those that the agent knows. */
  readonly credentials?: string;
  /** A sandbox into which URIs were fetched. Without `credentials`, its `.docker/config.json` or `.dockercfg` is used. */
  readonly sandbox?: string | undefined;
  /** False: its registry is asked whether it has another one by now. */
  readonly isCached: boolean;
  /** The host user of a restricted run. It must be able to read an archive, and a cached image needs the right to pull it. */
  readonly user?: UserIds | undefined;
}

export interface RootFileSystem {
  /** To be mounted at the root, in this order, by who runs it. */
  readonly mounts: readonly { readonly type: string; readonly source: string; readonly options: readonly string[] }[];
  /** Directories with its files, the topmost first: to look up users before it is mounted. */
  readonly layers: readonly string[];
  readonly config: ImageConfig;
}

/** What the image says of how it is run. */
export interface ImageConfig {
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  /** `NAME=value`. */
  readonly environment: readonly string[];
  /** Empty: none is named. */
  readonly workingDirectory: string;
  /** `user`, `uid`, `user:group` or `uid:gid`; empty: none is named. */
  readonly user: string;
  /** The paths that it declares as volumes. */
  readonly volumes?: readonly string[];
  /** The number of the signal that asks its program to stop. Absent if it names none, or no valid one. */
  readonly stopSignal?: number;
}

/**
 * What is made here outlives the agent. Methods reject with a `MesarchError`: `invalid` for what can never work, such as a
 * reference that is none, `not_found` for an image that is not there, `refused` for credentials that are not enough or a host
 * that lacks something, `exhausted` for a full disk, `unavailable` for the rest.
 */
export interface Images extends AsyncDisposable {
  /**
   * A root file system for this run on top of the image, which is brought here unless it is: the same one when asked again.
   * For further images of a run: `<run id>/<name>`. Rejects with the signal's reason, too.
   */
  rootFor(runId: string, wanted: WantedImage, signal: AbortSignal): Promise<RootFileSystem>;
  /** The run needs none of its root file systems any more. Unknown runs: nothing to do. */
  release(runId: string): Promise<void>;
  /** At the agent's start: releases all runs of earlier processes but these. */
  releaseOthers(runIds: Iterable<string>): Promise<void>;
  /** Removes images that no run uses, but for these. */
  prune(excluded: readonly string[]): Promise<void>;
}

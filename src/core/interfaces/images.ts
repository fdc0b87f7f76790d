/** Root file systems from container images. An image is pulled and unpacked once, and each run gets its own root on top of it. */
import type { CheckCommand, DockerCheckSettings } from "../model/containers/docker-health.ts";
import type { UserIds } from "../model/access/run-user.ts";
import type { NetworkIdentity } from "../model/network/network-policy.ts";
import type { ImagePin } from "../model/images/image-pins.ts";

export interface ImageRequest {
  /** For example `nginx`, `user/app:1.2`, `registry:5000/app@sha256:…`, or `file:` with the path of an archive. */
  readonly reference: string;
  /** The contents of a Docker `config.json`. They take precedence over the agent's credentials. */
  readonly credentials?: string;
  /** A sandbox into which URIs were fetched. Without `credentials`, its `.docker/config.json` or `.dockercfg` is used. */
  readonly sandbox?: string | undefined;
  /** If false, the image registry is checked for a newer image. */
  readonly isCached: boolean;
  /** The host user of a restricted run. It must be able to read an archive, and a cached image needs the right to pull it. */
  readonly user?: UserIds | undefined;
  /** The principal that the run belongs to. It gets only the uploaded images of that owner. Default: the owner of an open cluster. */
  readonly owner?: string | undefined;
  /** The identity of the connections to image registries (25.7). Absent if it is that of the host. */
  readonly tenant?: NetworkIdentity | undefined;
  /** The group of the run's service, such as `/shop`, or the id of a top-level service. Absent for a service without an owner, and for any other run. */
  readonly project?: string | undefined;
  /** Called with a message for the task's status if the pull must wait for other pulls. */
  readonly onWait?: ((message: string) => void) | undefined;
  /** Set for the tasks of services. Their images are also stored under their digests, and are served to other agents. */
  readonly pin?: ImagePin | undefined;
  /** If the host has restic, an image of that is used instead. */
  readonly prefersHostRestic?: boolean;
}

export interface BlobRequest {
  /** The canonical name of an image, with its digest. */
  readonly image: string;
  /** The digest of the task's credentials, which must give access to the image. */
  readonly proof: string;
  /** Identifies the calling agent's own credentials for the repository. An agent that has some serves only agents with the same. */
  readonly agentProof: string;
  readonly digest: string;
  readonly offset: number;
}

/** Reads a blob from the agent at an address. It may end early or throw anything, and the caller verifies the bytes. */
export type ReadPeerBlob = (address: string, request: BlobRequest, signal: AbortSignal) => AsyncIterable<Uint8Array>;

export interface RootFileSystem {
  /** The runtime mounts these at the root, in this order. */
  readonly mounts: readonly { readonly type: string; readonly source: string; readonly options: readonly string[] }[];
  /** The layer directories, topmost first. They are used to look up users before the root is mounted. */
  readonly layers: readonly string[];
  readonly config: ImageConfig;
  /** Only for a request with `pin`, and an image from a registry: the digest of its index, or of its manifest if it has no index. */
  readonly digest?: string | undefined;
}

/** The image's runtime configuration. */
export interface ImageConfig {
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  /** `NAME=value`. */
  readonly environment: readonly string[];
  /** Empty if the image sets none. */
  readonly workingDirectory: string;
  /** `user`, `uid`, `user:group` or `uid:gid`. Empty if the image sets none. */
  readonly user: string;
  /** The paths that the image declares as volumes. */
  readonly volumes?: readonly string[];
  /** The TCP ports that the image exposes. */
  readonly ports?: readonly number[];
  /** Absent if the image has none, or disables that of its base image. */
  readonly healthCheck?: DockerCheckSettings & { readonly command: CheckCommand };
  /** The number of the stop signal. Absent if the image names no valid signal. */
  readonly stopSignal?: number;
}

/**
 * Images and root file systems outlive the agent. Methods reject with a `MesarchError`: `invalid` for a permanent error such as a
 * malformed reference, `not_found` for a missing image, `refused` for insufficient credentials or a missing host feature,
 * `exhausted` for a full disk or an exceeded share of it, and `unavailable` otherwise.
 */
export interface Images extends AsyncDisposable {
  /**
   * Returns the run's root file system, and pulls the image if needed. Repeated calls return the same root.
   * For additional images of a run, pass `<run id>/<name>` as the id. May also reject with the signal's reason.
   */
  rootFor(runId: string, request: ImageRequest, signal: AbortSignal): Promise<RootFileSystem>;
  /** Returns the configuration of the image that a run already has, or undefined if it has none. Never pulls. */
  configOf(runId: string): Promise<ImageConfig | undefined>;
  /** Like `RootFileSystem.digest`, for a run that already has the image of this reference. Returns undefined if it is not known. */
  digestOf(runId: string, reference: string): Promise<string | undefined>;
  /** Asks the image registry for the digest of a tag, without retries. Returns undefined for an archive. */
  resolve(
    request: { readonly reference: string; readonly credentials?: string | undefined } & Pick<ImageRequest, "tenant">,
    signal: AbortSignal,
  ): Promise<string | undefined>;
  /** Serves another agent. Throws `not_found` if the blob is not kept, or if the proof does not give access to it. */
  readBlob(request: BlobRequest, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Releases all root file systems of the run. Does nothing for an unknown run. */
  release(runId: string): Promise<void>;
  /** Called when the agent starts. Releases all runs of earlier processes except `runIds`. */
  releaseOthers(runIds: Iterable<string>): Promise<void>;
  /** Removes the images that no run uses, except `excluded`. */
  prune(excluded: readonly string[]): Promise<void>;
}

/** Provisions what a run needs before it starts, apart from fetched files: image roots and networks. They outlive the agent process. */
import { abortable } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { heldMessage } from "../../core/model/network/address-holds.ts";
import { networkInfosOf, networksOf, runAddress } from "../../core/agent/networks.ts";
import { FILL_FROM_PARAMETER, IMAGE_PATH_PARAMETER, mountArguments } from "../../core/model/images/image-mounts.ts";
import { DNS_SEARCH_VARIABLE } from "../../core/model/network/service-dns.ts";
import { splitUser, type UserIds } from "../../core/model/access/run-user.ts";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import type { GroupIpc } from "../../core/interfaces/group-ipc.ts";
import type { GroupTables } from "../../core/interfaces/group-tables.ts";
import type { ImageRequest, Images, RootFileSystem } from "../../core/interfaces/images.ts";
import type { NameFiles, Networks, NetworkRequest } from "../../core/interfaces/networks.ts";
import type { Fills, RunVolumes } from "../../core/interfaces/task-volumes.ts";
import type { CommandInfo, ContainerInfo, NetworkInfo, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ImageFacts } from "../../core/model/images/image-facts.ts";
import { ImagesUnsupported } from "./images-unsupported.ts";
import { imageFactsOf, localPathsOf, type PathExaminer } from "./image-facts.ts";
import type { LoopbackRelay } from "../../core/interfaces/run-container.ts";
import { withLoopbackRelay } from "./loopback-ports.ts";
import { nameRequestOf, withNames } from "./container-names.ts";
import type { Preparation } from "./preparation/pipeline.ts";
import { asContainer, imageOf, imageVolumesOf, isContainer, type Isolation } from "./run-container.ts";
import { imagePinOf } from "../../core/model/images/image-pins.ts";
import { labelOf } from "../../core/model/labels.ts";
import { HOST_RESTIC_LABEL } from "../../core/model/images/restic.ts";

export interface ProvisionerOptions {
  /** If absent, tasks that need an image are rejected. */
  readonly images?: Images | undefined;
  readonly networks?: Networks | undefined;
  /** If absent, containers use the host's name and name files. */
  readonly nameFiles?: NameFiles | undefined;
  readonly groupTables?: GroupTables | undefined;
  readonly groupIpc?: GroupIpc | undefined;
  readonly isolation: Isolation;
  /** Where other agents can fetch this agent's images. */
  readonly address?: string | undefined;
  /** Without it, containers cannot share a loopback port. */
  readonly withPortOwners?: (relay: LoopbackRelay, runId: string) => Promise<LoopbackRelay>;
  /** Looks up a user of this host. Without it, restricted runs get no images. */
  readonly findUser?: (name: string) => Promise<UserIds>;
}

/** The parts of a task or executor that determine its container. */
export interface ContainerRequest {
  readonly command: CommandInfo;
  readonly container: ContainerInfo | undefined;
  /** The task, if it belongs to a service. The facts of its image are then reported. */
  readonly instance?: TaskInfo | undefined;
  /** Set if the task has stable addresses: the names that lead to its own address. They have not been validated. */
  readonly ownNames?: readonly string[] | undefined;
  /** The service whose part of that table it resolves. Absent: all names. */
  readonly namesOf?: string | undefined;
  /** Returns the addresses that the run must not get (28.1). */
  readonly heldAddresses?: () => readonly string[];
  /** Absent if the run has no persistent volumes within reach. */
  readonly volumes?: RunVolumes | undefined;
  /** Whether its persistent volumes require a container. */
  readonly mountsVolumes?: boolean;
  /** Whether the run uses the IPC namespace of its group. */
  readonly sharesGroupIpc?: boolean;
  /** Only for a task of the default executor: the run, sandbox and container that the group's tasks share. */
  readonly group?: { readonly runId: string; readonly sandbox: string; readonly container: ContainerInfo | undefined } | undefined;
}

export class Provisioner {
  readonly #options: ProvisionerOptions;
  /** The calls of `freeNetworks` that are in progress. */
  readonly #networkReleases = new Set<Promise<void>>();

  constructor(options: ProvisionerOptions) {
    this.#options = options;
  }

  isNeededFor(containerRequest: ContainerRequest): boolean {
    if (containerRequest.mountsVolumes === true) return true;
    return isContainer(containerRequest.container, this.#options.isolation) || requestedNetworks("", containerRequest) !== undefined;
  }

  /** Provides the root file system and the image volumes. Rejects with the errors of `Images`, or with the signal's reason. */
  async pullImages(preparation: Preparation, signal: AbortSignal, onWait?: ImageRequest["onWait"]): Promise<Preparation> {
    const { images } = this.#options;
    const { spec, containerRequest } = preparation;
    const image = containerRequest.container && imageOf(containerRequest.container);
    const volumes = containerRequest.container === undefined ? [] : imageVolumesOf(containerRequest.container);
    if (image === undefined && volumes.length === 0) return preparation;
    if (images === undefined) throw new ImagesUnsupported();
    const access = { ...(await this.#rightsOf(spec)), ...(containerRequest.command.uris.length > 0 && { sandbox: spec.sandbox }) };
    const pin = containerRequest.instance && { pin: imagePinOf(containerRequest.instance) };
    const restic = labelOf(containerRequest.instance, HOST_RESTIC_LABEL) !== undefined && { prefersHostRestic: true };
    const root = image && (await images.rootFor(spec.runId, { ...image, ...access, ...pin, ...restic, ...(onWait && { onWait }) }, signal));
    const imageVolumes = [];
    const paths = mountArguments(containerRequest.container?.docker?.parameters, IMAGE_PATH_PARAMETER);
    for (const [at, { target, isReadOnly, image: wanted }] of volumes.entries()) {
      const { mounts } = await images.rootFor(`${spec.runId}/volume-${at}`, { ...wanted, ...access, ...(onWait && { onWait }) }, signal);
      imageVolumes.push({ target, isReadOnly, mounts, ...(paths.has(target) && { path: paths.get(target) }) });
    }
    return { ...preparation, provided: { ...preparation.provided, root, images: imageVolumes }, imageAccess: access };
  }

  /** Pulls an image with the rights of a run, and keeps it until `releaseImages`. `rootId` is `<id>/<name>`. Rejects like `pullImages`. */
  async keepImage(rootId: string, image: ImageRequest, spec: RunSpec, signal: AbortSignal): Promise<void> {
    const { images } = this.#options;
    if (images === undefined) throw new ImagesUnsupported();
    await images.rootFor(rootId, { ...image, ...(await this.#rightsOf(spec)) }, signal);
  }

  /** Propagates the errors of `Images`. */
  async releaseImages(id: string): Promise<void> {
    await this.#options.images?.release(id);
  }

  /** The images are provided only when they are asked for, and with the same rights as the run's own. */
  fillsOf(preparation: Preparation, signal: AbortSignal): Fills {
    const { images } = this.#options;
    const provide = async (reference: string, at: number): Promise<RootFileSystem["mounts"]> => {
      if (images === undefined || preparation.imageAccess === undefined)
        throw new MesarchError("refused", "only a task with an image can fill a volume");
      const request = { reference, isCached: true, ...preparation.imageAccess };
      return (await images.rootFor(`${preparation.spec.runId}/fill-${at}`, request, signal)).mounts;
    };
    const references = mountArguments(preparation.containerRequest.container?.docker?.parameters, FILL_FROM_PARAMETER);
    return { images: new Map([...references].map(([target, reference], at) => [target, () => provide(reference, at)])), references, signal };
  }

  /** Joins the run's own networks, or those of its group. Rejects with the errors of `Networks`, or with the signal's reason. */
  async joinNetworks(preparation: Preparation, signal: AbortSignal): Promise<Preparation> {
    const { networks } = this.#options;
    const { spec, containerRequest, provided } = preparation;
    const found = requestedNetworks(spec.runId, containerRequest);
    if (found === undefined) return preparation;
    if (networks === undefined) throw unsupported("networks for containers");
    // A task's end is reported before its networks are released, so the ended task may still have the requested address.
    const namesAddress = found.wanted.some(({ mac, addresses = [] }) => mac !== undefined || addresses.length > 0);
    if (namesAddress) await abortable(Promise.allSettled(this.#networkReleases), signal);
    const excluded = containerRequest.heldAddresses?.() ?? [];
    const requireFree = (addresses: readonly string[]): void => {
      const held = containerRequest.heldAddresses?.().find((address) => addresses.includes(address));
      if (held !== undefined) throw new MesarchError("unavailable", heldMessage(`the address ${held}`));
    };
    requireFree(found.wanted.flatMap(({ addresses = [] }) => addresses));
    const network = await networks.join(found.runId, excluded.length === 0 ? found.wanted : found.wanted.map((each) => ({ ...each, excluded })));
    // An instance may have ended meanwhile, and only the built-in networks leave out the excluded addresses.
    requireFree(network.networks.flatMap(({ addresses }) => addresses));
    const infos = networkInfosOf(network, found.wanted);
    const environment = environmentIn(infos, spec, containerRequest.command);
    return { ...preparation, spec: { ...spec, environment }, provided: { ...provided, network }, networks: infos };
  }

  /** Puts the names and stable addresses of a service's group into its own networks. Propagates the errors of `GroupTables`. */
  async joinGroupTable(preparation: Preparation, signal: AbortSignal): Promise<Preparation> {
    const { groupTables } = this.#options;
    const { spec, containerRequest, provided } = preparation;
    const domain = spec.environment[DNS_SEARCH_VARIABLE];
    const isRequested = containerRequest.ownNames !== undefined;
    if (!isRequested || domain === undefined || provided?.network === undefined || groupTables === undefined) return preparation;
    return { ...preparation, groupNames: await groupTables.join(spec.runId, domain, provided.network, signal, containerRequest.namesOf) };
  }

  /** Propagates the errors of `GroupIpc`. */
  async joinGroupIpc(preparation: Preparation): Promise<Preparation> {
    const { group, sharesGroupIpc = false } = preparation.containerRequest;
    if (group === undefined || !sharesGroupIpc) return preparation;
    if (this.#options.groupIpc === undefined) throw unsupported("shared memory for task groups");
    const mebibytes = group.container?.linuxInfo?.shmSize;
    const groupIpc = await this.#options.groupIpc.join(group.runId, mebibytes === undefined ? undefined : mebibytes * 1024 * 1024);
    return { ...preparation, provided: { ...preparation.provided, groupIpc } };
  }

  /** Combines the task's ContainerInfo with what was provided. Throws `invalid`. */
  describeContainer(preparation: Preparation): Preparation {
    const { spec, containerRequest, provided } = preparation;
    const { command, container, group } = containerRequest;
    return { ...preparation, spec: asContainer(spec, command, container, { ...provided, groupSandbox: group?.sandbox }, this.#options.isolation) };
  }

  /** Gives a described container its host name and name files. Rejects with a system error. */
  async nameContainer(preparation: Preparation): Promise<Preparation> {
    const { nameFiles } = this.#options;
    const { spec, containerRequest, provided } = preparation;
    const request = nameRequestOf(spec.runId, containerRequest, provided?.network);
    if (spec.container === undefined || nameFiles === undefined) return preparation;
    return { ...preparation, spec: await withNames(spec, request && { ...request, groupNames: preparation.groupNames }, nameFiles) };
  }

  /** Must follow `nameContainer`. Rejects with `invalid`, or a system error. */
  async addLoopbackRelay(preparation: Preparation): Promise<Preparation> {
    const spec = withLoopbackRelay(preparation.spec, preparation.containerRequest.instance);
    const { container, runId } = spec;
    const { withPortOwners } = this.#options;
    if (container?.loopbackRelay === undefined || withPortOwners === undefined) return { ...preparation, spec };
    const loopbackRelay = await withPortOwners(container.loopbackRelay, runId);
    return { ...preparation, spec: { ...spec, container: { ...container, loopbackRelay } } };
  }

  /** Returns the networks that a run joined before an agent restart, or undefined if it has none. Propagates the errors of `Networks`. */
  async networksOf(runId: string, containerRequest: ContainerRequest): Promise<readonly NetworkInfo[] | undefined> {
    const found = requestedNetworks(runId, containerRequest);
    const network = found && (await this.#options.networks?.joined(found.runId));
    return network && networkInfosOf(network, found.wanted);
  }

  /** For a run that got its image before an agent restart. Propagates the errors of `Images`. */
  async imageFactsOf(runId: string, task: TaskInfo, host: PathExaminer, signal: AbortSignal): Promise<ImageFacts | undefined> {
    const { images } = this.#options;
    const image = task.container && imageOf(task.container);
    const config = image && (await images?.configOf(runId));
    if (image === undefined || config === undefined) return undefined;
    const facts = this.factsOf(task, { config, digest: await images!.digestOf(runId, image.reference) });
    // A share that hangs must not withhold the image's health check.
    const hostPaths = await localPathsOf(task, config, host, signal).catch(() => undefined);
    return { ...facts, ...(hostPaths && { hostPaths }) };
  }

  factsOf(task: TaskInfo, { config, digest }: Pick<RootFileSystem, "config" | "digest">): ImageFacts {
    return { ...imageFactsOf(task, config), ...(digest !== undefined && { digest, address: this.#options.address }) };
  }

  async #rightsOf({ grant, user = "", owner, project, tenant }: RunSpec): Promise<Pick<ImageRequest, "user" | "owner" | "project" | "tenant">> {
    const { findUser } = this.#options;
    if (grant !== undefined && findUser === undefined) throw new ImagesUnsupported();
    return {
      ...(grant && { user: await findUser!(splitUser(user).name) }),
      ...(owner && { owner }),
      ...(project && { project }),
      ...(tenant && { tenant }),
    };
  }

  /** Releases the networks of an ended run, which can still be inspected. Propagates the errors of `Networks`. */
  freeNetworks(runId: string): Promise<void> {
    const release: Promise<void> = this.#leaveNetworks(runId).finally(() => this.#networkReleases.delete(release));
    this.#networkReleases.add(release);
    return release;
  }

  async #leaveNetworks(runId: string): Promise<void> {
    await this.#options.groupTables?.leave(runId);
    await this.#options.networks?.leave(runId);
  }

  /** Called at startup. Releases the images of runs not in `runIds`, and the networks and IPC of ended runs. Propagates errors. */
  async releaseOthers(runIds: readonly string[], isActive: (runId: string) => boolean): Promise<void> {
    const { images, networks } = this.#options;
    const leaveAll = async (): Promise<void> => {
      const ended = ((await networks?.list()) ?? []).filter((runId) => !isActive(runId));
      await Promise.all(ended.map((runId) => this.freeNetworks(runId)));
    };
    await Promise.all([images?.releaseOthers(runIds), leaveAll(), this.#releaseEndedIpc(isActive)]);
  }

  async #releaseEndedIpc(isActive: (runId: string) => boolean): Promise<void> {
    const { groupIpc } = this.#options;
    const ended = ((await groupIpc?.list()) ?? []).filter((runId) => !isActive(runId));
    await Promise.all(ended.map((runId) => groupIpc!.release(runId)));
  }

  /** Releases everything that an ended run holds, once it no longer needs to be inspected. Propagates errors. */
  async release(runId: string): Promise<void> {
    await this.freeNetworks(runId);
    await this.#options.groupIpc?.release(runId);
    await this.#options.images?.release(runId);
  }
}

/** Returns the run's own networks, or else those of its group. */
function requestedNetworks(runId: string, { container, group }: ContainerRequest): { runId: string; wanted: readonly NetworkRequest[] } | undefined {
  const [explicit, shared] = [container, group?.container].map((info) => info && networksOf(info));
  return explicit ? { runId, wanted: explicit } : shared && { runId: group!.runId, wanted: shared };
}

/** Replaces the host's address in the environment of a run that has joined networks. Variables set by the command take precedence. */
function environmentIn(infos: readonly NetworkInfo[], { environment }: RunSpec, command: CommandInfo): RunSpec["environment"] {
  const explicit = new Set(command.environment?.variables.map(({ name }) => name));
  return {
    ...environment,
    ...(!explicit.has("MESOS_CONTAINER_IP") && { MESOS_CONTAINER_IP: runAddress(infos, "") }),
    // As in Mesos, programs that use libprocess listen on all interfaces.
    ...(environment["LIBPROCESS_IP"] !== undefined && !explicit.has("LIBPROCESS_IP") && { LIBPROCESS_IP: "0.0.0.0" }),
  };
}

function unsupported(feature: string): MesarchError {
  return new MesarchError("refused", `this agent does not support ${feature}`);
}

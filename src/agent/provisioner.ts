/** Makes ready what a run needs beside files before it is started: the root of an image, networks. All of it outlives this process. */
import { MesarchError } from "../base/errors.ts";
import { networkInfosOf, networksOf, reachedAt } from "../core/agent/networks.ts";
import { splitUser, type UserIds } from "../model/run-user.ts";
import type { RunSpec } from "../ports/containers.ts";
import type { GroupIpc } from "../ports/group-ipc.ts";
import type { Images } from "../ports/images.ts";
import type { NameFiles, Networks, WantedNetwork } from "../ports/networks.ts";
import type { CommandInfo, ContainerInfo, NetworkInfo } from "../wire/gen/mesos/v1/mesos.ts";
import { nameRequestOf, withNames } from "./container-names.ts";
import type { Preparation } from "./preparation/pipeline.ts";
import { asContainer, imageOf, imageVolumesOf, isContainer, type Isolation } from "./run-container.ts";

export interface ProvisionerOptions {
  /** Absent: tasks that need one are refused. */
  readonly images?: Images | undefined;
  readonly networks?: Networks | undefined;
  /** Absent: containers keep the name and the name files of their host. */
  readonly nameFiles?: NameFiles | undefined;
  readonly groupIpc?: GroupIpc | undefined;
  readonly isolation: Isolation;
  /** Looks up a user of this host. Without it, restricted runs get no images. */
  readonly findUser?: (name: string) => Promise<UserIds>;
}

/** What a run is started for, as far as it is told of its container. */
export interface ContainerWish {
  readonly command: CommandInfo;
  readonly container: ContainerInfo | undefined;
  /** Whether it uses the IPC namespace of its group. */
  readonly sharesGroupIpc?: boolean;
  /** Of a task that the default executor runs: what all of its tasks share. */
  readonly group?: { readonly runId: string; readonly sandbox: string; readonly container: ContainerInfo | undefined } | undefined;
}

export class Provisioner {
  readonly #options: ProvisionerOptions;

  constructor(options: ProvisionerOptions) {
    this.#options = options;
  }

  isNeededFor(wish: ContainerWish): boolean {
    return isContainer(wish.container, this.#options.isolation) || networksBehind("", wish) !== undefined;
  }

  /** Provides the root file system and the image volumes. Rejects as the port does, and with the signal's reason. */
  async pullImages(preparation: Preparation, signal: AbortSignal): Promise<Preparation> {
    const { images } = this.#options;
    const { spec, wish } = preparation;
    const image = wish.container && imageOf(wish.container);
    const volumes = wish.container === undefined ? [] : imageVolumesOf(wish.container);
    if (image === undefined && volumes.length === 0) return preparation;
    if (images === undefined) throw lacking("container images");
    const access = { ...(await this.#restriction(spec)), ...(wish.command.uris.length > 0 && { sandbox: spec.sandbox }) };
    const root = image && (await images.rootFor(spec.runId, { ...image, ...access }, signal));
    const shown = [];
    for (const [at, { target, isReadOnly, image: wanted }] of volumes.entries()) {
      const { mounts } = await images.rootFor(`${spec.runId}/volume-${at}`, { ...wanted, ...access }, signal);
      shown.push({ target, isReadOnly, mounts });
    }
    return { ...preparation, provided: { ...preparation.provided, root, images: shown } };
  }

  /** Joins the run's own networks, or those of its group. Rejects as the port does. */
  async joinNetworks(preparation: Preparation): Promise<Preparation> {
    const { networks } = this.#options;
    const { spec, wish, provided } = preparation;
    const found = networksBehind(spec.runId, wish);
    if (found === undefined) return preparation;
    if (networks === undefined) throw lacking("networks for containers");
    const network = await networks.join(found.runId, found.wanted);
    const infos = networkInfosOf(network, found.wanted);
    const environment = environmentIn(infos, spec, wish.command);
    return { ...preparation, spec: { ...spec, environment }, provided: { ...provided, network }, networks: infos };
  }

  /** Rejects as the port does. */
  async joinGroupIpc(preparation: Preparation): Promise<Preparation> {
    const { group, sharesGroupIpc = false } = preparation.wish;
    if (group === undefined || !sharesGroupIpc) return preparation;
    if (this.#options.groupIpc === undefined) throw lacking("shared memory for task groups");
    const mebibytes = group.container?.linuxInfo?.shmSize;
    const groupIpc = await this.#options.groupIpc.join(group.runId, mebibytes === undefined ? undefined : mebibytes * 1024 * 1024);
    return { ...preparation, provided: { ...preparation.provided, groupIpc } };
  }

  /** Combines the task's ContainerInfo with what was provided. Throws `invalid`. */
  describeContainer(preparation: Preparation): Preparation {
    const { spec, wish, provided } = preparation;
    const { command, container, group } = wish;
    return { ...preparation, spec: asContainer(spec, command, container, { ...provided, groupSandbox: group?.sandbox }, this.#options.isolation) };
  }

  /** Gives a described container its host name and name files. Rejects with a system error. */
  async nameContainer(preparation: Preparation): Promise<Preparation> {
    const { nameFiles } = this.#options;
    const { spec, wish, provided } = preparation;
    const request = nameRequestOf(spec.runId, wish, provided?.network);
    return request === undefined || nameFiles === undefined ? preparation : { ...preparation, spec: await withNames(spec, request, nameFiles) };
  }

  /** Those that a run joined for an earlier process of the agent. Undefined: it has none of its own. Rejects as the port does. */
  async networksOf(runId: string, wish: ContainerWish): Promise<readonly NetworkInfo[] | undefined> {
    const found = networksBehind(runId, wish);
    const network = found && (await this.#options.networks?.joined(found.runId));
    return network && networkInfosOf(network, found.wanted);
  }

  async #restriction({ grant, user = "" }: RunSpec): Promise<{ readonly user?: UserIds }> {
    const { findUser } = this.#options;
    if (grant === undefined) return {};
    if (findUser === undefined) throw lacking("container images");
    return { user: await findUser(splitUser(user).name) };
  }

  /** The run has ended, though it may be looked at. Rejects as the port does. */
  async freeNetworks(runId: string): Promise<void> {
    await this.#options.networks?.leave(runId);
  }

  /** At the agent's start: what other runs had, and the networks of those that have ended meanwhile. Rejects as the ports do. */
  async releaseOthers(runIds: readonly string[], isLiving: (runId: string) => boolean): Promise<void> {
    const { images, networks } = this.#options;
    const leaveAll = async (): Promise<void> => {
      const ended = ((await networks?.list()) ?? []).filter((runId) => !isLiving(runId));
      await Promise.all(ended.map((runId) => networks!.leave(runId)));
    };
    await Promise.all([images?.releaseOthers(runIds), leaveAll(), this.#releaseEndedIpc(isLiving)]);
  }

  async #releaseEndedIpc(isLiving: (runId: string) => boolean): Promise<void> {
    const { groupIpc } = this.#options;
    const ended = ((await groupIpc?.list()) ?? []).filter((runId) => !isLiving(runId));
    await Promise.all(ended.map((runId) => groupIpc!.release(runId)));
  }

  /** The run is over, and is not looked at any more. Rejects as the ports do. */
  async release(runId: string): Promise<void> {
    await this.freeNetworks(runId);
    await this.#options.groupIpc?.release(runId);
    await this.#options.images?.release(runId);
  }
}

/** Those of the run itself, or else of the group that it is part of. */
function networksBehind(runId: string, { container, group }: ContainerWish): { runId: string; wanted: readonly WantedNetwork[] } | undefined {
  const [own, shared] = [container, group?.container].map((info) => info && networksOf(info));
  return own ? { runId, wanted: own } : shared && { runId: group!.runId, wanted: shared };
}

/** The address of the host is not its own any more. What its command says of that stands. */
function environmentIn(infos: readonly NetworkInfo[], { environment }: RunSpec, command: CommandInfo): RunSpec["environment"] {
  const own = new Set(command.environment?.variables.map(({ name }) => name));
  return {
    ...environment,
    ...(!own.has("MESOS_CONTAINER_IP") && { MESOS_CONTAINER_IP: reachedAt(infos, "") }),
    // Programs that use libprocess listen at all that they have, as in Mesos.
    ...(environment["LIBPROCESS_IP"] !== undefined && !own.has("LIBPROCESS_IP") && { LIBPROCESS_IP: "0.0.0.0" }),
  };
}

function lacking(what: string): MesarchError {
  return new MesarchError("refused", `this agent does not support ${what}`);
}

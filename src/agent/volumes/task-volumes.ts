/** Shows persistent volumes to plain processes and to containers. */
import { stat } from "node:fs/promises";
import { relative } from "node:path";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import type { RunContainer, RunVolume } from "../../core/interfaces/run-container.ts";
import type { Fills, RunningRun, RunVolumes, TaskVolumes } from "../../core/interfaces/task-volumes.ts";
import type { VolumeUsage } from "../../core/model/usage-reports.ts";
import { mountContaining, type VolumeMount, type VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type DiskBounds, DiskUse } from "../containers/disk/disk-use.ts";
import { findRunAccount } from "../containers/host/account.ts";
import type { HostTools } from "../containers/host/host-tools.ts";
import { makeSandbox } from "../containers/monitor/prepare-run.ts";
import { findRunUser } from "../containers/oci/granted-user.ts";
import { mountTargetsOf, nestedVolumesOf } from "../containers/oci/nested-mounts.ts";
import { statImageDirectory } from "../containers/oci/image-files.ts";
import type { ContainerRuntime } from "../containers/oci/runtime.ts";
import { rejectVolume } from "../containers/oci/volume-sources.ts";
import { walkPath } from "../util/path-walk.ts";
import { failure } from "./failures.ts";
import { type FillRequest, VolumeFiller } from "./fill.ts";
import type { HostVolumes } from "./host-volumes.ts";
import { mountInContainer, pathInContainer, unmountInContainer } from "./late-mounts.ts";
import { checkContainerPaths } from "../../core/model/volumes/volume-paths.ts";
import { linkInSandbox, unlinkInSandbox } from "./sandbox-entries.ts";

export interface HostTaskVolumesOptions {
  readonly volumes: HostVolumes;
  /** Undefined if this host cannot run containers. */
  readonly runtime: ContainerRuntime | undefined;
  readonly tools: Pick<HostTools, "changeUser" | "diskUse">;
  readonly disk: DiskBounds;
  readonly clock: Clock;
  readonly onProblem: (problem: unknown) => void;
}

interface User {
  readonly uid: number;
  readonly gid: number;
}

/** A directory of a persistent volume, and its mount point. */
interface Directory extends Pick<FillRequest, "volume" | "path"> {
  readonly target: string;
}

export class HostTaskVolumes implements TaskVolumes, Disposable {
  readonly #options: HostTaskVolumesOptions;
  readonly #filler = new VolumeFiller();
  #usage: DiskUse | undefined;

  constructor(options: HostTaskVolumesOptions) {
    this.#options = options;
  }

  async prepare(spec: RunSpec, volumes: RunVolumes, fills?: Fills): Promise<RunSpec> {
    const { runId, sandbox, container } = spec;
    checkContainerPaths(volumes.own.map(({ path }) => path));
    if (container?.root === undefined && (volumes.guest?.mounts.length ?? 0) > 0) {
      throw new MesarchError("refused", "only a container with an image can mount the volumes of another task", {
        remedy: "Give the task an image.",
      });
    }
    if (container !== undefined) return { ...spec, container: await this.#withMounts(spec, container, volumes, fills) };
    if (volumes.own.length === 0) return spec;
    await makeSandbox(sandbox, await findRunAccount(spec, this.#options.tools.changeUser));
    for (const mount of volumes.own) await this.attach({ runId, sandbox }, mount, spec.keepsVolumeOwners);
    return spec;
  }

  async attach({ runId, sandbox }: RunningRun, mount: VolumeMount, keepsOwners?: boolean): Promise<void> {
    checkContainerPaths([mount.path]);
    const shared = await this.#options.runtime?.sharedMountsOf(runId);
    if (shared === undefined && mount.isReadOnly) {
      throw new MesarchError(
        "refused",
        `the volume ${JSON.stringify(mount.volume.id)} cannot be read-only, because its executor is not a container`,
        {
          remedy: "Give the executor a container, or use the mode RW.",
        },
      );
    }
    // The sandbox belongs to the run's user, wherever that was looked up.
    const { uid, gid } = await stat(sandbox);
    const directory = await this.#use(mount, { uid, gid }, runId, keepsOwners);
    if (shared !== undefined) {
      await mountInContainer(shared, mount, directory).catch((error: unknown) => Promise.reject(failure(mount.volume, "mounted", error)));
    }
    await linkInSandbox(sandbox, mount.path, shared === undefined ? directory : pathInContainer(shared, mount), { uid, gid, groups: [] });
  }

  async detach({ runId, sandbox }: RunningRun, mount: VolumeMount): Promise<void> {
    // A container that has ended has no mounts.
    const shared = await this.#options.runtime?.sharedMountsOf(runId).catch(() => undefined);
    if (shared !== undefined) {
      await unlinkInSandbox(sandbox, mount.path, pathInContainer(shared, mount));
      await unmountInContainer(shared, mount);
    } else if (!mount.isReadOnly) await unlinkInSandbox(sandbox, mount.path, this.#options.volumes.pathOf(mount.volume));
  }

  directoryOf(volume: VolumeSpec): string | undefined {
    return this.#options.volumes.directoryOf(volume);
  }

  measure(inUse: () => Iterable<VolumeSpec>, onExceeded: (volume: VolumeSpec) => void): void {
    const { tools, disk, clock, onProblem } = this.#options;
    if (!tools.diskUse) return;
    let byDirectory = new Map<string, VolumeSpec>();
    const runs = (): Iterable<string> => {
      byDirectory = new Map();
      for (const volume of inUse()) {
        const directory = this.directoryOf(volume);
        if (directory !== undefined) byDirectory.set(directory, volume);
      }
      return byDirectory.keys();
    };
    const onCount = (directory: string, bytes: number): void => {
      const volume = byDirectory.get(directory);
      // As in Mesos, a MOUNT disk is limited by its file system alone.
      if (disk.isEnforced && volume !== undefined && volume.disk.type !== "MOUNT" && bytes > volume.bytes) onExceeded(volume);
    };
    this.#usage = new DiskUse({ clock, directory: "/", measured: '"$run/."', intervalMs: disk.intervalMs, runs, onCount, onProblem });
  }

  measureNow(): void {
    this.#usage?.measureNow();
  }

  usedBytes(volume: VolumeSpec): number | undefined {
    const directory = this.directoryOf(volume);
    return directory === undefined ? undefined : this.#usage?.bytesOf(directory);
  }

  /** Undefined until the volume has been measured. */
  usageOf(volume: VolumeSpec): VolumeUsage | undefined {
    const { disk, volumes } = this.#options;
    const usedBytes = this.usedBytes(volume);
    if (usedBytes === undefined) return undefined;
    const isUnreserved = volumes.snapshots.setOf(volume)?.image.space.lacksReservation === true;
    return { id: volume.id, usedBytes, isLimited: disk.isEnforced || volumes.isLimited(volume), ...(isUnreserved && { isUnreserved }) };
  }

  [Symbol.dispose](): void {
    this.#usage?.[Symbol.dispose]();
  }

  /** The volumes are mounted only in the container's namespace, so a sandbox path inside one is redirected to its directory. */
  async #withMounts(spec: RunSpec, container: RunContainer, { own, group, guest }: RunVolumes, fills?: Fills): Promise<RunContainer> {
    if (this.#options.runtime === undefined) {
      throw new MesarchError("refused", "this host cannot run containers, which a read-only volume needs too", {
        remedy: "Its agent needs root, control groups and runc.",
      });
    }
    const user = await findRunUser(spec.user, container.root?.layers, spec.grant, container.ifUserUnknown);
    const redirected: RunVolume[] = [];
    const writable: Directory[] = [];
    for (const volume of container.volumes) {
      const path = volume.source.startsWith("/") ? "" : volume.source;
      // Mesos shows the volumes of a group's task in the sandbox of its executor too.
      const ofGroup = group !== undefined && volume.within === group.sandbox ? mountContaining(group.mounts, path) : undefined;
      const found = ofGroup ?? mountContaining(own, path);
      if (found === undefined) redirected.push(volume);
      else {
        const within = await this.#use(found.mount, user, ofGroup === undefined ? spec.runId : group!.runId);
        if (found.mount.isReadOnly) await requireExisting(within, found.below, volume.source);
        else writable.push({ volume: within, path: found.below, target: volume.target });
        const isReadOnly = volume.isReadOnly || found.mount.isReadOnly;
        // A task counts as running while its image's files are still being copied, so its guests may start meanwhile.
        const mayHaveGuests = container.imageCopies !== undefined && group === undefined && !found.mount.volume.isShared;
        redirected.push({
          ...volume,
          within,
          source: found.below.join("/") || ".",
          isReadOnly,
          ...(mayHaveGuests && { isShared: true }),
          ...(isReadOnly && !found.mount.isReadOnly && { isInWritableVolume: true }),
        });
      }
    }
    for (const { source, target, isReadOnly } of guest?.mounts ?? []) {
      const { mount, below } = mountContaining(guest!.held, source)!;
      // The holder has the volume already, and a guest changes neither its owner nor its mounts.
      const within = this.directoryOf(mount.volume);
      if (within === undefined) throw new MesarchError("unavailable", `the volume ${JSON.stringify(mount.volume.id)} is not mounted on its host`);
      if (mount.isReadOnly) await requireExisting(within, below, source);
      else writable.push({ volume: within, path: below, target });
      redirected.push({
        within,
        source: below.join("/") || ".",
        target,
        isReadOnly: isReadOnly || mount.isReadOnly,
        isShared: true,
        ...(isReadOnly && !mount.isReadOnly && { isInWritableVolume: true }),
      });
    }
    if (fills !== undefined) await this.#fill(fills, writable, { ...container, volumes: redirected }, user, spec.grant !== undefined);
    const mounts: RunVolume[] = [];
    for (const mount of own.filter(({ path }) => !redirected.some(({ target }) => target === path))) {
      mounts.push({
        within: await this.#use(mount, user, spec.runId, spec.keepsVolumeOwners),
        source: ".",
        target: mount.path,
        isReadOnly: mount.isReadOnly,
      });
    }
    return { ...container, volumes: [...mounts, ...redirected] };
  }

  async #fill(fills: Fills, writable: readonly Directory[], container: RunContainer, user: User, isRestricted: boolean): Promise<void> {
    const { images, references, onLeftOut, signal } = fills;
    const { root, mountAccess = [], fillUpdates = [] } = container;
    const targets = [...mountTargetsOf(container), ...nestedVolumesOf(container)];
    for (const [target, image] of images) {
      const { volume, path } = writable.find((each) => each.target === target) ?? {};
      if (volume === undefined || path === undefined || path.length === 0) {
        throw new MesarchError("invalid", `volume ${JSON.stringify(target)}: only a directory inside a writable persistent volume can be filled`);
      }
      // A program that starts as root often changes to the user for whom its image has prepared the directory.
      const { uid, gid } = (user.uid === 0 ? await statImageDirectory(root?.layers ?? [], target) : undefined) ?? user;
      const access = mountAccess.find((each) => each.path === target);
      const keepsOwners = access?.uid !== undefined && !isRestricted;
      const owner = keepsOwners ? { uid: access.uid!, gid: access.gid ?? gid } : { uid, gid };
      const mountPoints = targets.filter((other) => other.startsWith(`${target}/`)).map((other) => relative(target, other));
      const wanted = fillUpdates.find((each) => each.target === target);
      const updates = wanted && { ...wanted, reference: references.get(target)!, mountPoints };
      const request = { volume, path, owner, keepsOwners, isRestricted, mode: access?.mode, updates, image, signal };
      const leftOut = await this.#filler.fill(request).catch((error: unknown) => rejectVolume(path.join("/"), error));
      if (leftOut !== undefined) onLeftOut?.({ ...leftOut, target });
    }
  }

  /** `runId` is the run whose resources include the volume. */
  #use({ volume, isReadOnly }: VolumeMount, { uid, gid }: User, runId: string, keepsOwners?: boolean): Promise<string> {
    return this.#options.volumes.use(volume, { uid, gid, isReadOnly, holder: volume.isShared ? "shared" : runId, keepsOwners });
  }
}

/** The runtime would create a missing source, which must not happen in a read-only volume. Rejects with `invalid`. */
async function requireExisting(directory: string, below: readonly string[], source: string): Promise<void> {
  await (await walkPath(directory, below).catch((error: unknown) => rejectVolume(source, error))).close();
}

/** The tasks that may have to fetch an uploaded image: those that are starting, and those that keep the images of a copy (23.6). */
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { type ContainerInfo, TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { instructionOf } from "../../model/volumes/copy-labels.ts";
import { FILL_FROM_PARAMETER, mountArguments } from "../../model/images/image-mounts.ts";
import { uploadedDigestOf } from "../../model/images/uploaded-images.ts";

const NONE: readonly string[] = [];

export class UploadIndex {
  /** Launch ids by the image's digest, and then by agent. No map or set in it is empty. */
  readonly #launches = new Map<string, Map<string, Set<string>>>();

  change(launchId: string, before: TaskRecord | undefined, after: TaskRecord | undefined): void {
    if (before?.info === after?.info && before?.latestState === after?.latestState && before?.agentId === after?.agentId) return;
    for (const digest of digestsOf(before)) {
      const byAgent = this.#launches.get(digest);
      const launches = byAgent?.get(before!.agentId);
      launches?.delete(launchId);
      if (launches?.size === 0) byAgent!.delete(before!.agentId);
      if (byAgent?.size === 0) this.#launches.delete(digest);
    }
    for (const digest of digestsOf(after)) {
      const byAgent = this.#launches.get(digest) ?? new Map<string, Set<string>>();
      this.#launches.set(digest, byAgent.set(after!.agentId, (byAgent.get(after!.agentId) ?? new Set<string>()).add(launchId)));
    }
  }

  /** Many agents may share a principal, so it iterates over the smaller of the two sets of agents. */
  *launchesOf(digest: string, agentIds: ReadonlySet<string>): Generator<string, void> {
    const byAgent = this.#launches.get(digest);
    if (byAgent === undefined) return;
    for (const agentId of agentIds.size < byAgent.size ? agentIds : byAgent.keys()) {
      if (agentIds.has(agentId)) yield* byAgent.get(agentId) ?? NONE;
    }
  }
}

/** Reads no part of the definition. An agent refuses a task that follows a copy and has no volume. */
export function mayFetchImages({ info, latestState }: TaskRecord): boolean {
  if (latestState !== TaskState.TASK_RUNNING) return latestState === TaskState.TASK_STAGING || latestState === TaskState.TASK_STARTING;
  return info?.resources.some(({ disk }) => disk?.persistence !== undefined) === true;
}

function digestsOf(record: TaskRecord | undefined): readonly string[] {
  if (record?.info === undefined || !mayFetchImages(record)) return NONE;
  const { info, latestState } = record;
  const isStarting = latestState !== TaskState.TASK_RUNNING;
  const instruction = instructionOf(info);
  const kept = instruction?.ok === true && instruction.value.action === "follow" ? instruction.value.images : undefined;
  if (kept === undefined && (info.container ?? info.executor?.container) === undefined) return NONE;
  const own = isStarting ? [info.container, info.executor?.container].flatMap(referencesOf) : [];
  return [...own, ...(kept ?? []).map(({ reference }) => reference)].flatMap((reference) => uploadedDigestOf(reference ?? "") ?? []);
}

function referencesOf(container: ContainerInfo | undefined): (string | undefined)[] {
  const { docker, mesos, volumes = [] } = container ?? {};
  const fills = mountArguments(docker?.parameters, FILL_FROM_PARAMETER).values();
  return [docker?.image, mesos?.image?.docker?.name, ...volumes.map(({ image }) => image?.docker?.name), ...fills];
}

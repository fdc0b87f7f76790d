/** Finds the uploaded images that the stored definitions use. */
import { uploadedDigestOf } from "../../../../core/model/images/uploaded-images.ts";
import type { JobImage } from "../../../common/service-access.ts";
import type { Steps } from "../../../common/steps.ts";
import type { App } from "../../definitions/app.ts";
import { imageReferencesOf } from "../../definitions/image-references.ts";
import type { Service, State } from "../../machine/state.ts";
import type { ImageId } from "./catalog.ts";

export interface ImageUse {
  /** The id of a service, or the name of a job. */
  readonly id: string;
  /** Absent for a job. */
  readonly version?: string | undefined;
  /** The reference without its digest. */
  readonly name: string;
  /** `running`: an instance or a command runs it. `rollback`: a rollback without a version returns to it. `removed`: it can be restored. */
  readonly kind: "current" | "job" | "running" | "rollback" | "removed" | "earlier";
}

export interface Survey {
  /** By `imageKey`. */
  readonly uses: ReadonlyMap<string, readonly ImageUse[]>;
  /** Has undefined while the owner of an orphan is unknown. */
  readonly ownersWithOrphans: ReadonlySet<string | undefined>;
}

export function imageKey({ owner, digest }: ImageId): string {
  return `${digest} ${owner}`;
}

export function imageOfKey(key: string): ImageId {
  const end = key.indexOf(" ");
  return { owner: key.slice(end + 1), digest: key.slice(0, end) };
}

export function uploadsOf(app: App): { readonly name: string; readonly digest: string }[] {
  return imageReferencesOf(app).flatMap(splitUpload);
}

function splitUpload(reference: string): ReturnType<typeof uploadsOf> {
  const digest = uploadedDigestOf(reference);
  return digest === undefined ? [] : [{ name: reference.slice(0, -digest.length - 1), digest }];
}

/** The state may change between the steps. The removals from before and after the pass over the services count, so that none is missed. */
export function* surveyUses(state: State, jobs: readonly JobImage[]): Steps<Survey> {
  const uses = new Map<string, ImageUse[]>();
  const removals = [...state.volumes.removals.values()];
  const add = (owner: string, app: App, version: string, kind: ImageUse["kind"]): void =>
    addAll(owner, uploadsOf(app), { id: app.id, version, kind });
  const addAll = (owner: string, images: ReturnType<typeof uploadsOf>, use: Omit<ImageUse, "name">): void => {
    for (const { name, digest } of images) {
      const key = imageKey({ owner, digest });
      if (!uses.has(key)) uses.set(key, []);
      uses.get(key)!.push({ ...use, name });
    }
  };
  for (const service of state.services.values()) {
    const versions = [...service.versions.values()].filter(({ app }) => uploadsOf(app).length > 0);
    const kinds = versions.length === 0 ? undefined : kindsOf(service);
    for (const { app, version } of versions) add(service.record.owner.principal, app, version, kinds?.get(version) ?? "earlier");
    yield;
  }
  for (const { service, launched } of state.instances.oneOffs.values()) {
    if (launched !== undefined) add(service.record.owner.principal, launched.app, launched.version, "running");
    yield;
  }
  for (const { record } of new Set([...removals, ...state.volumes.removals.values()])) {
    add(record.owner.principal, record.app, record.version, "removed");
    yield;
  }
  for (const { job, owner, reference } of jobs) {
    addAll(owner, splitUpload(reference), { id: job, kind: "job" });
    yield;
  }
  return { uses, ownersWithOrphans: new Set(state.orphans.byTaskId.values().map(({ record }) => record.launch?.owner)) };
}

/** A later entry replaces an earlier one. */
function kindsOf({ record, instances }: Service): Map<string | undefined, ImageUse["kind"]> {
  const { proven, deployment, version } = record;
  const fallbacks = [...proven, deployment?.rollbackTo, deployment?.phase === "done" ? undefined : deployment?.previousVersion];
  return new Map<string | undefined, ImageUse["kind"]>([
    ...fallbacks.map((each) => [each, "rollback"] as const),
    ...instances.values().map((each) => [each.record.runVersion, "running"] as const),
    [version, "current"],
  ]);
}

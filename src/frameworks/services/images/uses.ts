/** Finds the uploaded images that the stored definitions use. */
import { uploadedDigestOf } from "../../../core/model/uploaded-images.ts";
import type { Steps } from "../../common/steps.ts";
import type { App } from "../definitions/app.ts";
import { imageReferencesOf } from "../definitions/image-references.ts";
import type { Service, State } from "../machine/state.ts";
import type { ImageId } from "./catalog.ts";

export interface ImageUse {
  readonly service: string;
  readonly version: string;
  /** The reference without its digest. */
  readonly name: string;
  /** `running`: an instance or a command runs it. `rollback`: a rollback without a version returns to it. `removed`: it can be restored. */
  readonly kind: "current" | "running" | "rollback" | "removed" | "earlier";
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
  return imageReferencesOf(app).flatMap((reference) => {
    const digest = uploadedDigestOf(reference);
    return digest === undefined ? [] : [{ name: reference.slice(0, -digest.length - 1), digest }];
  });
}

/** The state may change between the steps. Removals come last, so that a service that is removed meanwhile is not missed. */
export function* surveyUses(state: State): Steps<Survey> {
  const uses = new Map<string, ImageUse[]>();
  const add = (owner: string, app: App, version: string, kind: ImageUse["kind"]): void => {
    for (const { name, digest } of uploadsOf(app)) {
      const key = imageKey({ owner, digest });
      if (!uses.has(key)) uses.set(key, []);
      uses.get(key)!.push({ service: app.id, version, name, kind });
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
  for (const { record } of state.volumes.removals.values()) {
    add(record.owner.principal, record.app, record.version, "removed");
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

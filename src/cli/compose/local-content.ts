/** Decides with which files the volume for a local path starts, and how large it is. A deployed volume never follows later changes. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { DEFAULT_VOLUME_MIB } from "../../core/model/default-volumes.ts";
import type { StoredVolume } from "../../frameworks/services/definitions/default-sizes.ts";
import { listTree, type TreeEntry } from "./links.ts";
import { addLocalImage } from "./local-images.ts";
import { Report } from "./report.ts";
import { attemptRead } from "./sources.ts";
import { describeKey, isInside } from "./stores.ts";
import type { VolumeUse } from "./volume-uses.ts";

/** The fingerprint has the content of small files up to this total, and only the size of the others. */
const MAX_HASHED_BYTES = 8 * 1024 * 1024;
const MAX_HASHED_FILE_BYTES = 256 * 1024;

export interface LocalContent extends StoredVolume {
  readonly fillFrom?: string | undefined;
}

/** `listed` has the volumes that the store has already, and `fillFrom` is what a deployed mount of this one has. */
export function contentOf(use: VolumeUse, listed: ReadonlyMap<string, StoredVolume>, fillFrom: string | undefined): LocalContent {
  const stored = listed.get(use.key);
  if (stored !== undefined) {
    warnIfChanged(use, stored);
    return { ...stored, fillFrom };
  }
  const { draft, mount, kind, key } = use;
  const name = describeKey(key);
  const outer = listed.keys().find((other) => isInside(key, other));
  if (outer !== undefined) {
    draft.notes.push(`${name} is part of the deployed volume ${describeKey(outer)}, and gets no local files`);
    return { size: 0 };
  }
  const entries = listTree(draft.project.local, mount.field, mount.path!);
  const mebibytes = entries.reduce((sum, { size }) => sum + Math.ceil(size / 4_096) * 4_096, 0) / 2 ** 20;
  const size = DEFAULT_VOLUME_MIB * (1 + Math.round((2 * mebibytes) / DEFAULT_VOLUME_MIB));
  if (use.size !== undefined && use.size < mebibytes) mount.field.refuse(`${name} has ${Math.ceil(mebibytes)} MiB`, "Raise x-mesarch.size.");
  const isEmpty = entries.length <= (kind === "file" ? 0 : 1);
  const start = isEmpty ? `empty${kind === "file" ? ", as a file" : ""}` : "with a copy of its content";
  draft.notes.push(`${name} becomes a volume of ${use.size ?? size} MiB in the cluster, which starts ${start}; nothing is written back`);
  if (isEmpty && kind === "directory") return { size };
  const image = { kind: "directory", path: isEmpty ? "/dev/null" : mount.path!, ...(kind === "file" && { isFile: true }) } as const;
  // Only the first apply has this image, so it must not take the name of one that every apply has.
  const reference = addLocalImage(draft.project.localImages, `initial-${draft.project.name}-${name}`, image);
  return { size, content: fingerprintOf(use, entries), fillFrom: reference, ...(size > DEFAULT_VOLUME_MIB && { isEstimated: true }) };
}

/** The path is not uploaded, so it may be unreadable, like a database's directory after a run with Docker. */
function warnIfChanged(use: VolumeUse, { content, size }: StoredVolume): void {
  const { draft, mount, key } = use;
  const current = new Report().attempt(() => fingerprintOf(use, listTree(draft.project.local, mount.field, mount.path!)));
  if (current === undefined || current === content || size === 0) return;
  draft.project.report.warn(
    mount.field,
    `${describeKey(key)} has changed here, but its volume keeps the files that it has in the cluster`,
    "If no service writes there, add :ro to its mounts: each apply then sends the current files.",
  );
}

/** Returns undefined if there are no files. It is short, because everyone who may view the service sees it. */
function fingerprintOf({ draft, mount }: VolumeUse, entries: readonly TreeEntry[]): string | undefined {
  const files = entries.filter(({ kind, name }) => kind === "file" && !isInside(name, ".git"));
  const hash = createHash("sha256");
  let left = MAX_HASHED_BYTES;
  for (const { name, size } of files) {
    hash.update(`${name}\0${size}\0`);
    if (size > Math.min(left, MAX_HASHED_FILE_BYTES)) continue;
    left -= size;
    const file = attemptRead(mount.field, join(mount.path!, name), draft.project.local.read);
    if (file?.kind === "file") hash.update(file.content);
  }
  return files.length === 0 ? undefined : hash.digest("hex").slice(0, 4);
}

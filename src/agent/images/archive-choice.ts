/** Decides which image of an archive is meant. Several tags or platforms of one image, and its attestations, count as one image. */
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";

/** An entry of `index.json` or of Docker's `manifest.json`. */
export interface ListedImage<T> {
  readonly entry: T;
  /** The hexadecimal digest of its manifest or configuration. */
  readonly id: string;
  readonly names: readonly string[];
  readonly platform?: string | undefined;
}

export interface IndexEntry {
  readonly digest: string;
  readonly artifactType?: string;
  readonly platform?: { readonly os?: string; readonly architecture?: string; readonly variant?: string; readonly "os.version"?: string };
  readonly annotations?: Readonly<Record<string, string>>;
}

export interface Choice {
  /** The archive's path, for messages. */
  readonly path: string;
  /** A name of the image, or the start of its id. */
  readonly name: string | undefined;
  /** If false, an archive's only image is used under any name. */
  readonly mustMatch: boolean;
}

const SHORT_ID_LENGTH = 12;
const MAX_NAMES_SHOWN = 20;
const MAX_ENTRIES = 256;

export function listIndex(entries: readonly IndexEntry[]): ListedImage<IndexEntry>[] {
  return entries
    .filter((entry) => !isAttachment(entry))
    .map((entry) => {
      const { digest, platform, annotations = {} } = entry;
      // Docker writes the whole name into the first annotation, and only the tag into the second.
      const name = annotations["io.containerd.image.name"] ?? annotations["org.opencontainers.image.ref.name"];
      return {
        entry,
        id: digest.slice(digest.indexOf(":") + 1),
        names: name === undefined ? [] : [name],
        platform: platform && [platform.os, platform.architecture, platform.variant, platform["os.version"]].join("/"),
      };
    });
}

function isAttachment({ artifactType, platform, annotations = {} }: IndexEntry): boolean {
  const hasSubject = "vnd.docker.reference.type" in annotations || "io.containerd.manifest.subject" in annotations;
  const isArtifact = artifactType !== undefined && !/\.(?:image\.config|container\.image)\.v1\+json$/.test(artifactType);
  return hasSubject || isArtifact || platform?.os === "unknown";
}

/** Returns the entries of the chosen image. Throws `invalid` with the names of the images if the choice is missing or ambiguous. */
export function chooseImage<T>(listed: readonly ListedImage<T>[], { path, name, mustMatch }: Choice): T[] {
  if (listed.length > MAX_ENTRIES) throw new MesarchError("invalid", `${path} lists more than ${MAX_ENTRIES} images`);
  const matching = name === undefined ? [] : findByName(listed, name);
  const candidates = matching.length > 0 ? matching : listed;
  const isMissing = name !== undefined && matching.length === 0;
  if (isOneImage(candidates) && !(isMissing && mustMatch)) return candidates.map(({ entry }) => entry);
  const labels = labelsOf(candidates);
  const shown = labels.slice(0, MAX_NAMES_SHOWN).join(", ") + (labels.length > MAX_NAMES_SHOWN ? ", and more" : "");
  const problem = isMissing ? `has no image ${printable(name).slice(0, 200)}, but only` : "contains several images:";
  throw new MesarchError("invalid", `${path} ${problem} ${shown}`, {
    remedy: mustMatch ? `Choose one, as in file:${path}#${labels[0]}` : "Save the image under that name, or in an archive of its own.",
  });
}

/** The first rule that matches any image decides. */
function findByName<T>(listed: readonly ListedImage<T>[], name: string): readonly ListedImage<T>[] {
  const tagged = name.lastIndexOf(":") > name.lastIndexOf("/") ? name : `${name}:latest`;
  const tag = tagged.slice(tagged.lastIndexOf(":") + 1);
  const id = name.replace(/^sha256:/, "");
  const rules: ((image: ListedImage<T>) => boolean)[] = [
    ({ names }) => names.includes(name) || names.includes(tagged),
    ({ names }) => names.some((each) => ["docker.io/library", "docker.io", "localhost"].some((home) => each === `${home}/${tagged}`)),
    ({ names }) => names.some((each) => each.endsWith(`/${tagged}`)),
    (image) => id.length >= SHORT_ID_LENGTH && image.id.startsWith(id),
    ({ names }) => names.includes(tag),
  ];
  return rules.map((rule) => listed.filter(rule)).find((found) => found.length > 0) ?? [];
}

/** Different manifests are one image only if each is for another platform, and all have the same names. */
function isOneImage(listed: readonly ListedImage<unknown>[]): boolean {
  const manifests = [...Map.groupBy(listed, ({ id }) => id).values()];
  if (manifests.length <= 1) return true;
  const platforms = new Set(manifests.map((same) => same[0]!.platform));
  const names = new Set(manifests.map((same) => JSON.stringify(same.flatMap((each) => each.names).toSorted())));
  return !platforms.has(undefined) && platforms.size === manifests.length && names.size === 1;
}

/** An image is shown by its id if no name selects it. */
function labelsOf(listed: readonly ListedImage<unknown>[]): string[] {
  const labels = listed.flatMap(({ id, names }) => {
    const distinct = names.slice(0, MAX_NAMES_SHOWN).filter((name) => isOneImage(listed.filter((other) => other.names.includes(name))));
    return distinct.length > 0 ? distinct : [id.slice(0, SHORT_ID_LENGTH)];
  });
  return [...new Set(labels)].map((label) => printable(label).slice(0, 200));
}

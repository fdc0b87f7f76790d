/** What the documents of an image say: OCI's and Docker's are alike. */
import { createHash } from "node:crypto";
import { MesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { parseSignal } from "../model/signals.ts";
import type { ImageConfig } from "../ports/images.ts";
import { isDigest } from "./reference.ts";

export interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

export interface Platform {
  readonly architecture: string;
  readonly variant?: string | undefined;
}

export type Document =
  /** Of one image for several platforms. */
  | { readonly kind: "index"; readonly entries: readonly (Descriptor & { readonly platform: (Platform & { readonly os: string }) | undefined })[] }
  | { readonly kind: "manifest"; readonly config: Descriptor; readonly layers: readonly Descriptor[] };

export interface ConfigFile {
  readonly architecture: string;
  /** Digests of the layers without compression, the lowest first. */
  readonly diffIds: readonly string[];
  readonly image: ImageConfig;
}

/** By the names that Go has for them, as images do. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386", ppc64: "ppc64le" };
/** PATH_MAX of Linux. */
const MAX_PATH_LENGTH = 4_096;
const LAYER = /^application\/vnd\.(?:oci\.image\.layer|docker\.image\.rootfs)\.[\w.]+(?:\+(?:gzip|zstd))?$/;

export function ownPlatform(architecture: string = process.arch): Platform {
  return { architecture: ARCHITECTURES[architecture] ?? architecture };
}

export function digestOf(bytes: Uint8Array, like = "sha256:"): string {
  const algorithm = like.slice(0, like.indexOf(":"));
  return `${algorithm}:${createHash(algorithm).update(bytes).digest("hex")}`;
}

/** Throws `invalid`. */
export function readDocument(bytes: Uint8Array): Document {
  const { manifests, config, layers } = parse(bytes);
  if (Array.isArray(manifests)) {
    const entries = manifests.map((entry) => {
      const { os, architecture, variant } = part(part(entry)["platform"] ?? {});
      const platform =
        typeof architecture === "string" ? { os: String(os), architecture, ...(typeof variant === "string" && { variant }) } : undefined;
      return { ...descriptor(entry), platform };
    });
    return { kind: "index", entries };
  }
  if (config === undefined || !Array.isArray(layers)) throw unusable("it is neither an image manifest nor an image index");
  const read = layers.map(descriptor);
  const strange = read.find(({ mediaType }) => !LAYER.test(mediaType));
  if (strange !== undefined) throw unusable(`it is not a container image: it contains media type ${printable(strange.mediaType).slice(0, 100)}`);
  return { kind: "manifest", config: descriptor(config), layers: read };
}

/** Throws `invalid`. */
export function readConfigFile(bytes: Uint8Array): ConfigFile {
  const { architecture, config, rootfs } = parse(bytes);
  const { Entrypoint, Cmd, Env, WorkingDir, User, StopSignal, Volumes } = part(config ?? {});
  const diffIds = texts(part(rootfs)["diff_ids"]);
  if (!diffIds.every(isDigest)) throw unusable("its layers have no digests");
  const entrypoint = texts(Entrypoint);
  const volumes = Object.keys(part(Volumes ?? {})).filter((path) => path.length <= MAX_PATH_LENGTH && !path.includes("\0"));
  // An empty word is how images are rid of the entry point of the one below.
  const hasNone = entrypoint.length === 1 && entrypoint[0] === "";
  const stopSignal = parseSignal(text(StopSignal));
  return {
    architecture: text(architecture),
    diffIds,
    image: {
      entrypoint: hasNone ? [] : entrypoint,
      command: texts(Cmd),
      environment: texts(Env),
      workingDirectory: text(WorkingDir),
      user: text(User),
      ...(stopSignal !== undefined && { stopSignal }),
      ...(volumes.length > 0 && { volumes }),
    },
  };
}

/** The one for this platform, which is the simplest of several. Throws `invalid`, which names those that there are. */
export function choose({ entries }: Extract<Document, { kind: "index" }>, { architecture }: Platform): Descriptor {
  const fitting = entries.filter(({ platform }) => platform === undefined || (platform.os === "linux" && platform.architecture === architecture));
  // Variants are about newer processors, but for those of arm, which are all 64-bit hosts' or v7's by now.
  const best = fitting.toSorted((a, b) => rank(a.platform) - rank(b.platform))[0];
  if (best !== undefined) return best;
  const known = entries.flatMap(({ platform }) =>
    platform === undefined || platform.os === "unknown" ? [] : [`${platform.os}/${platform.architecture}`],
  );
  throw new MesarchError(
    "invalid",
    `it is not built for linux/${architecture}; available platforms: ${printable([...new Set(known)].join(", ")).slice(0, 300) || "none"}`,
    {
      remedy: "Build it for this platform too, or use a constraint to place the task on other agents.",
    },
  );
}

const VARIANTS = ["", "v8", "v7", "v1", "v6", "v5"];

/** What says nothing of its platform may be no image at all, such as a signature. */
function rank(platform: Platform | undefined): number {
  if (platform === undefined) return VARIANTS.length + 1;
  const at = VARIANTS.indexOf(platform.variant ?? "");
  return at === -1 ? VARIANTS.length : at;
}

/** Names of what results of each layer on top of those below it. */
export function chainIds(diffIds: readonly string[]): string[] {
  const chain: string[] = [];
  for (const diffId of diffIds) {
    const below = chain.at(-1);
    chain.push(below === undefined ? diffId : digestOf(Buffer.from(`${below} ${diffId}`)));
  }
  return chain;
}

type Part = Readonly<Record<string, unknown>>;

function parse(bytes: Uint8Array): Part {
  try {
    return part(JSON.parse(new TextDecoder().decode(bytes)));
  } catch (cause) {
    throw cause instanceof MesarchError ? cause : unusable("it is not JSON", cause);
  }
}

function part(value: unknown): Part {
  if (typeof value !== "object" || value === null) throw unusable("a required field is missing");
  return value as Part;
}

function descriptor(value: unknown): Descriptor {
  const { mediaType, digest, size } = part(value);
  if (typeof digest !== "string" || !isDigest(digest) || !Number.isSafeInteger(size) || (size as number) < 0)
    throw unusable("a descriptor has no digest or size");
  return { mediaType: text(mediaType), digest, size: size as number };
}

function texts(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === "string") : [];
}

function text(value: unknown): string {
  return typeof value === "string" ? value : "";
}

function unusable(why: string, cause?: unknown): MesarchError {
  return new MesarchError("invalid", `invalid image metadata: ${why}`, { cause });
}

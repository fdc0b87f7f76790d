/** Parses the manifests, indexes and configurations of images. The OCI and Docker formats are equivalent for this purpose. */
import { createHash } from "node:crypto";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { checkCommandOf } from "../../core/model/containers/docker-health.ts";
import { parseSignal } from "../../core/model/containers/signals.ts";
import type { ImageConfig } from "../../core/interfaces/images.ts";
import { isDigest } from "../../core/model/images/image-reference.ts";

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
  /** Lists the manifests of one image for several platforms. */
  | { readonly kind: "index"; readonly entries: readonly (Descriptor & { readonly platform: (Platform & { readonly os: string }) | undefined })[] }
  | { readonly kind: "manifest"; readonly config: Descriptor; readonly layers: readonly Descriptor[] };

export interface ConfigFile {
  readonly architecture: string;
  /** The digests of the uncompressed layers, lowest first. */
  readonly diffIds: readonly string[];
  readonly image: ImageConfig;
}

/** Maps Node's architecture names to Go's, which images use. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386", ppc64: "ppc64le" };
/** PATH_MAX of Linux. */
const MAX_PATH_LENGTH = 4_096;
const LAYER = /^application\/vnd\.(?:oci\.image\.layer|docker\.image\.rootfs)\.[\w.]+(?:\+(?:gzip|zstd))?$/;

export function hostPlatform(architecture: string = process.arch): Platform {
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
      const { os, architecture, variant } = asObject(asObject(entry)["platform"] ?? {});
      const platform =
        typeof architecture === "string" ? { os: String(os), architecture, ...(typeof variant === "string" && { variant }) } : undefined;
      return { ...descriptor(entry), platform };
    });
    return { kind: "index", entries };
  }
  if (config === undefined || !Array.isArray(layers)) throw invalidMetadata("it is neither an image manifest nor an image index");
  const read = layers.map(descriptor);
  const unsupported = read.find(({ mediaType }) => !LAYER.test(mediaType));
  if (unsupported !== undefined)
    throw invalidMetadata(`it is not a container image: it contains media type ${printable(unsupported.mediaType).slice(0, 100)}`);
  return { kind: "manifest", config: descriptor(config), layers: read };
}

/** Throws `invalid`. */
export function readConfigFile(bytes: Uint8Array): ConfigFile {
  const { architecture, config, rootfs } = parse(bytes);
  const { Entrypoint, Cmd, Env, WorkingDir, User, StopSignal, Volumes, ExposedPorts, Healthcheck, Shell } = asObject(config ?? {});
  const diffIds = asStrings(asObject(rootfs)["diff_ids"]);
  if (!diffIds.every(isDigest)) throw invalidMetadata("its layers have no digests");
  const entrypoint = asStrings(Entrypoint);
  const volumes = Object.keys(asObject(Volumes ?? {})).filter((path) => path.length <= MAX_PATH_LENGTH && !path.includes("\0"));
  // An image clears the entry point of its base image with a single empty string.
  const isCleared = entrypoint.length === 1 && entrypoint[0] === "";
  const stopSignal = parseSignal(asString(StopSignal));
  const ports = Object.keys(ExposedPorts ?? {}).flatMap((port) => /^(\d{1,5})(?:\/tcp)?$/.exec(port)?.[1] ?? []);
  const healthCheck = readHealthCheck(Healthcheck, asStrings(Shell));
  return {
    architecture: asString(architecture),
    diffIds,
    image: {
      entrypoint: isCleared ? [] : entrypoint,
      command: asStrings(Cmd),
      environment: asStrings(Env),
      workingDirectory: asString(WorkingDir),
      user: asString(User),
      ...(stopSignal !== undefined && { stopSignal }),
      ...(volumes.length > 0 && { volumes }),
      ...(ports.length > 0 && { ports: ports.map(Number) }),
      ...(healthCheck && { healthCheck }),
    },
  };
}

/** A malformed check is left out, because most tasks do not use it. Durations are in nanoseconds. */
function readHealthCheck(value: unknown, shell: readonly string[]): ImageConfig["healthCheck"] {
  const { Test, Interval, Timeout, StartPeriod, StartInterval, Retries } = (value ?? {}) as JsonObject;
  const command = checkCommandOf(asStrings(Test), shell);
  const seconds = (duration: unknown): number | undefined => (typeof duration === "number" ? duration / 1e9 : undefined);
  return (
    command && {
      command,
      intervalSeconds: seconds(Interval),
      timeoutSeconds: seconds(Timeout),
      startPeriodSeconds: seconds(StartPeriod),
      startIntervalSeconds: seconds(StartInterval),
      retries: Number.isSafeInteger(Retries) ? (Retries as number) : undefined,
    }
  );
}

/** Returns the manifest for this platform, in its most basic variant. Throws `invalid` with a list of the available platforms. */
export function chooseManifest({ entries }: Extract<Document, { kind: "index" }>, { architecture }: Platform): Descriptor {
  const matching = entries.filter(({ platform }) => platform === undefined || (platform.os === "linux" && platform.architecture === architecture));
  // Higher variants require newer processors. ARM is the exception: current hosts are 64-bit or v7.
  const best = matching.toSorted((a, b) => rank(a.platform) - rank(b.platform))[0];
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

/** An entry without a platform ranks last, because it may be a signature or another artifact. */
function rank(platform: Platform | undefined): number {
  if (platform === undefined) return VARIANTS.length + 1;
  const at = VARIANTS.indexOf(platform.variant ?? "");
  return at === -1 ? VARIANTS.length : at;
}

/** Returns the OCI chain ID of each layer, which identifies the layer together with all layers below it. */
export function chainIds(diffIds: readonly string[]): string[] {
  const chain: string[] = [];
  for (const diffId of diffIds) {
    const below = chain.at(-1);
    chain.push(below === undefined ? diffId : digestOf(Buffer.from(`${below} ${diffId}`)));
  }
  return chain;
}

type JsonObject = Readonly<Record<string, unknown>>;

function parse(bytes: Uint8Array): JsonObject {
  try {
    return asObject(JSON.parse(new TextDecoder().decode(bytes)));
  } catch (cause) {
    throw cause instanceof MesarchError ? cause : invalidMetadata("it is not JSON", cause);
  }
}

function asObject(value: unknown): JsonObject {
  if (typeof value !== "object" || value === null) throw invalidMetadata("a required field is missing");
  return value as JsonObject;
}

function descriptor(value: unknown): Descriptor {
  const { mediaType, digest, size } = asObject(value);
  if (typeof digest !== "string" || !isDigest(digest) || !Number.isSafeInteger(size) || (size as number) < 0)
    throw invalidMetadata("a descriptor has no digest or size");
  return { mediaType: asString(mediaType), digest, size: size as number };
}

function asStrings(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === "string") : [];
}

function asString(value: unknown): string {
  return typeof value === "string" ? value : "";
}

function invalidMetadata(why: string, cause?: unknown): MesarchError {
  return new MesarchError("invalid", `invalid image metadata: ${why}`, { cause });
}

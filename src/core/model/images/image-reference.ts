/** Parses and normalizes image references. */
import { HIDDEN } from "../../../util/base/redaction.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";

/** An image in a registry. */
export interface RegistryReference {
  readonly kind: "registry";
  /** `host` or `host:port`. */
  readonly registry: string;
  readonly repository: string;
  /** A tag, or a digest where one is given. */
  readonly version: string;
}

/** An image in a file on this host. */
export interface ArchiveReference {
  readonly kind: "archive";
  readonly path: string;
  /** Selects one of several images in the archive. If undefined, the archive is expected to hold one image. */
  readonly tag: string | undefined;
}

export type Reference = RegistryReference | ArchiveReference;

export const DOCKER_HUB = "docker.io";

const DOCKER_HUB_ALIAS = /^(?:index|registry-1)\.docker\.io$/;
const COMPONENT = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
const DIGEST = "sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128}";
const FORM = new RegExp(`^(?<repository>${COMPONENT}(?:/${COMPONENT})*)(?::(?<tag>\\w[\\w.-]{0,127}))?(?:@(?<digest>${DIGEST}))?$`);
const HOST = /^(?:\[[0-9a-fA-F:]+\]|[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?)(?::\d{1,5})?$/;
const MAX_LENGTH = 1_000;

export function isDigest(text: string): boolean {
  return new RegExp(`^(?:${DIGEST})$`).test(text);
}

/**
 * `home` is the default registry, as `host[:port][/path]`, or a directory with one archive for each image name.
 * Throws `invalid`.
 */
export function parseReference(text: string, home: string = DOCKER_HUB): Reference {
  const file = /^file:(?:\/\/)?(\/.*)$/.exec(text)?.[1];
  if (file !== undefined) return { kind: "archive", path: file, tag: undefined };
  const [first = "", ...others] = text.split("/");
  // Docker uses the same rule to distinguish a host from the first component of a name.
  const hasHost = others.length > 0 && /[.:]|^localhost$/.test(first);
  const name = hasHost ? others.join("/") : text;
  const { repository, tag, digest } = (text.length <= MAX_LENGTH && FORM.exec(name)?.groups) || {};
  if (repository === undefined || (hasHost && !(HOST.test(first) && URL.canParse(`https://${first}`)))) throw invalidReference(text);
  if (home.startsWith("/")) return { kind: "archive", path: `${home}/${text}.tar`, tag: `${repository}:${tag ?? "latest"}` };
  const [host = "", ...prefix] = (hasHost ? first : home).split("/");
  const registry = host.replace(DOCKER_HUB_ALIAS, DOCKER_HUB);
  const path = [...prefix, repository].join("/");
  const isOfficial = registry === DOCKER_HUB && !path.includes("/");
  return { kind: "registry", registry, repository: isOfficial ? `library/${path}` : path, version: digest ?? tag ?? "latest" };
}

/** Returns the same string for all spellings of a registry's `host` or `host:port`. */
export function canonicalRegistry(host: string): string {
  return host.toLowerCase().replace(/:443$/, "").replace(DOCKER_HUB_ALIAS, DOCKER_HUB);
}

/** Returns the canonical name, which is the same for all spellings of a reference. */
export function nameOf(reference: Reference): string {
  if (reference.kind === "archive") return `file:${reference.path}`;
  const { registry, repository, version } = reference;
  return `${registry}/${repository}${isDigest(version) ? "@" : ":"}${version}`;
}

function invalidReference(text: string): MesarchError {
  // A login ends with an `@` that a path follows, which no digest has.
  const shown = printable(text.trim().replace(/^.*@(?=[^@/]*\/)/s, `${HIDDEN}@`)).slice(0, 200);
  const lastPart = text.lastIndexOf("/") + 1;
  const isCapital = /[A-Z]/.test(text.slice(0, lastPart) + text.slice(lastPart).replace(/[:@].*/s, ""));
  const why = isCapital ? "uppercase letters are allowed only in the tag" : "it is not of the form [registry/]name[:tag][@digest]";
  return new MesarchError("invalid", `"${shown}" is not a valid image reference: ${why}`, {
    remedy: "Write it as for docker pull, or as file: followed by the path of an archive.",
  });
}

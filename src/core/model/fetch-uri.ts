/** Interprets a URI of a command: its source, its destination in the sandbox, and whether it is unpacked. */
import { MesarchError } from "../../util/base/errors.ts";
import type { CommandInfo_URI } from "../../wire/gen/mesos/v1/mesos.ts";
import { utf8Length } from "./ids.ts";

export type Archive = "tar" | "zip" | "gz";

/** A URI with a scheme that is neither supported by curl(1) nor local is passed to the Hadoop client. */
export type Source =
  | { readonly kind: "remote"; readonly url: string }
  | { readonly kind: "local"; readonly path: string; readonly decodedPath?: string }
  | { readonly kind: "hadoop"; readonly uri: string };

export interface FetchPlan {
  readonly source: Source;
  /** Path in the sandbox. */
  readonly name: string;
  /** The file name in the URI's path, if `name` differs from it by a query, a fragment or percent-encoding. */
  readonly link: string | undefined;
  readonly isExecutable: boolean;
  /** The archive format, if the file is to be unpacked. */
  readonly archive: Archive | undefined;
  /** The name of the content, if `archive` is gz. */
  readonly gunzipped: string;
  /** Whether only the content of the archive is put into the sandbox. */
  readonly dropsArchive: boolean;
  readonly isCached: boolean;
}

const REMOTE = /^(?:https?|ftps?):\/\//i;
/** Has only characters that every parser of URLs reads in the same way. */
const PLAIN_SERVER = /^(https?):\/\/(?:[\w.~%!$&'()*+,;=:-]*@)?([\w.-]+|\[[\da-f:.]+\])(?::(\d+))?(?:\/|$)/i;
const LOCAL = /^file:(?:\/\/(?:localhost)?(?=\/)|(?=\/[^/]))/i;
const HAS_SCHEME = /^(?:file:\/|[a-z][a-z0-9+.-]*:\/\/)/i;
const ARCHIVES: readonly (readonly [Archive, RegExp])[] = [
  ["tar", /\.(?:tar|tgz|tbz2|txz|tzst|tar\.(?:gz|bz2|xz|zst))$/],
  ["zip", /\.zip$/],
  ["gz", /\.gz$/],
];
const LOGS = ["stdout", "stderr"];
/** NAME_MAX of Linux. */
const MAX_NAME_BYTES = 255;

/** `home` is the base directory of relative paths. Throws `invalid`. */
export function readUri({ value = "", executable, extract, cache, outputFile }: CommandInfo_URI, home: string | undefined): FetchPlan {
  const text = value.trim();
  if (/\p{Cc}/u.test(text)) throw new MesarchError("invalid", "it contains characters that are not allowed in a URI");
  const source = sourceOf(text, home);
  // Mesos takes whatever follows the last slash. Tasks may rely on that name.
  const mesosName = lastSegment(text);
  const pathName = HAS_SCHEME.test(text) ? decodedName(text) : mesosName;
  const name = outputFile === undefined ? (isFileName(mesosName) || pathName === "" ? mesosName : pathName) : insideSandbox(outputFile);
  if (name === "" || name === "." || name === "..") {
    throw new MesarchError("invalid", "it does not end with a file name", {
      remedy: "Set output_file to the file name to use.",
    });
  }
  if (name.split("/").some((part) => utf8Length(part) > MAX_NAME_BYTES)) {
    throw new MesarchError("invalid", `its file name is longer than ${MAX_NAME_BYTES} bytes`, { remedy: "Set a shorter output_file." });
  }
  const isExecutable = executable === true;
  const isCached = cache === true;
  const link = outputFile === undefined && pathName !== name && isFileName(pathName) && !LOGS.includes(pathName) ? pathName : undefined;
  const archive = isExecutable || extract === false ? undefined : archiveOf([pathName, name, mesosName]);
  const gzName = [...(outputFile === undefined ? [] : [lastSegment(name)]), pathName, mesosName].find((each) => each.endsWith(".gz"));
  // As in Mesos, a cached archive is not copied. But if only output_file makes it an archive, the task expects that file.
  const dropsArchive = isCached && archive !== undefined && archiveOf([pathName, mesosName]) !== undefined;
  return { source, name, link, isExecutable, archive, gunzipped: gzName?.slice(0, -".gz".length) ?? "", dropsArchive, isCached };
}

/**
 * Returns the scheme, host and port to which curl(1) connects for an HTTP URI, or undefined if that is not certain.
 * Do not use `URL` for this. It reads a backslash as a slash, whereas curl reads it as part of a user name.
 */
export function serverOf(uri: string): string | undefined {
  const [, scheme, host, port] = PLAIN_SERVER.exec(uri) ?? [];
  if (scheme === undefined) return undefined;
  const isDefault = port === undefined || port === (scheme.toLowerCase() === "http" ? "80" : "443");
  return `${scheme}://${host}${isDefault ? "" : `:${port}`}`.toLowerCase();
}

function lastSegment(text: string): string {
  const path = text.replace(/^[^/]*:\/\/[^/]*/, "");
  return path.slice(path.lastIndexOf("/") + 1);
}

/** The path may hold encoded slashes, as the object names of some stores do. */
function decodedName(uri: string): string {
  const path = decodePath(lastSegment(withoutQuery(uri)));
  return path.slice(path.lastIndexOf("/") + 1);
}

function withoutQuery(uri: string): string {
  return uri.split(/[?#]/, 1)[0]!;
}

/** Returns the text itself if its encoding is invalid or stands for control characters. */
function decodePath(text: string): string {
  try {
    const decoded = decodeURIComponent(text);
    return /\p{Cc}/u.test(decoded) ? text : decoded;
  } catch {
    return text;
  }
}

function isFileName(name: string): boolean {
  return name !== "" && name !== "." && name !== ".." && utf8Length(name) <= MAX_NAME_BYTES;
}

function sourceOf(text: string, home: string | undefined): Source {
  // Users often leave spaces unencoded.
  if (REMOTE.test(text)) return { kind: "remote", url: text.replaceAll(" ", "%20") };
  const path = text.replace(LOCAL, "");
  // Mesos takes the path of a file URI literally, so that is tried first.
  const decodedPath = path === text ? path : decodePath(withoutQuery(path));
  if (path.startsWith("/")) return { kind: "local", path, ...(decodedPath !== path && { decodedPath }) };
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[1];
  if (scheme?.toLowerCase() === "file")
    throw new MesarchError("invalid", "it refers to a file on another host", { remedy: "Use file:///path for a file on the agent's host." });
  if (scheme !== undefined) return { kind: "hadoop", uri: text };
  if (home !== undefined) return { kind: "local", path: `${home}/${path}` };
  throw new MesarchError("invalid", "it is a relative path, which needs an agent that was started with --frameworks-home", {
    remedy: "Use an absolute path or a URL.",
  });
}

/** The first name with the suffix of an archive decides. A plain `.gz` comes last, because it may hold a tar archive. */
function archiveOf(names: readonly string[]): Archive | undefined {
  const kinds = names.flatMap((name) => ARCHIVES.find(([, pattern]) => pattern.test(name))?.[0] ?? []);
  return kinds.find((kind) => kind !== "gz") ?? kinds[0];
}

function insideSandbox(outputFile: string): string {
  const parts = outputFile.split("/").filter((part) => part !== "" && part !== ".");
  if (outputFile.startsWith("/") || parts.includes("..") || /\p{Cc}/u.test(outputFile)) {
    throw new MesarchError("invalid", `its output_file ${JSON.stringify(outputFile)} is not a path in the sandbox`, {
      remedy: "Use a relative path without '..'.",
    });
  }
  return parts.join("/");
}

/** What a URI of a command means: from where, to where in the sandbox, and whether it is unpacked. All as in Mesos. */
import { MesarchError } from "../base/errors.ts";
import type { CommandInfo_URI } from "../wire/gen/mesos/v1/mesos.ts";

export type Archive = "tar" | "zip" | "gz";

/** What neither curl(1) nor the host has may be known to the client of Hadoop. */
export type Source =
  | { readonly kind: "remote"; readonly url: string }
  | { readonly kind: "local"; readonly path: string }
  | { readonly kind: "hadoop"; readonly uri: string };

export interface Wanted {
  readonly source: Source;
  /** Path in the sandbox. */
  readonly name: string;
  readonly isExecutable: boolean;
  /** What it is unpacked as. */
  readonly archive: Archive | undefined;
  readonly isCached: boolean;
}

const REMOTE = /^(?:https?|ftps?):\/\//i;
const LOCAL = /^file:(?:\/\/(?:localhost)?(?=\/)|(?=\/[^/]))/i;
const ARCHIVES: readonly (readonly [Archive, RegExp])[] = [
  ["tar", /\.(?:tar|tgz|tbz2|txz|tzst|tar\.(?:gz|bz2|xz|zst))$/],
  ["zip", /\.zip$/],
  ["gz", /\.gz$/],
];
/** Of a name, to Linux. */
const MAX_NAME_BYTES = 255;

/** Throws `invalid`. `home`: where relative paths begin. */
export function readUri({ value = "", executable, extract, cache, outputFile }: CommandInfo_URI, home: string | undefined): Wanted {
  const text = value.trim();
  if (/\p{Cc}/u.test(text)) throw new MesarchError("invalid", "it contains characters that are not allowed in a URI");
  const source = sourceOf(text, home);
  const ownName = text.replace(/^[^/]*:\/\/[^/]*/, "").replace(/^.*\//, "");
  const name = outputFile === undefined ? ownName : insideSandbox(outputFile);
  if (name === "" || name === "." || name === "..") {
    throw new MesarchError("invalid", "it does not end with a file name", {
      remedy: "Set output_file to the file name to use.",
    });
  }
  if (name.split("/").some((part) => Buffer.byteLength(part) > MAX_NAME_BYTES)) {
    throw new MesarchError("invalid", `its file name is longer than ${MAX_NAME_BYTES} bytes`, { remedy: "Set a shorter output_file." });
  }
  const isExecutable = executable === true;
  const isCached = cache === true;
  // Mesos goes by the name of the file that it has, which in its cache is still that of the URI.
  const archive = isExecutable || extract === false ? undefined : archiveOf(isCached ? ownName : name);
  return { source, name, isExecutable, archive, isCached };
}

function sourceOf(text: string, home: string | undefined): Source {
  // A blank is the one character that people leave as it is.
  if (REMOTE.test(text)) return { kind: "remote", url: text.replaceAll(" ", "%20") };
  const path = text.replace(LOCAL, "");
  if (path.startsWith("/")) return { kind: "local", path };
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[1];
  if (scheme?.toLowerCase() === "file")
    throw new MesarchError("invalid", "it refers to a file on another host", { remedy: "Use file:///path for a file on the agent's host." });
  if (scheme !== undefined) return { kind: "hadoop", uri: text };
  if (home !== undefined) return { kind: "local", path: `${home}/${path}` };
  throw new MesarchError("invalid", "it is a relative path, and this agent was started without --frameworks-home", {
    remedy: "Use an absolute path or a URL.",
  });
}

function archiveOf(name: string): Archive | undefined {
  return ARCHIVES.find(([, pattern]) => pattern.test(name))?.[0];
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

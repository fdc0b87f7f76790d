/** Translates a Compose project whose files are in memory. */
import { relative, resolve } from "node:path";
import { translateCompose } from "../../../src/cli/compose/translate.ts";
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { readDefinitions } from "../../../src/frameworks/services/definitions/read-definitions.ts";

/** The files that a user would name on the command line. */
export const composeFilesOf = (files: object): string[] => Object.keys(files).filter((path) => path.startsWith("compose"));

/** `apps` has the definitions as the framework reads them, by the last part of their ids. `stats` has other modes and owners, by path. */
export function translate(given: string | Record<string, string | Uint8Array>, { environment = {}, stats = {}, ...options } = {}) {
  const files = typeof given === "string" ? { "compose.yaml": given } : given;
  const read = (given: string) => {
    const path = relative(".", given);
    const prefix = path === "" ? "" : `${path}/`;
    if (path in files) return { kind: "file", content: Buffer.from(files[path]) };
    const names = Object.keys(files).flatMap((each) => (each.startsWith(prefix) ? each.slice(prefix.length).split("/", 1) : []));
    return names.length === 0 ? undefined : { kind: "directory", names: [...new Set(names)] };
  };
  const stat = (path: string) => {
    const entry = read(path);
    const mode = entry?.kind === "directory" || path.endsWith(".sh") ? 0o755 : 0o644;
    return (
      entry && { kind: entry.kind, size: entry.content?.length ?? 0, mode, isLink: false, realPath: resolve(path), ...stats[relative(".", path)] }
    );
  };
  const translation = translateCompose({
    files: composeFilesOf(files).map((path) => ({ path, content: Buffer.from(files[path]) })),
    envFiles: [],
    environment: new Map(Object.entries(environment)),
    read,
    stat,
    directoryName: "shop",
    profiles: [],
    ...options,
  });
  const apps = readDefinitions(documentOf(translation.group), { isStrict: true }).apps.map((app) => [
    app.id.split("/").at(-1),
    JSON.parse(JSON.stringify(app)),
  ]);
  return { ...translation, apps: Object.fromEntries(apps) };
}

export const parametersOf = (app): string[] => app.container.docker.parameters.map(({ key, value }) => `${key}=${value}`);

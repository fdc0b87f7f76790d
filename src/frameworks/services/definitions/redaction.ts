/** Hides the secrets of a definition, and restores them when a client sends the redacted definition back. */
import { uriWithoutSecrets } from "../../../sdk/index.ts";
import { HIDDEN, HIDDEN_QUERY, parametersWithoutSecrets } from "../../common/redaction.ts";
import type { App, Image, MountedFile } from "./app.ts";

/** Hides the same fields as the masters hide in a task. */
export function withoutSecrets(app: App): App {
  return {
    ...withParameters(app, parametersWithoutSecrets(parametersOf(app))),
    env: Object.fromEntries(Object.entries(app.env).map(([name, value]) => [name, typeof value === "string" ? HIDDEN : value])),
    fetch: app.fetch.map((artifact) => ({ ...artifact, uri: uriWithoutSecrets(artifact.uri) })),
    templates: app.templates?.map((template) => ({ ...template, text: HIDDEN })),
    files: app.files?.map((file) => (file.secret === undefined ? { ...file, text: HIDDEN, base64: undefined } : file)),
  };
}

/** Returns the first field that has a placeholder in place of its value. */
export function redactedField(app: App): string | undefined {
  const variable = Object.keys(app.env).find((name) => app.env[name] === HIDDEN);
  if (variable !== undefined) return `env.${variable}`;
  if (app.fetch.some(({ uri }) => uri.endsWith(HIDDEN_QUERY))) return "fetch";
  if (parametersOf(app).some(({ value }) => value === HIDDEN)) return "container.docker.parameters";
  if (app.files?.some(({ text }) => text === HIDDEN) === true) return "files";
  return app.templates?.some(({ text }) => text === HIDDEN) === true ? "templates" : undefined;
}

/** Replaces each redacted value with the one in `stored`. A placeholder stays if it is unclear which value it stands for. */
export function withSecretsOf(stored: App, app: App): App {
  const redacted = withoutSecrets(stored);
  const variables = new Map(Object.entries(stored.env));
  const uris = restore(urisOf(app), urisOf(redacted), urisOf(stored), (uri) => uri);
  const parameters = restore(parametersOf(app), parametersOf(redacted), parametersOf(stored), ({ key, value }) => `${key}\0${value}`);
  return {
    ...withParameters(app, parameters),
    env: Object.fromEntries(Object.entries(app.env).map(([name, value]) => [name, value === HIDDEN ? (variables.get(name) ?? value) : value])),
    fetch: app.fetch.map((artifact, index) => ({ ...artifact, uri: uris[index]! })),
    files: app.files?.map((file) => (file.text === HIDDEN ? withContentOf(stored, file) : file)),
    templates:
      app.templates &&
      restore(app.templates, redacted.templates ?? [], stored.templates ?? [], ({ path, env, text }) => [path, env, text].join("\0")),
  };
}

function withContentOf(stored: App, file: MountedFile): MountedFile {
  const { text, base64 } = stored.files?.find(({ path, secret }) => path === file.path && secret === undefined) ?? file;
  return { ...file, text, base64 };
}

/** Entries that look alike when redacted, such as two `env` parameters, are restored in order, and only if their number is unchanged. */
function restore<T>(given: readonly T[], redacted: readonly T[], stored: readonly T[], keyOf: (entry: T) => string): T[] {
  const originals = Map.groupBy(stored, (_, index) => keyOf(redacted[index]!));
  for (const [key, alike] of Map.groupBy(given, keyOf)) if (originals.get(key)?.length !== alike.length) originals.delete(key);
  return given.map((entry) => originals.get(keyOf(entry))?.shift() ?? entry);
}

function urisOf({ fetch }: App): string[] {
  return fetch.map(({ uri }) => uri);
}

function parametersOf({ container }: App): Image["parameters"] {
  return container?.docker?.parameters ?? [];
}

function withParameters(app: App, parameters: Image["parameters"]): App {
  const { container } = app;
  return container?.docker === undefined ? app : { ...app, container: { ...container, docker: { ...container.docker, parameters } } };
}

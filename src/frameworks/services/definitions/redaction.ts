/** Restores the secrets of a definition when a client sends the redacted definition back. */
import { definitionWithoutSecrets } from "../../../core/model/redaction/definitions.ts";
import { HIDDEN } from "../../../util/base/redaction.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import type { App, Image, MountedFile } from "./app.ts";

type Check = { readonly path?: string | undefined; readonly command?: unknown } | undefined;
type Command = Pick<App, "cmd" | "args">;

/** Replaces each redacted value with the one in `stored`. A placeholder stays if it is unclear which value it stands for. */
export function withSecretsOf(stored: App, app: App): App {
  const redacted = definitionWithoutSecrets(stored);
  const variables = new Map(Object.entries(stored.env));
  const uris = restore(urisOf(app), urisOf(redacted), urisOf(stored), (uri) => uri);
  const parameters = restore(parametersOf(app), parametersOf(redacted), parametersOf(stored), ({ key, value }) => `${key}\0${value}`);
  return {
    ...withParameters(withCommandOf(app, redacted, stored), parameters),
    releaseStep: app.releaseStep && withCommandOf(app.releaseStep, redacted.releaseStep, stored.releaseStep),
    env: Object.fromEntries(Object.entries(app.env).map(([name, value]) => [name, value === HIDDEN ? (variables.get(name) ?? value) : value])),
    fetch: app.fetch.map((artifact, index) => ({ ...artifact, uri: uris[index]! })),
    healthChecks: withChecksOf(app.healthChecks, redacted.healthChecks, stored.healthChecks),
    readinessChecks: withChecksOf(app.readinessChecks, redacted.readinessChecks, stored.readinessChecks),
    primaryCheck: app.primaryCheck && withChecksOf([app.primaryCheck], [redacted.primaryCheck], [stored.primaryCheck])[0],
    files: app.files?.map((file) => (file.text === HIDDEN ? withContentOf(stored, file) : file)),
    templates:
      app.templates &&
      restore(app.templates, redacted.templates ?? [], stored.templates ?? [], ({ path, env, text }) => [path, env, text].join("\0")),
  };
}

function withCommandOf<T extends Command>(given: T, redacted: Command | undefined, stored: Command | undefined): T {
  const isUnchanged = given.cmd === redacted?.cmd && sameContent(given.args, redacted?.args);
  return isUnchanged ? { ...given, cmd: stored?.cmd, args: stored?.args } : given;
}

function withChecksOf<T extends Check>(given: readonly T[], redacted: readonly Check[], stored: readonly Check[]): T[] {
  const pathsOf = (checks: readonly Check[]): (string | undefined)[] => checks.map((check) => check?.path);
  const paths = restore(pathsOf(given), pathsOf(redacted), pathsOf(stored), String);
  const commandsOf = (checks: readonly Check[]): unknown[] => checks.map((check) => check?.command);
  const commands = restore(commandsOf(given), commandsOf(redacted), commandsOf(stored), (command) => JSON.stringify(command ?? null));
  return given.map((check, index) => {
    const [path, command] = [paths[index], commands[index]];
    return { ...check, ...(path !== check?.path && { path }), ...(command !== check?.command && { command }) };
  });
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

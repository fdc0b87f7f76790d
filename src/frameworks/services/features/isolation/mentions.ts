/** The parts of a definition that can name another service. Both `apply` and `network isolate` look for refused clients in them. */
import type { App } from "../../definitions/app.ts";
import { parentOf, ROOT } from "../../definitions/ids.ts";
import { parseTemplate } from "../../definitions/templates.ts";
import { backupGroupsOf } from "../backups/backup-task.ts";

const MAX_NAME_LENGTH = 253;

export function textsOfApp({ cmd, args = [], env, files = [], templates = [], releaseStep, container }: App): string[] {
  const parameters = container?.docker?.parameters.filter(({ key }) => key === "env" || key === "entrypoint") ?? [];
  const step = [releaseStep?.cmd, ...(releaseStep?.args ?? [])];
  const texts = [...files, ...templates].map(({ text }) => text);
  const values = [cmd, ...args, ...Object.values(env), ...texts, ...step, ...parameters.map(({ value }) => value)];
  return values.filter((value) => typeof value === "string");
}

/** Returns the tokens that could be host names, in lower case and without a final dot. */
export function namesIn(texts: readonly string[]): Set<string> {
  const tokens = texts.flatMap((text) => text.toLowerCase().split(/[^\w.-]+/));
  return new Set(tokens.filter(({ length }) => length <= MAX_NAME_LENGTH).map((token) => (token.endsWith(".") ? token.slice(0, -1) : token)));
}

/** Returns the id that a short name stands for: `/shop/data/db` for `db.data` or `0.db.data` in `/shop`. */
export function idOfShortName(name: string, project: string): string {
  const labels = name.replace(/^(?:\d+|standby|tasks)\./, "").split(".");
  return `${project === ROOT ? "" : project}/${labels.reverse().join("/")}`;
}

/** Those in other projects. A template's placeholders lead to a host's ports, which isolation leaves open, so their services are left out. */
export function foreignDependenciesOf({ id, dependencies, templates = [] }: App): string[] {
  const project = parentOf(id);
  const foreign = dependencies.filter((other) => parentOf(other) !== project);
  const parts = foreign.length === 0 ? [] : templates.flatMap(({ text }) => parseTemplate(text, project));
  const peers = new Set(parts.flatMap((part) => (part.kind === "peer" ? [part.serviceId] : [])));
  return foreign.filter((other) => !peers.has(other));
}

/** The tasks of a service's backups have groups of their own, and connect only to the repository's host. */
export function backupClientOf(app: App): { readonly app: App; readonly host: string } | undefined {
  const host = /\/\/([\w.-]+)/.exec(app.durability?.backup?.repository ?? "")?.[1];
  return host === undefined ? undefined : { app: { ...app, networkGroups: backupGroupsOf(app) }, host };
}

/** Reads a document with an app, a group, or a list of them. */
import { sameContent } from "../../../util/base/same-content.ts";
import { documentOf, type DocumentNode, type Problem } from "../../common/documents/document.ts";
import { Field } from "../../common/documents/field.ts";
import { refuseMistakes, throwCause } from "../../common/documents/mistakes.ts";
import { runToEnd, type Steps } from "../../common/steps.ts";
import type { App, Group } from "./app.ts";
import { differences } from "./difference.ts";
import { FIELD_NAMES } from "./field-names.ts";
import { fieldAt } from "./field-paths.ts";
import { isWithin, readDependencies, readId, resolveId, ROOT } from "./ids.ts";
import { limits } from "./limits.ts";
import { refuseProtectionGaps } from "./protection-gaps.ts";
import { readApp } from "./read-app.ts";
import { type History, NO_HISTORY, readSavedApp, versionTime } from "./saved-app.ts";
import { writeApp } from "./write-app.ts";

/** The content of a document, with nested groups flattened. */
export interface Definitions {
  readonly apps: readonly App[];
  /** Outer groups come before the groups inside them. */
  readonly groups: readonly GroupUpdate[];
  /** The ids of the apps that return to a stored version. */
  readonly rollbacks?: ReadonlySet<string>;
  /** The ids of the apps for which the request gives only a number of instances. That resumes no rollout, even if the number is unchanged. */
  readonly scalings?: ReadonlySet<string>;
  /** The ids of the apps that give no number of instances. A running service then keeps its own. */
  readonly uncounted?: ReadonlySet<string> | undefined;
}

const GROUP_LISTS = ["apps", "groups", "dependencies"] as const;

export interface GroupUpdate extends Group {
  /** The lists that the document leaves out, which is not the same as an empty list. Default: none. */
  readonly omitted?: readonly (typeof GROUP_LISTS)[number][];
}

export interface ReadOptions {
  /** The id in a request's URL. The document may leave out its own, and must not contradict it. */
  readonly id?: string | undefined;
  /** Default: a document with `apps` or `groups` is a group. */
  readonly kind?: "app" | "group" | undefined;
  /** The group that contains the document. Default: the root. */
  readonly base?: string | undefined;
  /** Makes this a partial update: each app keeps the top-level fields of its current definition that the document leaves out. */
  readonly current?: ((id: string) => App | undefined) | undefined;
  /** Shows what a client has changed in a response that it sends back. */
  readonly history?: ((id: string) => History) | undefined;
  /** Refuses unknown fields and invalid values. Default false: they are warnings, because Marathon ignores them. */
  readonly isStrict?: boolean | undefined;
}

/** Throws `DocumentError` for the first error. */
export function readDefinitions(document: DocumentNode, options: ReadOptions = {}): Definitions & { readonly warnings: readonly Problem[] } {
  return runToEnd(readDefinitionsInSteps(document, options));
}

/** Each app and each group is one step. */
export function* readDefinitionsInSteps(
  document: DocumentNode,
  options: ReadOptions,
): Steps<Definitions & { readonly warnings: readonly Problem[] }> {
  const root = new Field(document);
  const reader = new DefinitionsReader(options);
  try {
    yield* readEntries(root, reader, options);
  } catch (error) {
    if (options.isStrict === true) throwCause(error, root.warnings, FIELD_NAMES);
    throw error;
  }
  if (options.isStrict === true) refuseMistakes(root.warnings);
  const { apps, groups, rollbacks, scalings, uncounted } = reader;
  return { apps, groups, rollbacks, scalings, uncounted, warnings: root.warnings };
}

function* readEntries(root: Field, reader: DefinitionsReader, options: ReadOptions): Steps<void> {
  const isList = root.node.kind === "list" && options.id === undefined;
  for (const entry of isList ? root.list(limits.appsPerDocument) : [root]) {
    const field = unwrap(entry);
    const named = options.id === undefined ? field : withId(field, resolveId(options.id));
    const kind = options.kind ?? (field.has("apps") || field.has("groups") ? "group" : "app");
    if (kind === "group") yield* reader.group(named, options.base ?? ROOT);
    else yield* reader.app(named, options.base ?? ROOT);
  }
}

/** Removes the wrapper of a saved response, `{"app": …}`. */
function unwrap(field: Field): Field {
  if (field.node.kind !== "object" || field.node.entries.size !== 1) return field;
  return field.has("app") ? field.object((fields) => fields.require("app")) : field;
}

function withId(field: Field, id: string): Field {
  if (field.node.kind !== "object") return field;
  const given = field.entries(limits.entries).find(([name, value]) => name === "id" && !value.isEmpty)?.[1];
  const text = given?.string().trim();
  if (text !== undefined && resolveId(text) !== id && resolveId(text, resolveId("..", id)) !== id) {
    given!.refuse(`differs from ${id}, the id in the request`, "Remove it, or use the same id.");
  }
  const value: DocumentNode = { kind: "scalar", value: id, position: given?.node.position };
  return new Field({ ...field.node, entries: new Map(field.node.entries).set("id", { keyPosition: undefined, value }) }, field.path, field.warnings);
}

/** A partial update with only `id` and `version` is a rollback. */
function requestedVersion(field: Field, { versions }: History): App | undefined {
  const [first, ...others] = field.entries(limits.entries).filter(([name, value]) => name !== "id" && !value.isEmpty);
  if (first?.[0] !== "version" || others.length > 0) return undefined;
  const found = versions.find(({ version }) => Date.parse(version) === versionTime(field));
  return found?.app ?? first[1].refuse("is not a stored version of the service", "Use one that GET /v2/apps/ID/versions lists.");
}

function hasOnlyInstances(field: Field): boolean {
  return field.has("instances") && field.entries(limits.entries).every(([name]) => name === "id" || name === "instances");
}

/** Some autoscalers read the whole app, and send it back with another number of instances. */
function changesOnlyCount(current: App, read: App): boolean {
  const { opensAllPorts, imageDigest, labelRoutes } = current;
  const [first, ...others] = differences(current, { ...read, opensAllPorts, imageDigest, labelRoutes });
  return first?.field === "instances" && others.length === 0;
}

/** In a partial update, a field on the left replaces the current value of those on the right, which are other forms of it. */
const REPLACES: Readonly<Record<string, readonly string[]>> = {
  cmd: ["args"],
  args: ["cmd"],
  uris: ["fetch"],
  ports: ["portDefinitions"],
  ipAddress: ["networks"],
};

class DefinitionsReader {
  readonly apps: App[] = [];
  readonly groups: GroupUpdate[] = [];
  readonly rollbacks = new Set<string>();
  readonly scalings = new Set<string>();
  readonly uncounted = new Set<string>();
  readonly #ids = new Set<string>();
  readonly #options: ReadOptions;

  constructor(options: ReadOptions) {
    this.#options = options;
  }

  *app(field: Field, base: string): Steps<void> {
    yield;
    const given = fieldAt(field, "id");
    const id = given && readId(given, base);
    const current = id === undefined ? undefined : this.#options.current?.(id);
    const history = (id === undefined ? undefined : this.#options.history?.(id)) ?? NO_HISTORY;
    const earlier = current && requestedVersion(field, history);
    if (earlier !== undefined) this.rollbacks.add(earlier.id);
    if (current !== undefined && hasOnlyInstances(field)) this.scalings.add(current.id);
    const stored = history.versions[0]?.app;
    const read = earlier ?? readSavedApp(field, history, (each) => readApp(this.#overlay(each, current), base));
    // Scaling must not close the ports of a stored definition, and a document cannot have this field.
    const staysOpen = current?.opensAllPorts === true && (this.scalings.has(current.id) || changesOnlyCount(current, read));
    const app: App = staysOpen ? { ...read, opensAllPorts: true } : read;
    if (earlier === undefined) refuseProtectionGaps(field, app, stored);
    this.#register(field, app.id, base);
    if (earlier === undefined && !field.has("instances")) this.uncounted.add(app.id);
    // A client that only edits a stored definition, such as an autoscaler, does not publish it by the labels that it already had.
    const isEdit =
      earlier === undefined && (!field.has("labels") || history.versions.some(({ version }) => Date.parse(version) === versionTime(field)));
    const staysPrivate = isEdit && stored?.labelRoutes === undefined && sameContent(stored?.labels, app.labels);
    this.apps.push(staysPrivate ? { ...app, labelRoutes: undefined } : app);
  }

  *group(field: Field, base: string): Steps<void> {
    yield;
    const content = field.object((fields) => {
      const given = fields.nonEmpty("id");
      const id = given ? readId(given, base) : base;
      fields.ignore("version", "versionInfo");
      fields.unsupported("pods", "Define each container as a service of its own.");
      if (fields.get("enforceRole")?.boolean()) fields.unsupported("enforceRole", "Set role in each service.");
      fields.unsupported("scaleBy", "Scale each service.");
      const groups = fields.get("groups")?.list(limits.appsPerDocument) ?? [];
      // An entry without an id names no subgroup, so such a list cannot replace the subgroups.
      const namesGroups = groups.every((group) => fieldAt(group, "id")?.isEmpty === false);
      const omitted = GROUP_LISTS.filter((name) => !field.has(name) || (name === "groups" && !namesGroups));
      // Without an id this is only a list of services, as in the response to GET /v2/apps.
      if (given) {
        this.#register(field, id, base);
        this.groups.push({ id, dependencies: readDependencies(fields.get("dependencies"), id), omitted });
      } else fields.unsupported("dependencies", "Give the group an id.");
      return { id, apps: fields.get("apps")?.list(limits.appsPerDocument) ?? [], groups };
    });
    for (const app of content.apps) yield* this.app(app, content.id);
    for (const group of content.groups) yield* this.group(group, content.id);
  }

  #register(field: Field, id: string, base: string): void {
    if (!isWithin(id, base)) field.refuse(`${id} is outside of its group ${base}`, "Use a relative id.");
    if (this.#ids.has(id)) field.refuse(`${id} is defined twice`, "Remove or rename one of them.");
    if (this.#ids.size >= limits.appsPerDocument) field.refuse(`the document has more than ${limits.appsPerDocument} definitions`, "Split it.");
    this.#ids.add(id);
  }

  #overlay(field: Field, current: App | undefined): Field {
    const { node } = field;
    if (current === undefined || node.kind !== "object") return field;
    const given = new Map(field.entries(limits.entries));
    const kept: Record<string, unknown> = { ...writeApp(current) };
    for (const [name, others] of Object.entries(REPLACES)) if (given.get(name)?.isEmpty === false) for (const other of others) delete kept[other];
    const docker = given
      .get("container")
      ?.entries(limits.entries)
      .find(([name]) => name === "docker")?.[1];
    if (docker?.has("network")) delete kept["networks"];
    const merged = documentOf(kept) as DocumentNode & { kind: "object" };
    for (const name of given.keys()) merged.entries.set(name, node.entries.get(name)!);
    return new Field({ ...merged, position: node.position }, field.path, field.warnings);
  }
}

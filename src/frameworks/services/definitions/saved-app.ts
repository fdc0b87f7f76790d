/**
 * Interprets an app that a client has read from `/v2`, changed, and sent back.
 *
 * If the two copies of a field differ, they are compared with the version that the client read, and the changed copy wins.
 * With `fetch: [a]` and `uris: [a]` in that version:
 *
 *     fetch: [b], uris: [a]   ->   b
 *     fetch: [a], uris: [b]   ->   b
 *     fetch: [b], uris: [c]   ->   refused
 *
 * The client's version is used, not the current one, so that a repeated request does not undo the first.
 */
import { definitionWithoutSecrets, PLACEHOLDER_REMEDY, placeholderField } from "../../../core/model/redaction/definitions.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { documentOf } from "../../common/documents/document.ts";
import { Field } from "../../common/documents/field.ts";
import type { App, Port } from "./app.ts";
import { type Copy, DUPLICATED_FIELDS, type DuplicatedField } from "./duplicated-fields.ts";
import { fieldAt, withField } from "./field-paths.ts";
import { fieldsWithout } from "./fields.ts";
import { limits } from "./limits.ts";
import { withSecretsOf } from "./redaction.ts";
import { withUnseenStrategies } from "./strategies.ts";
import { writeAppWithLegacyFields } from "./write-app.ts";

/** The stored versions of a service that the caller may change. */
export interface History {
  /** Newest first. */
  readonly versions: readonly { readonly version: string; readonly app: App }[];
  /** Whether responses to this caller hide the service's secrets. */
  readonly isRedacted: boolean;
}

export const NO_HISTORY: History = { versions: [], isRedacted: false };

/** `read` reads the document once it is unambiguous. A document that is not a saved response is passed to it unchanged. */
export function readSavedApp(field: Field, { versions, isRedacted }: History, read: (field: Field) => App): App {
  const time = versionTime(field);
  const named = versions.find(({ version }) => Date.parse(version) === time)?.app;
  const current = versions[0]?.app;
  const isSaved = named !== undefined || looksLikeResponse(field);
  // Clients often remove the version. One that is not stored is from another service or cluster, or is too old.
  const candidates = time === undefined ? versions.map(({ app }) => app) : named === undefined ? [] : [named];
  const isContainerSaved = current !== undefined && hasSavedContainer(field);
  const pairs = DUPLICATED_FIELDS.filter(({ legacy }) => isSaved || (isContainerSaved && legacy.path.startsWith("container.")));
  const resolved = pairs.reduce((each, pair) => resolve(each, pair, candidates, named !== undefined), field);
  const lacksExtensions = isSaved || field.has("versionInfo");
  const given = read(lacksExtensions ? withExtensions(resolved, current) : resolved);
  const written = lacksExtensions && current !== undefined ? withUnseenStrategies(given, current) : given;
  const app = current !== undefined && (lacksExtensions || isContainerSaved) ? withPublicPorts(written, resolved, current) : written;
  // A URI loses its password without a placeholder, so only the caller's permissions show that it was redacted.
  const wasRedacted = placeholderField(app) !== undefined || (isSaved && isRedacted);
  const restored = wasRedacted && current !== undefined ? withSecretsOf(current, app) : app;
  const placeholder = wasRedacted ? placeholderField(restored) : undefined;
  if (placeholder === undefined || (current !== undefined && placeholder === placeholderField(current))) return restored;
  return (fieldAt(field, placeholder.split("[")[0]!) ?? field).refuse("has a placeholder for a hidden value that is not stored", PLACEHOLDER_REMEDY);
}

/** The version of a saved app or group in milliseconds, because clients reformat times. NaN if it is not a time. */
export function versionTime(field: Field): number | undefined {
  const version = [fieldAt(field, "version"), fieldAt(field, "versionInfo.lastScalingAt")].find((each) => each?.isEmpty === false);
  return version && (version.node.kind === "scalar" ? Date.parse(String(version.node.value)) : NaN);
}

/** Responses spell out all defaults. Unlike Marathon's own, they have both `networks` and legacy fields. */
function looksLikeResponse(field: Field): boolean {
  return ["networks", "killSelection", "backoffFactor"].every((name) => field.has(name)) && (field.has("uris") || field.has("ports"));
}

/** To change an image or a mapping, clients send back only the `container` of a response. */
function hasSavedContainer(field: Field): boolean {
  return ["portMappings", "docker.portMappings", "docker.network"].every((path) => fieldAt(field, `container.${path}`) !== undefined);
}

/** The client has not seen these fields, so their absence is not a request to remove them. */
function withExtensions(field: Field, current: App | undefined): Field {
  const omitted = fieldsWithout("inMarathon").filter((name) => !field.has(name) && current?.[name] !== undefined);
  return omitted.reduce((each, name) => withField(each, name, documentOf(current![name])), field);
}

/** Likewise, a port stays public unless its entry in the document has `public`. */
function withPublicPorts(app: App, field: Field, current: App): App {
  const publicPorts = current.ports.filter((port) => port.public);
  if (publicPorts.length === 0) return app;
  const lists = ["portDefinitions", "container.portMappings", "container.docker.portMappings"].map((path) => fieldAt(field, path));
  const entries = lists.find((list) => list?.isEmpty === false)?.list(limits.ports) ?? [];
  const staysPublic = (port: Port, index: number): boolean =>
    entries[index]?.has("public") !== true && port.hostPort !== undefined && publicPorts.some((stored) => isSamePort(stored, port));
  return { ...app, ports: app.ports.map((port, index) => (staysPublic(port, index) ? { ...port, public: true } : port)) };
}

/** Positions are not compared, so that a new port never becomes public by taking the place of another. */
function isSamePort(stored: Port, port: Port): boolean {
  if (stored.name !== undefined && port.name !== undefined) return stored.name === port.name;
  const hasSameNumbers = port.servicePort !== 0 && stored.servicePort === port.servicePort && stored.containerPort === port.containerPort;
  return hasSameNumbers && stored.protocol === port.protocol;
}

/**
 * Returns the app with only the modern copy of the field.
 * @param candidates the versions that the client may have read, newest first.
 * @param isExact whether the document names the only candidate.
 */
function resolve(app: Field, pair: DuplicatedField, candidates: readonly App[], isExact: boolean): Field {
  const legacy = fieldAt(app, pair.legacy.path);
  if (legacy === undefined || (legacy.isEmpty && pair.canBeEmptied !== true) || pair.appliesTo?.(app) === false) return app;
  const given = fieldAt(app, pair.modern.path);
  // An old client drops the fields that it does not know.
  const modern = given ?? (candidates[0] && fieldAt(responseOf(candidates[0]), pair.modern.path));
  if (modern === undefined) return app;
  const agree = sameContent(pair.modern.read(modern), pair.legacy.read(legacy));
  const usesLegacy = !agree && (given === undefined || isLegacyChanged(app, pair, candidates, isExact));
  if (!agree && !isExact && given !== undefined) {
    const used = usesLegacy ? pair.legacy : pair.modern;
    app.warn(`${pair.modern.path} and ${pair.legacy.path} differ, and only ${used.path} is used`, "Remove the outdated one.");
  }
  const merged = usesLegacy ? pair.adopt(modern, legacy) : modern.node;
  const result = withField(app, pair.modern.path, merged);
  return merged === undefined ? result : withField(result, pair.legacy.path, undefined);
}

function isLegacyChanged(app: Field, { modern, legacy }: DuplicatedField, candidates: readonly App[], isExact: boolean): boolean {
  const responses = candidates.slice(0, 1).flatMap((latest) => [responseOf(latest), responseOf(definitionWithoutSecrets(latest))]);
  const response = responses.find((each) => isUnchanged(app, each, modern) || isUnchanged(app, each, legacy));
  if (response === undefined) {
    const [modernField, legacyField] = [fieldAt(app, modern.path)!, fieldAt(app, legacy.path)!];
    if (!isExact || modernField.isEmpty || legacyField.isEmpty) return modernField.isEmpty;
    return legacyField.refuse(`differs from ${modern.path}, and both were changed`, "Remove one of the two.");
  }
  if (isUnchanged(app, response, legacy)) return false;
  // Without a version, an earlier value in the legacy copy means that a change of the modern one is being repeated.
  return !candidates.slice(1).some((earlier) => isUnchanged(app, responseOf(earlier), legacy));
}

function isUnchanged(app: Field, response: Field, copy: Copy): boolean {
  return sameContent(valueOf(app, copy), valueOf(response, copy));
}

/** An empty copy equals a missing one. */
function valueOf(app: Field, { path, read }: Copy): unknown {
  const field = fieldAt(app, path);
  return field === undefined || field.isEmpty ? undefined : read(field);
}

function responseOf(app: App): Field {
  const { fetch, uris, networks, container, portDefinitions, ports } = writeAppWithLegacyFields(app);
  return new Field(documentOf({ fetch, uris, networks, container, portDefinitions, ports }));
}

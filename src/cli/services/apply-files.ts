/** Prepares the request of `mesarch service apply`, and prints the result of `mesarch service convert`. */
import { stringify } from "yaml";
import { PLACEHOLDER_REMEDY, placeholderField } from "../../core/model/redaction/definitions.ts";
import { isLoopback, parseHostPort } from "../../core/model/network/host-port.ts";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { resolveId } from "../../frameworks/services/definitions/ids.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { withSecretsDigests } from "../compose/secrets-digest.ts";
import type { Translation } from "../compose/translate.ts";
import { type ImageFlags, withLocalArchives, withProjectImages } from "../images/apply-images.ts";
import type { Io } from "../io.ts";
import { type ComposeFiles, readDefinitionFiles } from "./definition-files.ts";
import { storedProject, withoutForbiddenGroups } from "./deployed-project.ts";
import type { FileFlags } from "./file-options.ts";
import { withHttpsIfAccepted } from "./https-fallback.ts";
import { noteLocalEdits, refuseUnsentEdits } from "./local-edits.ts";
import { API, call, pathOf } from "./requests.ts";
import { withRequiredMemoryLimits } from "./required-memory-limits.ts";
import { escapeVariables } from "./variables.ts";

const NEW_SECRET = "(a new secret)";

/** Bounds the length of a URL. */
const MAX_NAMED_SERVICES = 20;

export interface PreparedFiles {
  readonly body: Uint8Array;
  /** The body for a dry run, if it differs. */
  readonly dryRunBody?: Uint8Array;
  /** Call this when a dry run has succeeded, and before the change. */
  readonly storeSecrets?: (note?: string) => Promise<void>;
  /** Call this last. `isRolledOut`: the instances of the new versions have started. */
  readonly noteLocalEdits?: (isRolledOut: boolean) => Promise<void>;
  /** Set for a Compose project. */
  readonly isCompose?: boolean;
  /** A dry run comes first, so that its warnings about full volumes precede the change. */
  readonly needsDurability?: boolean;
  /** The services whose tags are not resolved again. */
  readonly keptImages?: readonly string[] | undefined;
  /** The services that `--prune` must not remove, although the body lacks them. */
  readonly spared?: readonly string[];
  readonly chosenImageVolumes?: Translation["chosenImageVolumes"];
  readonly httpPorts?: Translation["httpPorts"];
  /** This many of the framework's first warnings have been printed already, with positions in the file instead of the generated body. */
  readonly printedWarnings?: number | undefined;
}

export async function prepareFiles(client: Client, paths: readonly string[], flags: FileFlags & ImageFlags): Promise<PreparedFiles> {
  const files = await readDefinitionFiles(paths, flags, client.io);
  if (files.kind === "compose") return prepareCompose(client, files, paths, flags);
  refusePlaceholders(files.document, paths[0]!);
  printNotes(client.io, files);
  const document = await withLocalArchives(client, files.document, paths[0]!, flags);
  const original = document === files.document ? files.original : undefined;
  return { body: original ?? encode(document), printedWarnings: files.readerWarnings, needsDurability: needsDurability(document) };
}

export async function convertFiles(io: Io, paths: readonly string[], flags: FileFlags & { readonly output: string }): Promise<void> {
  const files = await readDefinitionFiles(paths, flags, io);
  const result = files.kind === "compose" ? files.translate(false) : files;
  const [document, secrets] = "group" in result ? [result.group, result.secrets.keys()] : [result.document, []];
  printNotes(io, result);
  for (const name of secrets) io.stderr.write(`the secret ${name} is not printed; apply stores it from the Compose file\n`);
  if ("group" in result && result.localImages.size > 0) io.stderr.write("the images of this machine have no digests yet; apply uploads them\n");
  const escaped = escapeVariables(document);
  io.stdout.write(flags.output === "json" ? `${JSON.stringify(escaped, undefined, 2)}\n` : stringify(escaped, { lineWidth: 0 }));
}

/** The framework keeps the hidden values of a response from Marathon's API, which has a version. Other output lacks values that it needs. */
function refusePlaceholders(document: unknown, path: string): void {
  const field = placeholderField(document);
  const isResponse = someService(document, ({ version, versionInfo, killSelection }) => Boolean(killSelection && (version ?? versionInfo)));
  if (field === undefined || isResponse) return;
  throw new MesarchError("invalid", `${path}: ${field} has a placeholder for a hidden value`, { remedy: PLACEHOLDER_REMEDY });
}

async function prepareCompose(
  client: Client,
  { groupId, translate }: ComposeFiles,
  paths: readonly string[],
  flags: FileFlags & ImageFlags,
): Promise<PreparedFiles> {
  const id = groupId();
  const readCluster = async () => ({ ...(await client.operator.status()), project: await storedProject(client, id, flags.startEmpty === true) });
  const { leaderAddress, network, requiresMemoryLimit, project } = await readCluster().catch((error: unknown) => {
    // The files' problems are reported even if the cluster cannot be reached.
    translate(false);
    throw error;
  });
  const { deployed, kept } = project;
  const isLocal = isLoopback(parseHostPort(leaderAddress)?.host ?? "");
  const isIsolated = network?.settings?.isIsolated === true;
  const translateFor = (httpsRefusal?: string): Translation => {
    const translated = withRequiredMemoryLimits(translate(isLocal, project, isIsolated, httpsRefusal), requiresMemoryLimit);
    return client.bearer === undefined || isIsolated ? translated : withoutForbiddenGroups(translated, deployed);
  };
  const translation = await withHttpsIfAccepted(translateFor, (each) => {
    const body = encode(withoutSecrets(withSecretsDigests(each), new Set(each.secrets.keys())));
    return call(client, { method: "PUT", path: dryRunPath(each, flags), body }) as Promise<ChangeReport>;
  });
  if (translation.needsClusterNetwork && !isLocal && network?.settings === undefined) {
    throw new MesarchError("refused", "a Compose project needs the cluster network, which is not enabled", {
      remedy: "An admin can run: mesarch network enable. To use a CNI network of your own, add x-mesarch: { network: NAME } to the file.",
    });
  }
  const { secrets, httpPorts, keptImages, localImages } = translation;
  printNotes(client.io, translation);
  refuseUnsentEdits(client, { ...translation, paths, flags });
  const stored = new Set(secrets.size === 0 ? [] : ((await call(client, { path: `${API}/secrets` })) as string[]));
  const missing = new Set(secrets.keys()).difference(stored);
  const draft = withSecretsDigests(translation);
  const findUnresolved = (): Promise<readonly string[]> =>
    unresolvedServices(client, withoutSecrets(draft, missing), deployed, dryRunPath(translation, flags));
  const group = await withProjectImages(client, draft, { localImages, deployed: [...deployed, ...kept], findUnresolved }, flags);
  const applied = { group, writablePaths: translation.writablePaths, paths, flags };
  const common = {
    body: encode(group),
    noteLocalEdits: (isRolledOut: boolean) => noteLocalEdits(client, applied, isRolledOut),
    httpPorts,
    keptImages,
    spared: translation.spared,
    chosenImageVolumes: translation.chosenImageVolumes,
    isCompose: true,
    needsDurability: needsDurability(group),
  };
  if (secrets.size === 0) return common;
  const storeSecrets = async (note?: string): Promise<void> => {
    const query = new URLSearchParams({ release: "true", ...(note && { note }) });
    const named = (secret: string): string => secretUsersQuery(translation.group, deployed, secret);
    // If one is refused, none is stored.
    for (const [name, body] of secrets) await call(client, { method: "PUT", path: `${pathOf("secrets", name)}?dryRun=true${named(name)}`, body });
    for (const [name, body] of secrets) {
      await call(client, { method: "PUT", path: `${pathOf("secrets", name)}?${query}${named(name)}`, body });
      client.note(`secret ${name} is stored`);
    }
  };
  return { ...common, dryRunBody: encode(withoutSecrets(group, missing)), storeSecrets };
}

/** Names the deployed services to which the file gives the secret. If an admin applies the file, only their owners get its value too. */
export function secretUsersQuery({ id, apps }: Translation["group"], deployed: readonly Pick<App, "id">[], secret: string): string {
  const users = (apps as readonly Partial<App>[]).filter(({ secrets = {} }) => Object.values(secrets).some(({ source }) => source === secret));
  const ids = new Set(users.map((app) => resolveId(app.id!, id))).intersection(new Set(deployed.map((app) => app.id)));
  return Array.from(ids.values().take(MAX_NAMED_SERVICES), (each) => `&service=${encodeURIComponent(each)}`).join("");
}

/** A trial must not be refused for what the real request accepts, such as data that it leaves behind. */
function dryRunPath({ spared }: Translation, { startEmpty, fromBackup }: FileFlags): string {
  const query = new URLSearchParams({ dryRun: "true", force: "true", beforeIsolation: "true" });
  if (startEmpty === true || fromBackup !== undefined) query.set("startEmpty", "true");
  for (const id of spared) query.append("spare", id);
  return `${API}/services?${query}`;
}

/** A deployed image with a digest is known to come from a registry, and an outage of that must not fail this request. */
async function unresolvedServices(client: Client, group: Translation["group"], deployed: readonly App[], dryRun: string): Promise<readonly string[]> {
  const query = new URLSearchParams({ resolveImages: "true" });
  for (const { id, imageDigest } of deployed) if (imageDigest !== undefined) query.append("keepImage", id);
  const path = `${dryRun}&${query}`;
  return ((await call(client, { method: "PUT", path, body: encode(group) })) as ChangeReport).unresolved ?? [];
}

/** The framework refuses a service whose secret is not stored yet, so a dry run has a placeholder for each use of one. */
function withoutSecrets(group: Translation["group"], missing: ReadonlySet<string>): Translation["group"] {
  const apps = group.apps.map((app) => {
    const { secrets = {}, env = {}, files = [] } = app as Partial<App>;
    const isMissing = (name: string | undefined): boolean => name !== undefined && missing.has(secrets[name]?.source ?? "");
    const variables = Object.entries(env).map(([name, value]) => [name, typeof value === "object" && isMissing(value?.secret) ? NEW_SECRET : value]);
    return {
      ...app,
      secrets: Object.fromEntries(Object.entries(secrets).filter(([name]) => !isMissing(name))),
      env: Object.fromEntries(variables),
      files: files.map((file) => (isMissing(file.secret) ? { ...file, secret: undefined, text: NEW_SECRET } : file)),
    };
  });
  return { ...group, apps };
}

/** `copies: 0` alone asks for nothing. */
function asksForDurability(durability: unknown): boolean {
  if (durability === undefined || durability === null) return false;
  const { copies, ...others } = durability as Record<string, unknown>;
  return copies !== 0 || Object.values(others).some((value) => value !== undefined);
}

function needsDurability(document: unknown): boolean {
  return someService(document, ({ durability }) => asksForDurability(durability));
}

function someService(document: unknown, matches: (fields: Record<string, unknown>) => boolean): boolean {
  if (Array.isArray(document)) return document.some((each) => someService(each, matches));
  const fields = (document ?? {}) as Record<string, unknown>;
  return matches(fields) || [fields["app"], fields["apps"], fields["groups"]].some((part) => part !== undefined && someService(part, matches));
}

function printNotes(io: Io, remarks: Pick<Translation, "warnings"> & Partial<Pick<Translation, "notes" | "differences">>): void {
  const { warnings, notes = [], differences = [] } = remarks;
  for (const line of [...differences, ...warnings.map((warning) => `warning: ${warning}`), ...notes]) io.stderr.write(`${printable(line)}\n`);
}

function encode(document: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(document));
}

/** Reads the files of `mesarch service apply` and `convert`: a Compose project, or definitions that may have variables. */
import { existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { splitAssignment } from "../../core/model/containers/docker-values.ts";
import { describeProblem, DocumentError, type DocumentNode, plainValueOf } from "../../frameworks/common/documents/document.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import { parseDocument } from "../../frameworks/common/documents/parse.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { readDefinitions } from "../../frameworks/services/definitions/read-definitions.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { readEnvFiles } from "../compose/env-file.ts";
import type { Variables } from "../compose/interpolate.ts";
import { MERGE_TAGS } from "../compose/merge.ts";
import { Report } from "../compose/report.ts";
import type { SourceFile } from "../compose/sources.ts";
import { groupIdOf, translateCompose, type Translation } from "../compose/translate.ts";
import { UsageError } from "../config/usage-error.ts";
import { readInput } from "../input-file.ts";
import type { Io } from "../io.ts";
import type { StoredProject } from "./deployed-project.ts";
import type { FileFlags } from "./file-options.ts";
import { MAX_FILE_BYTES, readLocal, statLocal } from "./local-files.ts";
import { fillVariables } from "./variables.ts";

export interface ComposeFiles {
  readonly kind: "compose";
  readonly groupId: () => string | undefined;
  readonly translate: (isLocal: boolean, stored?: StoredProject, isIsolated?: boolean, httpsRefusal?: string) => Translation;
}

export interface DefinitionFile {
  readonly kind: "definitions";
  /** Plain data. */
  readonly document: unknown;
  /** The file itself, if it needs no change. */
  readonly original?: Uint8Array;
  readonly warnings: readonly string[];
  /** How many of the warnings are from the reader that the framework uses too. */
  readonly readerWarnings?: number;
}

export async function readDefinitionFiles(paths: readonly string[], flags: FileFlags, io: Io): Promise<ComposeFiles | DefinitionFile> {
  const readAll = (list: readonly string[] = []): Promise<SourceFile[]> =>
    Promise.all(list.map(async (path) => ({ path, content: await readInput(path, io, MAX_FILE_BYTES) })));
  const given = new Map((flags.var ?? []).map((text) => parseVariable(text, io)));
  const files = await readAll(paths);
  const envFiles = await readAll(flags.envFile);
  const first = files[0]!;
  const document = parse(first);
  if (isCompose(first, document) || files.slice(1).some((file) => isCompose(file, parse(file)))) {
    const inherited = Object.entries(io.env).filter((entry): entry is [string, string] => entry[1] !== undefined);
    const input = {
      files: files.with(0, { ...first, parsed: document }),
      envFiles,
      environment: new Map([...inherited, ...given]),
      read: readLocal,
      stat: statLocal,
      projectName: flags.projectName,
      directoryName: basename(resolve(dirname(first.path))),
      profiles: flags.profile ?? [],
      overwrite: flags.overwrite,
      publishes: flags.publish === true,
      prunes: flags.prune,
      repeatsDifferences: flags.differences,
      newVolumes: flags.startEmpty === true ? "empty" : flags.fromBackup === undefined ? undefined : "backup",
    } as const;
    return {
      kind: "compose",
      groupId: () => groupIdOf({ ...input, isLocal: false }),
      translate: (isLocal, stored, isIsolated, httpsRefusal) =>
        withOverrideNote(translateCompose({ ...input, ...stored, isLocal, isIsolated, httpsRefusal }), paths),
    };
  }
  if (files.length > 1 || (flags.publish ?? flags.profile ?? flags.projectName ?? flags.overwrite) !== undefined) {
    throw new UsageError(
      `several files, --publish, --profile, --overwrite and --project-name are only for Compose files, and ${first.path} has no key services`,
    );
  }
  return readDefinitionFile(first, document, given, envFiles);
}

/** A name alone takes its value from the environment. */
function parseVariable(text: string, { env }: Io): [name: string, value: string] {
  const [name, value = env[name]] = splitAssignment(text);
  if (/^[A-Za-z_]\w*$/.test(name) && typeof value === "string") return [name, value];
  throw new UsageError("--var must be NAME=VALUE, or the name of a variable in the environment");
}

function parse({ path, content }: SourceFile): DocumentNode {
  try {
    return parseDocument(content, MERGE_TAGS);
  } catch (error) {
    const { message, remedy } = toMesarchError(error);
    throw new MesarchError("invalid", `${path}: ${message}`, { remedy });
  }
}

/** The name decides only for a file that would be refused in either format, so that it gets the right message. */
function isCompose({ path }: SourceFile, document: DocumentNode): boolean {
  const parts = (document.kind === "list" ? document.items : [document]).map((node) => new Field(node));
  const hasAny = (...keys: string[]): boolean => parts.some((part) => keys.some((key) => part.has(key)));
  if (parts.length === 0 || hasAny("id", "apps", "groups") || parts.some((part) => fieldAt(part, "app.id") !== undefined)) return false;
  return hasAny("services", "include") || basename(path).includes("compose");
}

/** Docker Compose reads this file only if no file is named. It usually has the settings for development. */
function withOverrideNote(translation: Translation, [path = "", ...others]: readonly string[]): Translation {
  const override = path.replace(/\.ya?ml$/, ".override$&");
  if (others.length > 0 || override === path || !existsSync(override)) return translation;
  return { ...translation, notes: [`${override} is not used, because the command does not name it`, ...translation.notes] };
}

function readDefinitionFile(
  { path, content }: SourceFile,
  document: DocumentNode,
  given: Variables,
  envFiles: readonly SourceFile[],
): DefinitionFile {
  const report = new Report();
  const { node, used, isChanged } = fillVariables(document, path, new Map([...readEnvFiles(envFiles, given, report), ...given]), report);
  report.check();
  const unused = given.keys().find((name) => !used.has(name));
  if (unused !== undefined || (used.size === 0 && envFiles.length > 0)) {
    throw new MesarchError("invalid", `${path} does not use ${unused === undefined ? "any variable" : `the variable ${unused}`}`, {
      remedy: `Write \${var.${unused ?? "NAME"}} where its value belongs.`,
    });
  }
  if (used.size === 0) {
    refuseMistakesIn(path, node);
    return { kind: "definitions", document: plainValueOf(node), ...(!isChanged && { original: content }), warnings: [] };
  }
  // The framework gets JSON without the file's positions, so the definitions are checked here first.
  const problems = report.attempt(() => readDefinitions(node, { isStrict: true }).warnings) ?? [];
  report.check();
  const warnings = [...report.describeWarnings(), ...problems.map((problem) => `${describeProblem(problem)}. ${problem.remedy}`)];
  return { kind: "definitions", document: plainValueOf(node), warnings, readerWarnings: problems.length };
}

/**
 * Refuses what a framework of release 0.9.0 would only warn about, and what `convert` would print unchecked. Other errors are left to the
 * framework, because it can complete a saved response from the stored definition.
 */
function refuseMistakesIn(path: string, document: DocumentNode): void {
  try {
    readDefinitions(document, { isStrict: true });
  } catch (error) {
    if (!(error instanceof DocumentError)) throw error;
    const { isMistake, field, remedy } = error.problem;
    if (isMistake === true || /(?:^|\.)routes\b/.test(field)) throw new MesarchError("invalid", `${path}: ${error.message}`, { remedy });
  }
}

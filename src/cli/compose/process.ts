/** Reads what a service runs: its image, command, environment and labels. */
import { parseReference } from "../../core/model/image-reference.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { Draft } from "./draft.ts";
import { type EnvFile, readEnvFiles } from "./env-file.ts";
import { entriesOf, isNull } from "./report.ts";
import { findEntry, localPath, requireFile } from "./sources.ts";
import { splitCommand } from "./split-command.ts";
import { readSeconds, readText } from "./values.ts";

const PUSH_IT = "Build the image, push it to a registry that the agents can reach, and name it in image.";
const DEFAULT_GRACE_SECONDS = 10;

export function readImage({ keys, project: { report } }: Draft): { image: string | undefined; forcePullImage: true | undefined } {
  const build = keys.get("build");
  if (keys.get("image") === undefined) report.refuse(build ?? keys.self, build ? "the cluster does not build images" : "has no image", PUSH_IT);
  else keys.withoutEffect("build", "The agents pull the image, so push it first: docker compose build --push");
  return { image: keys.read("image", readImageName), forcePullImage: keys.read("pull_policy", readPullPolicy) };
}

function readImageName(field: Field): string {
  const name = field.string();
  try {
    parseReference(name);
    return name;
  } catch (error) {
    return field.refuse(toMesarchError(error).message, "Correct the name, and check that its variables are set.");
  }
}

function readPullPolicy(field: Field): true | undefined {
  const policy = field.string().startsWith("every_")
    ? "always"
    : field.oneOf(["always", "daily", "weekly", "missing", "if_not_present", "never", "build"]);
  if (policy === "never" || policy === "build") field.refuse("the agents must pull the image", `Remove the key. ${PUSH_IT}`);
  return policy === "missing" || policy === "if_not_present" ? undefined : true;
}

export function readProcess(draft: Draft): void {
  const { keys, fields } = draft;
  const entrypoint = keys.read("entrypoint", (field) => {
    const [program = "", ...rest] = readArguments(field);
    draft.addParameter(field, "entrypoint", program);
    return rest;
  });
  fields["args"] = [...(entrypoint ?? []), ...(keys.read("command", readArguments) ?? [])];
  fields["env"] = readAssignments(draft, "env_file", "environment", (name) => draft.project.variables.get(name));
  fields["labels"] = readAssignments(draft, "label_file", "labels", () => "");
  fields["marathonVariables"] = false;
  fields["tty"] = keys.flag("tty");
  fields["taskKillGracePeriodSeconds"] = keys.read("stop_grace_period", readSeconds) ?? DEFAULT_GRACE_SECONDS;
}

function readArguments(field: Field): string[] {
  return field.node.kind === "list" ? field.list(Infinity).map(readText) : splitCommand(field);
}

/** `defaultOf` gives the value for a name that has none. */
function readAssignments(draft: Draft, filesKey: string, key: string, defaultOf: (name: string) => string | undefined): Record<string, string> {
  const { variables, report } = draft.project;
  const given = new Map<string, string | undefined>();
  for (const [name, field] of draft.keys.read(key, assignmentsOf) ?? []) {
    given.set(name, isNull(field) ? defaultOf(name) : report.attempt(() => readText(field)));
  }
  const files = draft.keys.list(filesKey, (entry) => findEnvFile(draft, entry));
  const hasValue = (entry: [string, string | undefined]): entry is [string, string] => entry[1] !== undefined;
  const fromFiles = readEnvFiles(files, new Map([...given.entries().filter(hasValue), ...variables]), report);
  return Object.fromEntries(new Map([...fromFiles, ...given]).entries().filter(hasValue));
}

/** The merge has turned every valid list into a mapping. */
function assignmentsOf(field: Field): [string, Field][] {
  return field.node.kind === "object"
    ? entriesOf(field)
    : field.refuse("is not valid", 'Write each entry as "NAME: value", or each as "- NAME=value".');
}

function findEnvFile({ project: { read, report } }: Draft, entry: Field): EnvFile | undefined {
  if (entry.node.kind !== "object") return requireFile(read, entry);
  return report.object(entry, (keys) => {
    const path = keys.require("path");
    const isRaw = keys.get("format")?.oneOf(["raw"]) !== undefined;
    if (keys.flag("required") === false && findEntry(read, path, localPath(path)) === undefined) return undefined;
    return { ...requireFile(read, path), isRaw };
  });
}

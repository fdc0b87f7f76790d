/** Reads what a service runs: its command, environment and labels. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import { HIDDEN } from "../../util/base/redaction.ts";
import type { Draft } from "./draft.ts";
import { type EnvFile, readEnvFiles } from "./env-file.ts";
import { requireFile } from "./links.ts";
import { entriesOf, isNull } from "./report.ts";
import { attemptRead, localPath } from "./sources.ts";
import { splitCommand } from "./split-command.ts";
import { readSeconds, readText } from "./values.ts";

const DEFAULT_GRACE_SECONDS = 10;

export function readProcess(draft: Draft): void {
  const { keys, fields } = draft;
  const entrypoint = keys.read("entrypoint", (field) => {
    const [program = "", ...rest] = readArguments(field);
    draft.addParameter(field, "entrypoint", program);
    return rest;
  });
  fields["args"] = [...(entrypoint ?? []), ...(keys.read("command", readArguments) ?? [])];
  fields["env"] = readAssignments(draft, "env_file", "environment", (name) => draft.project.variables.get(name));
  refuseLostValues(draft, fields["env"] as Record<string, string>);
  fields["labels"] = readAssignments(draft, "label_file", "labels", () => "");
  fields["marathonVariables"] = false;
  fields["tty"] = keys.flag("tty");
  fields["taskKillGracePeriodSeconds"] = keys.read("stop_grace_period", readSeconds) ?? DEFAULT_GRACE_SECONDS;
}

/** As in Docker, an unset variable is empty. But a checkout that lacks `.env` must not replace a deployed password with nothing. */
function refuseLostValues({ keys, deployed, project: { report } }: Draft, env: Readonly<Record<string, string>>): void {
  const environment = keys.get("environment");
  if (deployed === undefined || environment?.node.kind !== "object") return;
  for (const [name, field] of entriesOf(environment)) {
    const [variable, before] = [report.unsetIn(field), deployed.env[name]];
    if (variable === undefined || typeof before !== "string" || before === HIDDEN || before.length <= (env[name] ?? "").length) continue;
    const remedy = `Set it in the environment, in .env or with --var. To make it empty, add --var '${variable}='.`;
    report.refuse(field, `the variable ${variable} is not set, so the deployed service would lose its value`, remedy);
  }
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
    if (isNull(field)) report.spend(field, given.get(name)?.length ?? 0);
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

function findEnvFile({ project: { local, report } }: Draft, entry: Field): EnvFile | undefined {
  if (entry.node.kind !== "object") return requireFile(local, entry);
  return report.object(entry, (keys) => {
    const path = keys.require("path");
    const isRaw = keys.get("format")?.oneOf(["raw"]) !== undefined;
    if (keys.flag("required") === false && attemptRead(path, localPath(path), local.read) === undefined) return undefined;
    return { ...requireFile(local, path), isRaw };
  });
}

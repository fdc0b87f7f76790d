/** The fields of services and jobs that hold secrets. A caller that may view a definition, but not read its secrets, does not get them. */
import { commandWithoutSecrets, hasPlaceholder, HIDDEN, pathWithoutSecrets, uriWithoutSecrets } from "../../../util/base/redaction.ts";
import { type FieldRedactors, isRecord, keep, mapEntries, records, type Redactor, redactFields, strings } from "./fields.ts";

/** These parameters of Docker hold variables or a command line. */
const SECRET_PARAMETER = /^-*(?:e|env|health-cmd)\b/i;

export const PLACEHOLDER_REMEDY = "Write the value itself. Its owner or an admin can print it with --show-secrets.";

export const hide: Redactor = () => HIDDEN;

const hideEach: Redactor = (value) => (Array.isArray(value) ? value.map(hide) : HIDDEN);

// A job downloads a command that is a URL.
const commandLine = strings((command) => (isUrl(command) ? uriWithoutSecrets(command) : commandWithoutSecrets(command)));
/** A job's command is a string, and that of a check is an object. */
const command: Redactor = (value) => redactFields(commandLine(value), { value: commandLine, arguments: hideEach });
const check = records((each) => redactFields(each, { path: strings(pathWithoutSecrets), command }));
const file = records((each) => ((each["text"] ?? each["base64"]) === undefined ? each : { ...each, text: HIDDEN, base64: undefined }));

export const SECRET_FIELDS = {
  // An object is a reference to a stored secret.
  env: (variables) => mapEntries(variables, (_, value) => (isRecord(value) ? value : HIDDEN)),
  environmentVariables: records(({ name }) => ({ name, value: HIDDEN })),
  files: file,
  templates: file,
  uri: strings(uriWithoutSecrets),
  cmd: commandLine,
  command,
  args: hideEach,
  arguments: hideEach,
  healthChecks: check,
  readinessChecks: check,
  primaryCheck: check,
  parameters: records((each) => (SECRET_PARAMETER.test(String(each["key"]).trim()) ? { ...each, value: HIDDEN } : each)),
  // Users choose the keys of these maps, which must not be taken for field names. Proxies such as Traefik read labels as viewers.
  labels: keep,
  secrets: keep,
  links: keep,
  aliasGroups: keep,
} as const satisfies FieldRedactors;

/** Hides the same fields of a service or a job as the masters hide in a task. */
export function definitionWithoutSecrets<T>(definition: T): T {
  return redactFields(definition, SECRET_FIELDS);
}

/** For the web UI's page of one service or job, which shows the command on request. The caller's permissions must have been applied. */
export function definitionForPage<T>(definition: T): T {
  const ownCommand = strings((text) => (isUrl(text) ? uriWithoutSecrets(text) : text));
  return redactFields(definition, { ...SECRET_FIELDS, cmd: keep, args: keep, command: ownCommand, arguments: keep });
}

export function isUrl(text: string): boolean {
  return /^[a-z]+:\/\/\S+$/.test(text);
}

/** Returns the path of the first field that has a placeholder in place of its value, such as `env.PASSWORD` or `fetch[0].uri`. */
export function placeholderField(value: unknown, path: string = ""): string | undefined {
  if (typeof value === "string") return hasPlaceholder(value) ? path : undefined;
  if (typeof value !== "object" || value === null) return undefined;
  for (const [key, each] of Object.entries(value)) {
    const found = placeholderField(each, Array.isArray(value) ? `${path}[${key}]` : path === "" ? key : `${path}.${key}`);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The fields of services and jobs that hold secrets. A caller that may view a definition, but not read its secrets, does not get them. */
import { hasPlaceholder, HIDDEN, pathWithoutSecrets, uriWithoutSecrets } from "../../../util/base/redaction.ts";
import { type FieldRedactors, isRecord, keep, mapEntries, records, type Redactor, redactFields, strings } from "./fields.ts";

/** Docker's `env` and `env-file` parameters can hold what an environment holds. */
const ENVIRONMENT_PARAMETER = /^-*(?:e|env)\b/i;

export const PLACEHOLDER_REMEDY = "Write the value itself. Its owner or an admin can print it with --show-secrets.";

export const hide: Redactor = () => HIDDEN;

const check = records((each) => redactFields(each, { path: strings(pathWithoutSecrets) }));
const file = records((each) => ((each["text"] ?? each["base64"]) === undefined ? each : { ...each, text: HIDDEN, base64: undefined }));

export const SECRET_FIELDS = {
  // An object is a reference to a stored secret.
  env: (variables) => mapEntries(variables, (_, value) => (isRecord(value) ? value : HIDDEN)),
  environmentVariables: records(({ name }) => ({ name, value: HIDDEN })),
  files: file,
  templates: file,
  uri: strings(uriWithoutSecrets),
  // A job downloads a command that is a URL.
  command: strings((command) => (isUrl(command) ? uriWithoutSecrets(command) : command)),
  healthChecks: check,
  readinessChecks: check,
  primaryCheck: check,
  parameters: records((each) => (ENVIRONMENT_PARAMETER.test(String(each["key"]).trim()) ? { ...each, value: HIDDEN } : each)),
  // Users choose the keys of these maps, which must not be taken for field names.
  labels: keep,
  secrets: keep,
  links: keep,
  aliasGroups: keep,
} as const satisfies FieldRedactors;

/** Hides the same fields of a service or a job as the masters hide in a task. */
export function definitionWithoutSecrets<T>(definition: T): T {
  return redactFields(definition, SECRET_FIELDS);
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

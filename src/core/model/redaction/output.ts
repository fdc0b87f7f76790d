/**
 * What commands and the web UI's lists hide from every caller, because output ends up in the logs of CI systems and on shared screens.
 * These are the secret fields, and labels, which often get a secret from a variable.
 */
import { commandWithoutSecrets, HIDDEN, pathWithoutSecrets, redactText, uriWithPlaceholders } from "../../../util/base/redaction.ts";
import { dockerParameterName } from "../containers/docker-parameter-name.ts";
import { hide, isUrl, SECRET_FIELDS } from "./definitions.ts";
import { type FieldRedactors, isRecord, keep, mapEntries, records, redactFields, strings } from "./fields.ts";
import { withoutSecrets } from "./tasks.ts";

/** One changed value, by its path in Marathon's JSON. `from` or `to` is undefined if the field was added or removed. */
export interface FieldChange {
  readonly field: string;
  readonly from: unknown;
  readonly to: unknown;
}

/** The parameters of Docker whose values are variables, commands, labels or the settings of another server. */
const PRIVATE_PARAMETER = /^(?:env|label|log-opt|health-cmd|entrypoint)/;
/** These labels are our own, and identify a task or explain its state. */
const OWN_LABEL = /^mesarch\./;
/** The keys of these maps may contain dots and brackets, so a key is the whole rest of a path. */
const MAP_ENTRY = /^((?:.*?\.)??(?:env|labels))\.(.*)$/s;

const uri = strings(uriWithPlaceholders);
const commandLine = strings((command) => (isUrl(command) ? uriWithPlaceholders(command) : commandWithoutSecrets(command)));
const check = records((each) => redactFields(each, { ...OUTPUT_FIELDS, path: strings(pathWithoutSecrets) }));
const label = records((each) => (OWN_LABEL.test(String(each["key"])) ? each : redactFields(each, { value: hide })));

const MESSAGE_FIELDS = { message, reason: message, result: message, title: message, cause: message } as const satisfies FieldRedactors;

const OUTPUT_FIELDS: FieldRedactors = {
  ...SECRET_FIELDS,
  ...MESSAGE_FIELDS,
  environmentVariables: records((each) => redactFields(each, { value: hide })),
  uri,
  uris: (value) => redactFields(uri(value), { value: uri }),
  fetch: (value) => redactFields(uri(value), { uri }),
  healthChecks: check,
  readinessChecks: check,
  primaryCheck: check,
  cmd: commandLine,
  command: (value) => redactFields(commandLine(value), { ...OUTPUT_FIELDS, value: commandLine }),
  // A definition has a map, and a task has a list of keys and values.
  labels: (labels) => mapEntries(labels, (_, value) => (Array.isArray(value) ? label(value) : HIDDEN)),
  // The key is unknown in a change of only the value.
  parameters: records((each) => (isPublicParameter(each["key"]) ? each : redactFields(each, { value: hide }))),
  // The bytes that a framework passes to its executor, and back.
  data: hide,
};

const TYPED_FIELDS: FieldRedactors = { ...OUTPUT_FIELDS, data: () => new TextEncoder().encode(HIDDEN) };

/** Redacts data that contains the definitions of services or jobs. */
export function definitionsForOutput<T>(value: T): T {
  return redactFields(value, OUTPUT_FIELDS);
}

/** Redacts data that contains the messages of Mesos, such as tasks, executors and frameworks. */
export function tasksForOutput<T>(value: T): T {
  return redactFields(withoutSecrets(value), OUTPUT_FIELDS);
}

/** Like `tasksForOutput`, but bytes stay bytes, because a client may decode each field by its type. */
export function tasksForApi<T>(value: T): T {
  return redactFields(withoutSecrets(value), TYPED_FIELDS);
}

/** Redacts the prose in a framework's response. Its definitions stay whole, because commands compute with them. */
export function messagesForOutput<T>(response: T): T {
  return redactFields(response, { ...MESSAGE_FIELDS, app: keep, spec: keep, differences: keep });
}

/** The field stays named, also if both of its values are hidden. */
export function changeForOutput({ field, from, to }: FieldChange): FieldChange {
  const [, fields = field, key] = MAP_ENTRY.exec(field) ?? [];
  const steps = (fields.match(/\[\d+\]|[^.[]+/g) ?? []).map((step) => (step.startsWith("[") ? Number(step.slice(1, -1)) : step));
  const path = key === undefined ? steps : [...steps, key];
  return { field, from: valueForOutput(path, from), to: valueForOutput(path, to) };
}

/** Redacts the value as part of a definition that has nothing else. A list has only that one item. */
function valueForOutput(path: readonly (string | number)[], value: unknown): unknown {
  if (value === undefined || value === null) return value;
  const definition = path.reduceRight<unknown>((inner, step) => (typeof step === "number" ? [inner] : { [step]: inner }), value);
  const descend = (outer: unknown, step: string | number): unknown => (Array.isArray(outer) ? outer[0] : isRecord(outer) ? outer[step] : undefined);
  return path.reduce(descend, definitionsForOutput(definition)) ?? HIDDEN;
}

function message(value: unknown): unknown {
  return typeof value === "string" ? redactText(value) : redactFields(value, MESSAGE_FIELDS);
}

export function isPublicParameter(key: unknown): boolean {
  return typeof key === "string" && !PRIVATE_PARAMETER.test(dockerParameterName(key.trim()).toLowerCase());
}

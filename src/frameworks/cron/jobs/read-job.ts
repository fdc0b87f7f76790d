/** Reads a job from Chronos' format. Every function throws `DocumentError`. */
import { PLACEHOLDER_REMEDY, placeholderField } from "../../../core/model/redaction/definitions.ts";
import { isDomainName } from "../../../core/model/network/service-dns.ts";
import { MesarchError } from "../../../sdk/index.ts";
import { readGroupNames } from "../../common/network-groups.ts";
import { readConstraints } from "../../common/read-constraints.ts";
import { readPriority } from "../../common/read-priority.ts";
import type { DocumentNode, Problem } from "../../common/documents/document.ts";
import { Field, type Fields } from "../../common/documents/field.ts";
import { refuseMistakes, throwCause } from "../../common/documents/mistakes.ts";
import { MAX_JOB_SECRETS } from "../../common/service-access.ts";
import type { Artifact } from "../../common/task-parts.ts";
import { fieldsOf, toParsable } from "../schedules/dialects.ts";
import { parseInterval, parsePeriod } from "../schedules/interval.ts";
import { isInterval, scheduleOf } from "../schedules/schedule.ts";
import { TimeZone } from "../schedules/time-zone.ts";
import { type AsRead, mergeArtifacts, readAsRead } from "./duplicated-fields.ts";
import { FIELD_NAMES } from "./field-names.ts";
import { CATCH_UP_POLICIES, type JobSpec, limits, OVERLAP_POLICIES, secretsOf, type Variable } from "./job.ts";
import { readContainer } from "./read-container.ts";
import { listOf, refuseMisspelled } from "./read-values.ts";

export interface JobDefinition {
  readonly spec: JobSpec;
  /** Undefined leaves an existing job paused or not, as it is. */
  readonly disabled: boolean | undefined;
}

/** Returns the stored job of this name, if there is one. */
type FindStored = (name: string) => JobSpec | undefined;

/** A server adds these to its responses, and users post them again. */
const RESPONSE_FIELDS = ["successCount", "errorCount", "lastSuccess", "lastError", "errorsSinceLastSuccess", "nextRun", "principal"];
/** Fields of other schedulers' formats, with the name to use instead. */
const FOREIGN_FIELDS = {
  cmd: "command",
  args: "arguments",
  env: "environmentVariables",
  environment: "environmentVariables",
  user: "runAsUser",
  image: "container.image",
  volumes: "container.volumes",
  cpu: "cpus",
  memory: "mem",
  cron: "schedule",
  timeZone: "scheduleTimeZone",
  timezone: "scheduleTimeZone",
  timeout: "maxCompletionTime",
  paused: "disabled",
} as const;
/** Fields that people copy from a service's definition. */
const SERVICE_FIELDS = {
  secrets: "Write {name: VARIABLE, secret: NAME} in environmentVariables.",
  networks: "Use container.networkName.",
  group: "Use serviceGroup.",
} as const;
const ESSENTIAL_FIELDS = [
  ...["schedule", "scheduleTimeZone", "parents", "disabled", "epsilon", "retries", "retryDelay", "maxCompletionTime", "overlap", "catchUp"],
  ...["command", "arguments", "environmentVariables", "container", "constraints", "runAsUser", "shell", "fetch", "uris", "cpus", "mem", "softError"],
];
const AMOUNT = { max: 2 ** 40 } as const;
const SECONDS = { max: limits.seconds } as const;

/** Unknown fields and invalid values are warnings, because Chronos ignores them. */
export function readJob(node: DocumentNode, findStored?: FindStored): JobDefinition & { readonly warnings: readonly Problem[] } {
  const root = new Field(node);
  return { ...root.object((fields) => readDefinition(fields, findStored)), warnings: root.warnings };
}

/** A file holds one job, a list of jobs, or `{jobs: [...]}`. Unknown fields and invalid values are refused. */
export function readJobs(node: DocumentNode): { readonly jobs: readonly JobDefinition[]; readonly warnings: readonly Problem[] } {
  const root = new Field(node);
  try {
    const jobs = readList(root);
    refuseMistakes(root.warnings);
    return { jobs, warnings: root.warnings };
  } catch (error) {
    return throwCause(error, root.warnings, FIELD_NAMES);
  }
}

function readList(root: Field): JobDefinition[] {
  const list = root.has("jobs") && !root.has("name") ? root.object((fields) => fields.get("jobs")!) : root;
  const names = new Set<string>();
  return (list.node.kind === "list" ? list.list(Infinity) : [list]).map((entry) => {
    const job = entry.object(readDefinition);
    if (names.has(job.spec.name)) entry.refuse(`the job ${job.spec.name} is defined twice`, "Rename or remove one of them.");
    names.add(job.spec.name);
    return job;
  });
}

function readDefinition(fields: Fields, findStored?: FindStored): JobDefinition {
  fields.ignore(...RESPONSE_FIELDS);
  const name = readName(fields.require("name"));
  for (const [foreign, own] of Object.entries(FOREIGN_FIELDS)) fields.unsupported(foreign, `Use ${own}.`);
  const asRead = readAsRead(fields, findStored?.(name));
  const spec: JobSpec = {
    name,
    ...readCommand(fields, asRead),
    serviceGroup: readServiceGroup(fields),
    networkGroups: readGroupNames(fields.get("networkGroups")),
    ...readPlacement(fields),
    ...readPriorityFields(fields),
    ...readTrigger(fields, name),
    ...readPolicies(fields, asRead),
    owner: fields.nonEmpty("owner")?.string(),
    ownerName: fields.nonEmpty("ownerName")?.string(),
    description: fields.nonEmpty("description")?.string(),
    dataProcessingJobType: flag(fields, "dataProcessingJobType"),
  };
  const placeholder = placeholderField({ ...spec, name: undefined, description: undefined });
  if (placeholder !== undefined) fields.self.refuse(`${placeholder} has a placeholder for a hidden value`, PLACEHOLDER_REMEDY);
  if (secretsOf(spec).length > MAX_JOB_SECRETS) fields.self.refuse(`the job uses more than ${MAX_JOB_SECRETS} secrets`, "Remove some.");
  for (const [other, remedy] of Object.entries(SERVICE_FIELDS)) fields.nonEmpty(other)?.reportMistake("has no effect in a job", remedy);
  if (spec.networkGroups !== undefined && (spec.container?.networkInfos.length ?? 0) === 0) {
    fields.require("networkGroups").warn("has no effect, because the job names no network", "Add container.networkName: cluster, or remove it.");
  }
  const disabled = fields.nonEmpty("disabled")?.boolean();
  refuseMisspelled(fields, ESSENTIAL_FIELDS);
  const text = JSON.stringify(spec);
  if (Buffer.byteLength(text) > limits.definitionBytes) {
    fields.self.refuse(`the job is larger than ${limits.definitionBytes / 1024} KiB`, "Move scripts and data to a file that the job fetches.");
  }
  // Parsing drops the fields that are undefined, so the result equals what is loaded from the store.
  return { spec: JSON.parse(text) as JobSpec, disabled };
}

function readName(field: Field): string {
  const name = field.string(limits.nameLength).trim();
  if (/^[\w-][\w. -]*$/.test(name)) return name;
  return field.refuse("is not a valid job name", "Use letters, digits, dashes, underscores, spaces and dots, but no dot at the start.");
}

function readCommand(
  fields: Fields,
  asRead: AsRead,
): Pick<JobSpec, "command" | "shell" | "arguments" | "environmentVariables" | "fetch" | "container" | "runAsUser"> {
  fields.unsupported("executor", "Remove it, and start the program with command.");
  for (const name of ["executorFlags", "taskInfoData"]) fields.nonEmpty(name)?.warn("has no effect without an executor", "Remove it.");
  if (flag(fields, "async")) fields.get("async")!.warn("has no effect, as in Chronos 3: a run ends when its command exits", "Remove it.");
  const container = fields.nonEmpty("container")?.object((inner) => readContainer(inner, asRead));
  const command = fields.nonEmpty("command")?.string(limits.definitionBytes) ?? "";
  const hasCommand = command.trim() !== "";
  if (!hasCommand && container?.image === undefined) fields.require("command").refuse("is blank", "Write the command to run.");
  const shell = (fields.nonEmpty("shell")?.boolean() ?? true) && hasCommand;
  if (shell) fields.nonEmpty("arguments")?.warn("has no effect while shell is true", "Append them to command, or set shell to false.");
  return {
    command: hasCommand ? command : "",
    shell,
    arguments: listOf(fields, "arguments", limits.entries, (entry) => entry.string(limits.definitionBytes)),
    environmentVariables: listOf(fields, "environmentVariables", limits.entries, (entry) => entry.object(readVariable)),
    fetch: readArtifacts(fields, asRead),
    container,
    runAsUser: fields.nonEmpty("runAsUser")?.string(255),
  };
}

function readVariable(fields: Fields): Variable {
  const name = fields.require("name");
  if (name.string().includes("=")) name.refuse('must not contain "="', "Write the value in the field value.");
  fields.unsupported("valueFrom", "Write the value itself, or name a stored secret in the field secret.");
  const secret = fields.nonEmpty("secret");
  const value = fields.get("value")?.string(limits.definitionBytes) ?? "";
  if (value !== "") secret?.refuse("cannot be combined with value", "Remove one of them.");
  refuseMisspelled(fields, ["value"]);
  return secret === undefined ? { name: name.string(), value } : { name: name.string(), secret: secret.string(255) };
}

function readServiceGroup(fields: Fields): string | undefined {
  const field = fields.nonEmpty("serviceGroup");
  if (field === undefined) return undefined;
  const segments = field.string(200).trim().split("/").filter(Boolean);
  if (segments.every((segment) => isDomainName(segment) && !segment.includes("_"))) return `/${segments.join("/")}`;
  return field.refuse("is not the id of a group", "For the service /shop/db, write shop. Ids have lower-case letters, digits, dashes and dots.");
}

/** Chronos lists each artifact in both `fetch` and `uris` when it responds. */
function readArtifacts(fields: Fields, asRead: AsRead): Artifact[] | undefined {
  const plain = (entry: Field): Artifact => ({ uri: entry.string(), extract: true, executable: false, cache: false });
  const fetched =
    listOf(fields, "fetch", limits.artifacts, (entry) => (entry.node.kind === "scalar" ? plain(entry) : entry.object(readArtifact))) ?? [];
  const listed = listOf(fields, "uris", limits.artifacts, plain)?.filter(({ uri }) => uri !== "") ?? [];
  // A client that leaves out one of the lists has not emptied it.
  const all = mergeArtifacts(fetched, listed, fields.self.has("fetch") && fields.self.has("uris") ? asRead : {});
  return all.length === 0 ? undefined : all;
}

function readArtifact(fields: Fields): Artifact {
  return {
    uri: fields.require("uri").string(),
    extract: fields.get("extract")?.boolean() ?? true,
    executable: fields.get("executable")?.boolean() ?? false,
    cache: fields.get("cache")?.boolean() ?? false,
    destPath: ["destPath", "output_file", "outputFile"].map((name) => fields.nonEmpty(name)?.string()).find(Boolean),
  };
}

/** As in Chronos, 0 selects the default of `cpus` and `mem`. */
function readPlacement(fields: Fields): Pick<JobSpec, "role" | "cpus" | "mem" | "disk" | "gpus" | "constraints" | "highPriority"> {
  const role = fields.nonEmpty("role");
  if (role !== undefined && !/^(?:\*|\w[\w.-]*(?:\/\w[\w.-]*)*)$/.test(role.string(255))) role.refuse("is not a role", "Use a name such as batch.");
  const constraints = readConstraints(fields.nonEmpty("constraints"), ["EQUALS", "IS", "LIKE", "UNLIKE"]);
  return {
    role: role?.string() === "*" ? undefined : role?.string(),
    cpus: fields.nonEmpty("cpus")?.number(AMOUNT) || 0.1,
    mem: fields.nonEmpty("mem")?.number(AMOUNT) || 128,
    disk: fields.nonEmpty("disk")?.number(AMOUNT) ?? 0,
    gpus: fields.nonEmpty("gpus")?.integer({ max: 1_024 }) || undefined,
    constraints: constraints.length === 0 ? undefined : constraints.map(({ field, operator, value }) => [field, operator, value!]),
    highPriority: flag(fields, "highPriority"),
  };
}

/** Revocable cpus are safe only for tasks that yield to all others. */
function readPriorityFields(fields: Fields): Pick<JobSpec, "priority" | "revocableCpus"> {
  const priority = readPriority(fields.nonEmpty("priority"));
  const revocableCpus = flag(fields, "revocableCpus");
  if (revocableCpus && priority !== "batch") fields.require("revocableCpus").refuse("needs the priority batch", "Add priority: batch.");
  return { priority, revocableCpus };
}

function readTrigger(fields: Fields, name: string): Pick<JobSpec, "schedule" | "scheduleTimeZone" | "parents"> {
  const [schedule, otherSpelling] = [fields.nonEmpty("schedule"), fields.nonEmpty("schedule_time_zone")];
  const zone = fields.nonEmpty("scheduleTimeZone") ?? otherSpelling;
  otherSpelling?.warn(zone === otherSpelling ? "is read as scheduleTimeZone" : "has no effect beside scheduleTimeZone", "Use only scheduleTimeZone.");
  const parents = listOf(fields, "parents", limits.parents, (entry) =>
    readName(entry) === name ? entry.refuse("a job cannot be its own parent", "Remove the entry.") : readName(entry),
  );
  if (parents !== undefined)
    schedule?.refuse("cannot be combined with parents", "Remove one of them: a job runs either on a schedule or after its parents.");
  const scheduleTimeZone = zone?.string(64).trim();
  if (scheduleTimeZone !== undefined && TimeZone.named(scheduleTimeZone) === undefined) {
    zone!.refuse("is not a known time zone", "Use a name such as Europe/Berlin or UTC.");
  }
  return { schedule: schedule && readSchedule(schedule, scheduleTimeZone), scheduleTimeZone, parents: parents && [...new Set(parents)] };
}

function readSchedule(field: Field, zoneName: string | undefined): string {
  const written = field.string(500).trim();
  const text = isInterval(written) ? written : toParsable(written);
  if (text !== written)
    field.warn(`is stored as "${text}", which means the same`, "For a longer period than a field has, use an interval such as R//PT90M.");
  if (!isInterval(text) && fieldsOf(text).length === 5 && /(?:^|[\s,])\w*\//.test(text)) {
    field.warn("has a step without a range, which vixie cron refuses; it continues to the end of the field", "Write 5-59/15 in place of 5/15.");
  }
  let first: number | undefined;
  try {
    first = scheduleOf(text, zoneName, 0)(Date.UTC(2000, 0));
  } catch (error) {
    if (!(error instanceof MesarchError)) throw error;
    field.refuse(error.message, error.remedy ?? "");
  }
  if (!isInterval(text)) return first === undefined ? field.refuse("matches no date", "Check the day of the month and the month.") : text;
  const { start } = parseInterval(text);
  if (zoneName !== undefined && start?.offsetMs !== undefined && TimeZone.named(zoneName)!.instantOf(start.local) !== start.local - start.offsetMs) {
    field.warn(`its start is read as a local time in ${zoneName}, whatever its offset`, "Remove the offset from the start.");
  }
  return text;
}

function readPolicies(
  fields: Fields,
  asRead: AsRead,
): Pick<JobSpec, "overlap" | "catchUp" | "epsilon" | "retries" | "retryDelay" | "retryUnknown" | "maxCompletionTime" | "softError" | "historyLimit"> {
  const epsilon = fields.nonEmpty("epsilon");
  if (epsilon !== undefined && parsePeriod(epsilon.string()) === undefined) epsilon.refuse("is not an ISO 8601 duration", "Write it like PT15M.");
  return {
    overlap: readOverlap(fields, asRead),
    catchUp: fields.nonEmpty("catchUp")?.oneOf(CATCH_UP_POLICIES) ?? "latest",
    epsilon: epsilon?.string().trim(),
    retries: fields.nonEmpty("retries")?.integer({ max: limits.retries }) ?? 2,
    retryDelay: fields.nonEmpty("retryDelay")?.number(SECONDS) ?? 60,
    retryUnknown: flag(fields, "retryUnknown"),
    maxCompletionTime: fields.nonEmpty("maxCompletionTime")?.number(SECONDS) || undefined,
    softError: flag(fields, "softError"),
    historyLimit: fields.nonEmpty("historyLimit")?.integer({ min: 1, max: limits.history }) ?? 10,
  };
}

function readOverlap(fields: Fields, asRead: AsRead): JobSpec["overlap"] {
  const concurrent = fields.nonEmpty("concurrent");
  const implied = concurrent?.boolean() ? "allow" : "skip";
  const overlap = fields.nonEmpty("overlap")?.oneOf(OVERLAP_POLICIES) ?? implied;
  if (concurrent === undefined || concurrent.boolean() === (overlap === "allow")) return overlap;
  if (asRead.overlap === overlap) return implied;
  const isConcurrentUnchanged = asRead.overlap !== undefined && concurrent.boolean() === (asRead.overlap === "allow");
  return isConcurrentUnchanged ? overlap : concurrent.refuse("contradicts overlap", "Remove one of them.");
}

function flag(fields: Fields, name: string): true | undefined {
  return fields.nonEmpty(name)?.boolean() || undefined;
}

/** Turns a file, or the options of `mesarch cron add`, into the jobs to send. */
import { type SecretsFlags, unlessShown } from "../output/show-secrets.ts";
import { CLUSTER_NETWORK } from "../../core/model/network/cluster-network.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { describeProblem, DocumentError, documentOf } from "../../frameworks/common/documents/document.ts";
import { parseDocument } from "../../frameworks/common/documents/parse.ts";
import { type JobDefinition, readJob, readJobs } from "../../frameworks/cron/jobs/read-job.ts";
import { Report } from "../compose/report.ts";
import type { jobOptions } from "../config/cron-options.ts";
import { isBlank, type Values } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { fillVariables } from "../services/variables.ts";
import { crontabAdvice } from "./crontab.ts";

export interface JobFlags {
  readonly env?: string[];
  readonly serviceSecret?: string[];
  readonly networkGroup?: string[];
  readonly uri?: string[];
  readonly volume?: string[];
  readonly constraint?: string[];
  readonly paused?: boolean;
}

const CRONTAB_REMEDY = "Add --show-secrets to print the commands that create its jobs. They contain its variables and commands.";

/** The option that sets a field, where its name differs. */
const OPTION_NAMES: Readonly<Record<string, string>> = {
  name: "the name",
  command: "the command",
  scheduleTimeZone: "--time-zone",
  parents: "--after",
  retryDelay: "--retry-delay",
  maxCompletionTime: "--time-limit",
  environmentVariables: "--env",
  constraints: "--constraint",
  container: "--image or --volume",
  runAsUser: "--user",
  serviceGroup: "--service-group",
  networkGroups: "--network-group",
  uris: "--uri",
};

/** Reads the whole file before anything is sent, and puts parents before their dependent jobs. */
export function jobsOfFile(
  path: string,
  content: Uint8Array,
  flags: SecretsFlags = {},
): { readonly jobs: JobDefinition[]; readonly warnings: string[] } {
  const source = path === "-" ? "standard input" : path;
  try {
    const report = new Report();
    const { node } = fillVariables(parseDocument(content), source, undefined, report);
    if (report.errors[0] !== undefined) throw new DocumentError(report.errors[0]);
    const { jobs, warnings } = readJobs(node);
    return { jobs: parentsFirst(jobs), warnings: warnings.map((problem) => `${source}: ${describeProblem(problem)}. ${problem.remedy}`) };
  } catch (error) {
    const advice = crontabAdvice(path, content);
    const remedy = advice && [unlessShown(flags, advice.script, () => CRONTAB_REMEDY), ...advice.notes].join("\n");
    if (remedy !== undefined) throw new MesarchError("invalid", `${source} is a crontab, not a JSON or YAML file of jobs`, { remedy });
    throw error instanceof MesarchError ? new MesarchError(error.code, `${source}: ${error.message}`, { remedy: error.remedy }) : error;
  }
}

export function jobOfOptions(name: string, words: readonly string[], options: Values<typeof jobOptions>, flags: JobFlags): JobDefinition {
  const { schedule, overlap, catchUp, epsilon, retries, retryDelay, timeLimit, cpus, mem, disk, gpus, role, image, serviceGroup } = options;
  const network = options.network ?? (flags.networkGroup && CLUSTER_NETWORK);
  if (isBlank([...words]) && (words.length > 0 || image === undefined)) throw new UsageError("the command is empty (was a variable not set?)");
  const volumes = flags.volume?.map((text) => {
    const [hostPath, containerPath, mode] = split("--volume", text, /^([^:]+):([^:]+)(?::(ro|rw))?$/, "SOURCE:TARGET[:ro]");
    return { hostPath, containerPath, mode };
  });
  const job = {
    ...{ name, schedule, overlap, catchUp, retries, cpus, mem, disk, gpus, role, serviceGroup },
    ...(words.length > 1 ? { command: words[0], shell: false, arguments: words } : { command: words[0] }),
    priority: options.priority,
    revocableCpus: options.revocableCpus || undefined,
    scheduleTimeZone: options.timeZone,
    parents: options.after,
    epsilon: epsilon && `PT${epsilon / 1_000}S`,
    retryDelay: retryDelay / 1_000,
    maxCompletionTime: timeLimit && timeLimit / 1_000,
    historyLimit: options.history,
    runAsUser: options.user,
    container: (image ?? volumes ?? network) && { type: "MESOS", image, volumes, networkName: network },
    environmentVariables: variablesOf(flags),
    networkGroups: flags.networkGroup,
    uris: flags.uri,
    constraints: flags.constraint?.map((text) => split("--constraint", text, /^([^:]+):([^:]+):(.*)$/s, "field:OPERATOR:value")),
    disabled: flags.paused,
  };
  try {
    const { spec, disabled } = readJob(documentOf(job));
    // The framework gets the schedule as it was written, so that it warns if it stores another form.
    return { spec: { ...spec, schedule: spec.schedule && schedule }, disabled };
  } catch (error) {
    if (!(error instanceof DocumentError)) throw error;
    const { field, message, remedy } = error.problem;
    const top = field.split(/[.[]/)[0]!;
    throw new UsageError(`${top === "" ? "" : `${OPTION_NAMES[top] ?? `--${top}`} `}${message}. ${remedy}`);
  }
}

function variablesOf({ env = [], serviceSecret = [] }: JobFlags): object[] {
  const values = env.map((text) => split("--env", text, /^([^=]+)=(.*)$/s, "NAME=value"));
  const secrets = serviceSecret.map((text) => split("--service-secret", text, /^([^=]+)=(.+)$/s, "NAME=secret"));
  return [...values.map(([name, value]) => ({ name, value })), ...secrets.map(([name, secret]) => ({ name, secret }))];
}

/** The message does not quote the text, which may be a password. */
function split(option: string, text: string, pattern: RegExp, form: string): string[] {
  const parts = pattern.exec(text)?.slice(1);
  if (parts === undefined) throw new UsageError(`${option} must have the form ${form}`);
  return parts;
}

function parentsFirst(jobs: readonly JobDefinition[]): JobDefinition[] {
  const waiting = new Map(jobs.map((job) => [job.spec.name, job]));
  const ordered: JobDefinition[] = [];
  while (waiting.size > 0) {
    const before = ordered.length;
    for (const [name, job] of waiting) {
      if (job.spec.parents?.some((parent) => waiting.has(parent))) continue;
      waiting.delete(name);
      ordered.push(job);
    }
    if (ordered.length > before) continue;
    const names = [...waiting.keys()].slice(0, 10).join(", ");
    throw new MesarchError("invalid", `parents: there is a cycle among the jobs ${names}`, { remedy: "Remove a parent to break the cycle." });
  }
  return ordered;
}

/** The options of `mesarch cron serve` and `mesarch cron add`. */
import { parseCores, parseMebibytes } from "../../util/base/units.ts";
import { choice, decimal, duration, integer, list, text } from "./declare.ts";
import { priorityOptions } from "./priority-options.ts";
import { frameworkOptions, NETWORK_GROUP } from "./framework-options.ts";

const [limits, when, task] = ["Limits", "When it runs", "Task"];

export const cronOptions = {
  ...frameworkOptions,
  apiPort: integer({ doc: "Port of the HTTP API; 0: any free port", default: 4400, min: 0, max: 65_535, group: NETWORK_GROUP }),
  launchRate: integer({
    doc: "Maximum launches per second; on a secured cluster, one principal gets half",
    default: 200,
    min: 1,
    max: 10_000,
    group: limits,
  }),
  maxJobsPerPrincipal: integer({
    doc: "Maximum number of jobs of one principal, on a secured cluster",
    default: 5_000,
    min: 1,
    max: 20_000,
    group: limits,
  }),
  unreachableTimeout: duration({
    doc: "Time after which a run on an unreachable agent is recorded as unknown, and no longer holds up its job",
    default: "15m",
    min: 1,
    group: limits,
  }),
};

export const jobOptions = {
  schedule: text({
    doc: "Cron expression or ISO 8601 repeating interval; default: the job runs only on request",
    placeholder: "schedule",
    group: when,
  }),
  timeZone: text({ doc: "Time zone of the schedule, for example Europe/Berlin; default: UTC", placeholder: "zone", group: when }),
  after: list({ doc: "Run whenever all of these jobs have succeeded, instead of on a schedule", placeholder: "jobs", group: when }),
  overlap: choice(["skip", "queue", "replace", "allow"], {
    doc: "What a due run does while an earlier one has not ended",
    default: "skip",
    group: when,
  }),
  catchUp: choice(["none", "latest", "all"], { doc: "Which runs are made up after an outage; all: the last 10", default: "latest", group: when }),
  epsilon: duration({
    doc: "A run that is not launched within this time is missed; default: no limit, or 1m with --catch-up none",
    min: 1_000,
    group: when,
  }),
  retries: integer({ doc: "Further attempts after a failure", default: 0, min: 0, max: 100, group: when }),
  retryDelay: duration({ doc: "Pause before a retry", default: "1m", min: 0, group: when }),
  timeLimit: duration({ doc: "An attempt is killed after this time; default: no limit", min: 1, group: when }),
  history: integer({ doc: "Number of history entries to keep", default: 10, min: 1, max: 50, group: when }),
  cpus: decimal({ doc: "CPU cores", default: 0.1, min: 0, parse: parseCores, group: task }),
  mem: decimal({ doc: "Memory in MiB, or with a unit, for example 1GiB", default: 128, min: 0, parse: parseMebibytes, group: task }),
  disk: decimal({ doc: "Disk space in MiB, or with a unit, for example 1GiB", default: 0, min: 0, parse: parseMebibytes, group: task }),
  gpus: integer({ doc: "Number of GPUs", default: 0, min: 0, group: task }),
  ...priorityOptions,
  role: text({ doc: "Role whose offers are used", default: "*", group: task }),
  user: text({ doc: "User that runs the task; default: the first one of your identity, or the agent's", group: task }),
  image: text({ doc: "Run the task in this container image", placeholder: "reference", group: task }),
  network: text({ doc: "Connect the task to this network, such as cluster; default: the host's network", placeholder: "name", group: task }),
  serviceGroup: text({ doc: "Resolve the short names of your services in this group", placeholder: "group", group: task }),
};

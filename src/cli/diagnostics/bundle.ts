/**
 * Collects the files of a debug bundle. Records are copied field by field, so that a new field is never included by accident.
 * Commands, variables, labels, data and the output of tasks may contain secrets, and are left out.
 */
import { open } from "node:fs/promises";
import { arch, availableParallelism, loadavg, release, totalmem } from "node:os";
import { redactText } from "../../util/base/redaction.ts";
import { userEnvironment } from "../../util/programs/environment.ts";
import { runProgram } from "../../util/programs/run-program.ts";
import { type AgentView, type FrameworkView, taskStateName, type TaskView } from "../../sdk/index.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import type { Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import { renderDocument } from "../output/render.ts";
import { version } from "../version.ts";
import { type ClusterFacts, type Daemon, readPage } from "./cluster-facts.ts";
import type { Examination } from "./examine.ts";

const MAX_TASKS = 1_000;
const MAX_AGENT_PAGES = 10;
const MAX_LOG_BYTES = 4 * 1024 * 1024;
const MAX_JOURNAL_LINES = 5_000;
const UNITS = ["mesarch-master", "mesarch-agent", "mesarch-services", "mesarch-cron", "mesarch-ingress", "mesarch-etcd"];

type Sources = Readonly<Record<string, () => Promise<string | object> | object>>;

export interface Bundle {
  /** The text of each file, by its path. */
  readonly files: ReadonlyMap<string, string>;
  /** Why a file is missing, by its path. */
  readonly missing: Readonly<Record<string, string>>;
}

export async function collectBundle(operator: OperatorClient, examination: Examination, withLogs: boolean): Promise<Bundle> {
  const { sections, cluster } = examination;
  const sources: Sources = {
    "doctor.json": () => sections,
    ...(cluster && clusterSources(operator, cluster)),
    ...(withLogs && logSources(examination)),
  };
  const files = new Map<string, string>();
  const missing: Record<string, string> = {};
  const add = async (path: string, content: string | object): Promise<void> => {
    const document = Array.isArray(content) ? { items: content } : content;
    files.set(path, redactText(typeof document === "string" ? document : await renderDocument(document, "json")));
  };
  const collect = async ([path, read]: [string, Sources[string]]): Promise<void> => {
    try {
      await add(path, await read());
    } catch (error) {
      missing[path] = (error as Error).message;
    }
  };
  await Promise.all(Object.entries(sources).map(collect));
  const host = { kernel: release(), arch: arch(), cpus: availableParallelism(), memoryBytes: totalmem(), load: loadavg(), node: process.version };
  await add("manifest.json", { kind: "DebugBundle", version: version(), createdAt: new Date().toISOString(), host, missing });
  return { files, missing };
}

function clusterSources(operator: OperatorClient, { status, isStale: allowStale, masters, agents, probes }: ClusterFacts): Sources {
  const tasks = async (finished: boolean): Promise<object> => {
    const { tasks: items, truncated } = await operator.tasks({ finished, limit: MAX_TASKS }, { allowStale });
    return { items: items.map(taskSummary), truncated };
  };
  const { master = [], agent = [] } = Object.groupBy(probes, ({ kind }) => kind);
  return {
    "status.json": () => status,
    "masters.json": () => masters,
    "agents.json": () => agents.map(agentSummary),
    "leaders.json": () => operator.leaderHistory({ limit: 100, allowStale }),
    "quotas.json": () => operator.quotas({ allowStale }),
    "frameworks.json": async () => (await operator.frameworks({ allowStale })).map(frameworkSummary),
    "tasks.json": () => tasks(false),
    "finished-tasks.json": () => tasks(true),
    ...Object.fromEntries([...master, ...agent.slice(0, MAX_AGENT_PAGES)].flatMap((daemon, index) => pageSources(operator, daemon, index))),
  };
}

/** The daemon itself hides the secrets among its flags. */
function pageSources(operator: OperatorClient, daemon: Daemon, index: number): [string, Sources[string]][] {
  // A name is not unique, and must not become a path.
  const directory = `${daemon.kind}s/${index}-${daemon.name.replaceAll(/[^\w.-]/g, "_").slice(0, 40)}`;
  const read = (path: string) => async (): Promise<string> => {
    const page = await readPage(operator, daemon, path);
    if (page instanceof Error) throw page;
    if (page.status !== 200) throw new Error(`${path} responded with status ${page.status}: ${page.text.slice(0, 200)}`);
    return page.text;
  };
  return [
    [`${directory}/flags.json`, read("/flags")],
    [`${directory}/metrics.txt`, read("/metrics")],
  ];
}

/** Frameworks and operators write the labels of reservations, and the paths and sources of volumes. */
function agentSummary({ record, total, used, offered, ...state }: AgentView): object {
  const info = record?.info && { ...record.info, resources: record.info.resources.map(resourceSummary) };
  return {
    ...state,
    record: { ...record, info },
    total: total.map(resourceSummary),
    used: used.map(resourceSummary),
    offered: offered.map(resourceSummary),
  };
}

function resourceSummary({ name, scalar, ranges, set, role, reservations, disk, revocable, shared }: Resource): object {
  const roles = reservations.map((reservation) => reservation.role);
  return { name, scalar, ranges, set, role, reservedFor: roles, volumeId: disk?.persistence?.id, revocable, shared };
}

function frameworkSummary({ id, record, connected, tasks }: FrameworkView): object {
  const { name, roles, capabilities, failoverTimeout } = record?.info ?? {};
  return { id, name, principal: record?.principal, roles, capabilities, failoverTimeout, standing: record?.standing, connected, tasks };
}

function taskSummary({ record, shownState }: TaskView): object {
  const { launchId, frameworkId, agentId, role, times, status, info } = record ?? {};
  return { id: info?.taskId?.value, launchId, frameworkId, agentId, role, state: taskStateName(shownState), reason: status?.reason, times };
}

function logSources({ daemons: { master, agent } }: Examination): Sources {
  const files = Object.entries({ master: master?.logFile, agent: agent?.logFile }).filter(([, file]) => file !== undefined);
  return {
    ...((master ?? agent) !== undefined && { "logs/journal.log": readJournal }),
    ...Object.fromEntries(files.map(([daemon, file]) => [`logs/${daemon}.log`, () => readTail(file!)])),
  };
}

async function readJournal(): Promise<string> {
  const args = ["--no-pager", "--quiet", "--output=short-iso-precise", `--lines=${MAX_JOURNAL_LINES}`, ...UNITS.map((unit) => `--unit=${unit}`)];
  const options = { timeoutMs: 20_000, env: userEnvironment(), maxOutputBytes: 4 * MAX_LOG_BYTES, inForeground: true };
  return (await runProgram("journalctl", args, options)).stdout;
}

/** The first line is dropped if it is cut, because the rest of a credential would not be recognized. */
async function readTail(path: string): Promise<string> {
  await using file = await open(path);
  const position = Math.max(0, (await file.stat()).size - MAX_LOG_BYTES);
  const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(MAX_LOG_BYTES), position });
  const text = buffer.toString("utf8", 0, bytesRead);
  return position === 0 ? text : text.slice(text.indexOf("\n") + 1);
}

/** Tasks as rows. The field names are those of `-o json`, and must not change. */
import { redactText } from "../../util/base/redaction.ts";
import { amounts, exitStatus, rangesIn, taskStateName } from "../../sdk/tasks/tasks.ts";
import { NO_RANGES, pairsOf } from "../../core/model/resources/ranges.ts";
import { instanceOf } from "../../core/model/task-name.ts";
import type { TaskDetails, TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import { age, type Kind } from "./render.ts";

export interface PortRange {
  readonly begin: number;
  readonly end: number;
}

export interface TaskRow {
  readonly id: string;
  readonly launchId: string;
  readonly name: string;
  /** For an instance of a service: its name, such as `/shop/web #0`. */
  readonly instance?: string;
  readonly state: string;
  readonly finished: boolean;
  readonly frameworkId: string;
  readonly agentId: string;
  readonly agentAddress: string;
  readonly message: string;
  readonly resources: { readonly [name: string]: number };
  /** Empty if the agent or the framework is no longer known. */
  readonly hostname: string;
  readonly frameworkName: string;
  /** The earliest known time of this launch. Absent while a launch that was not traced is staging. */
  readonly startedAt: string | undefined;
  readonly exitCode: number | undefined;
  /** Absent until a health check has a result. */
  readonly healthy: boolean | undefined;
  /** The host ports. */
  readonly ports: readonly PortRange[];
}

/** A table shows this many port ranges of a task. */
const MAX_SHOWN_RANGES = 4;

export function taskRow({ record, shownState, finished, agentAddress, agentHostname = "", frameworkName = "" }: TaskView): TaskRow {
  const resources = record?.info?.resources ?? [];
  const bounds = pairsOf(rangesIn({ resources }).get("ports") ?? NO_RANGES);
  const ports = Array.from({ length: bounds.length / 2 }, (_, i): PortRange => ({ begin: bounds[2 * i]!, end: bounds[2 * i + 1]! }));
  const instance = instanceOf(record?.info);
  return {
    id: record?.info?.taskId?.value ?? "",
    launchId: record?.launchId ?? "",
    name: record?.info?.name ?? "",
    ...(instance !== undefined && { instance }),
    state: taskStateName(shownState),
    finished,
    frameworkId: record?.frameworkId ?? "",
    agentId: record?.agentId ?? "",
    agentAddress,
    message: redactText(record?.status?.message ?? ""),
    resources: amounts({ resources }),
    hostname: agentHostname,
    frameworkName,
    startedAt: startOf(record),
    exitCode: record?.status && exitStatus(record.status),
    healthy: record?.status?.healthy,
    ports,
  };
}

function startOf(record: TaskDetails | undefined): string | undefined {
  const { calledMs, runningMs, states = [] } = record?.times ?? {};
  const times = [calledMs, runningMs, ...states.map(({ atMs }) => atMs)].filter((ms) => ms !== undefined && ms > 0) as number[];
  // An executor chooses the times of its updates, so one may not fit into a Date.
  return (new Date(Math.min(...times)).toJSON() as string | null) ?? undefined;
}

function portsText(ports: readonly PortRange[]): string {
  const shown = ports.slice(0, MAX_SHOWN_RANGES).map(({ begin, end }) => (begin === end ? String(begin) : `${begin}-${end}`));
  return [...shown, ...(ports.length > MAX_SHOWN_RANGES ? ["…"] : [])].join(",");
}

export const tasks: Kind<TaskRow> = {
  name: "Task",
  columns: [
    { header: "ID", value: (row) => row.id },
    { header: "NAME", value: (row) => row.instance ?? row.name },
    { header: "STATE", value: (row) => row.state },
    { header: "HOST", value: (row) => row.hostname || row.agentId },
    { header: "FRAMEWORK", value: (row) => row.frameworkName || row.frameworkId },
    { header: "AGE", value: ({ startedAt }) => startedAt && age(Date.now() - Date.parse(startedAt)), align: "right" },
    { header: "EXIT", value: (row) => row.exitCode, align: "right" },
    { header: "PORTS", value: (row) => portsText(row.ports) },
    { header: "HEALTHY", value: ({ healthy }) => (healthy === undefined ? undefined : healthy ? "yes" : "no"), wide: true },
    { header: "CPUS", value: (row) => row.resources["cpus"] ?? 0, align: "right", wide: true },
    { header: "MEM", value: (row) => row.resources["mem"] ?? 0, align: "right", wide: true },
    { header: "AGENT ID", value: (row) => row.agentId, wide: true },
    { header: "FRAMEWORK ID", value: (row) => row.frameworkId, wide: true },
    { header: "LAUNCH", value: (row) => row.launchId, wide: true },
    { header: "MESSAGE", value: (row) => row.message, wide: true },
  ],
};

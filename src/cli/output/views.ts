/** Records of the cluster as rows: the names here are those of `-o json`, and stay. */
import { offerReasonText } from "../../core/model/offers/offer-reasons.ts";
import { epochText, NO_EPOCH, type Epoch } from "../../util/base/epoch.ts";
import { amounts } from "../../sdk/tasks/tasks.ts";
import type { AgentView, FrameworkView, MasterView, OfferExplanation } from "../../wire/gen/mesarch/v1/operator.ts";
import { age, measuredSize, type Kind } from "./render.ts";
import { unavailabilityNote } from "./maintenance.ts";

const epoch = (value: Epoch | undefined): string => epochText(value ?? NO_EPOCH);
const amount = (resources: { readonly [name: string]: number }, name: string): string => String(resources[name] ?? 0);

export const masters: Kind<MasterView> = {
  name: "Master",
  columns: [
    { header: "NAME", value: (row) => row.name },
    { header: "ROLE", value: (row) => row.role },
    { header: "ADDRESS", value: (row) => row.address },
    { header: "REVISION", value: (row) => row.foldedRevision, align: "right" },
    { header: "HEARD", value: (row) => (row.lastHeardMs === 0 ? "now" : `${age(row.lastHeardMs)} ago`) },
    { header: "AGENTS", value: (row) => row.agentsConnected, align: "right" },
    { header: "VERSION", value: (row) => row.version || "unknown" },
    { header: "EPOCH", value: (row) => epoch(row.epoch), wide: true },
    { header: "HTTP", value: (row) => row.httpAddress ?? "", wide: true },
  ],
};

export interface AgentRow {
  readonly id: string;
  readonly hostname: string;
  readonly address: string;
  /** confirmed | connected | away | unreachable | gone */
  readonly state: string;
  /** silent | overdue | diskFailed; empty: none of them. */
  readonly silence: string;
  readonly active: boolean;
  /** Any of: scheduled, down, draining, drained. */
  readonly maintenance: readonly string[];
  readonly tasks: number;
  readonly total: { readonly [name: string]: number };
  readonly used: { readonly [name: string]: number };
  readonly offered: { readonly [name: string]: number };
  /** What its host cannot do for tasks; empty: nothing. */
  readonly shortcomings: string;
  /** Which limits of tasks it enforces, and which it only counts; empty: an older agent. */
  readonly limits: string;
  /** Who alone may speak as it; empty: whoever knows its secrets. */
  readonly principal: string;
  /** What is wrong with its certificate; empty: nothing, or an older agent. */
  readonly certificateDoubt: string;
  /** Empty if the agent last registered with a master of 0.1.0. */
  readonly version: string;
}

export function agentRow(view: AgentView): AgentRow {
  const { id, record, connected, confirmed, total, used, offered, tasks, certificateDoubt = "", machineState, drainState } = view;
  const { $case } = record?.standing ?? { $case: "in" };
  const state =
    $case === "unreachableAt" ? "unreachable" : $case === "goneAt" ? "gone" : confirmed ? "confirmed" : connected ? "connected" : "away";
  return {
    id,
    hostname: record?.info?.hostname ?? "",
    address: record?.address ?? "",
    state,
    silence: view.silence ?? "",
    active: record?.deactivated !== true,
    maintenance: [machineState, drainState].filter((each) => each !== undefined),
    tasks,
    total: amounts({ resources: total }),
    used: amounts({ resources: used }),
    offered: amounts({ resources: offered }),
    shortcomings: record?.shortcomings ?? "",
    limits: record?.limits ?? "",
    principal: record?.principal ?? "",
    certificateDoubt,
    version: record?.version ?? "",
  };
}

/** An agent that is down for maintenance is unreachable as planned, so that is left out. */
export function agentStateText({ state, silence, active, maintenance }: AgentRow): string {
  const connection = silence === "diskFailed" ? "disk failed" : silence || state;
  return [...(maintenance.includes("down") ? [] : [connection]), ...(active ? [] : ["inactive"]), ...maintenance].join(", ");
}

export const agents: Kind<AgentRow> = {
  name: "Agent",
  columns: [
    { header: "ID", value: (row) => row.id },
    { header: "HOST", value: (row) => row.hostname },
    { header: "STATE", value: agentStateText },
    { header: "TASKS", value: (row) => row.tasks, align: "right" },
    { header: "CPUS", value: (row) => `${amount(row.used, "cpus")}/${amount(row.total, "cpus")}`, align: "right" },
    { header: "MEM", value: (row) => `${amount(row.used, "mem")}/${amount(row.total, "mem")}`, align: "right" },
    { header: "VERSION", value: (row) => row.version || "unknown" },
    { header: "DISK", value: (row) => `${amount(row.used, "disk")}/${amount(row.total, "disk")}`, align: "right", wide: true },
    { header: "OFFERED CPUS", value: (row) => amount(row.offered, "cpus"), align: "right", wide: true },
    { header: "ADDRESS", value: (row) => row.address, wide: true },
    { header: "SHORTCOMINGS", value: (row) => row.shortcomings, wide: true },
    { header: "LIMITS", value: (row) => row.limits, wide: true },
    { header: "PRINCIPAL", value: (row) => row.principal, wide: true },
    { header: "CERTIFICATE", value: (row) => row.certificateDoubt, wide: true },
  ],
};

export interface FrameworkRow {
  readonly id: string;
  readonly name: string;
  /** active | disconnected | removed */
  readonly state: string;
  readonly roles: readonly string[];
  readonly user: string;
  readonly principal: string;
  readonly failoverTimeoutSeconds: number;
  readonly tasks: number;
  readonly used: { readonly [name: string]: number };
}

export function frameworkRow({ id, record, connected, used, tasks }: FrameworkView): FrameworkRow {
  return {
    id,
    name: record?.info?.name ?? "",
    state: record?.standing?.$case === "removedAt" ? "removed" : connected ? "active" : "disconnected",
    roles: record?.info?.roles ?? [],
    user: record?.info?.user ?? "",
    principal: record?.principal ?? "",
    failoverTimeoutSeconds: record?.info?.failoverTimeout ?? 0,
    tasks,
    used: amounts({ resources: used }),
  };
}

export const frameworks: Kind<FrameworkRow> = {
  name: "Framework",
  columns: [
    { header: "ID", value: (row) => row.id },
    { header: "NAME", value: (row) => row.name },
    { header: "STATE", value: (row) => row.state },
    { header: "TASKS", value: (row) => row.tasks, align: "right" },
    { header: "CPUS", value: (row) => amount(row.used, "cpus"), align: "right" },
    { header: "MEM", value: (row) => amount(row.used, "mem"), align: "right" },
    { header: "ROLES", value: (row) => row.roles.join(","), wide: true },
    { header: "USER", value: (row) => row.user, wide: true },
    { header: "FAILOVER TIMEOUT", value: (row) => age(row.failoverTimeoutSeconds * 1_000), align: "right", wide: true },
  ],
};

export const offerExplanations: Kind<OfferExplanation> = {
  name: "OfferExplanation",
  columns: [
    { header: "AGENT", value: (row) => row.agentId },
    { header: "HOST", value: (row) => row.hostname },
    { header: "ROLE", value: (row) => row.role },
    { header: "WHY", value: ({ reason, cause, forMs, unavailability }) => `${offerReasonText(reason, cause)}${forMs === undefined ? "" : `, for another ${age(forMs)}`}${unavailabilityNote(unavailability)}` },
  ],
};

/** What the container of a task uses. What its host does not count is absent. */
export interface StatsRow {
  readonly id: string;
  readonly agentId: string;
  readonly containerId: string;
  /** Processors in use since the sample before. */
  readonly cpus?: number | undefined;
  readonly cpusRequested?: number | undefined;
  /** Share of that time in which it was held back by its limit, 0 to 1. */
  readonly throttled?: number | undefined;
  /** Without files that the kernel keeps for it. */
  readonly memoryBytes?: number | undefined;
  /** The most at a time, with such files. */
  readonly memoryPeakBytes?: number | undefined;
  readonly memoryLimitBytes?: number | undefined;
  readonly swapBytes?: number | undefined;
  readonly diskBytes?: number | undefined;
  readonly diskLimitBytes?: number | undefined;
  /** The sums over its persistent volumes. */
  readonly volumeBytes?: number | undefined;
  readonly volumeLimitBytes?: number | undefined;
  /** Over the network, where it has one of its own. */
  readonly receivedBytes?: number | undefined;
  readonly sentBytes?: number | undefined;
  readonly processes?: number | undefined;
  readonly threads?: number | undefined;
}

const size = (bytes: number | undefined): string | undefined => (bytes === undefined ? undefined : measuredSize(bytes));

export const taskStats: Kind<StatsRow> = {
  name: "TaskStats",
  columns: [
    { header: "ID", value: (row) => row.id },
    { header: "AGENT", value: (row) => row.agentId, wide: true },
    { header: "CPUS", value: (row) => row.cpus?.toFixed(2), align: "right" },
    { header: "REQUESTED", value: (row) => row.cpusRequested, align: "right", wide: true },
    { header: "THROTTLED", value: ({ throttled }) => throttled && `${Math.round(throttled * 100)}%`, align: "right" },
    { header: "MEM", value: (row) => size(row.memoryBytes), align: "right" },
    { header: "PEAK", value: (row) => size(row.memoryPeakBytes), align: "right" },
    { header: "MEM LIMIT", value: (row) => size(row.memoryLimitBytes), align: "right" },
    { header: "SWAP", value: (row) => size(row.swapBytes), align: "right", wide: true },
    { header: "DISK", value: (row) => size(row.diskBytes), align: "right" },
    { header: "DISK LIMIT", value: (row) => size(row.diskLimitBytes), align: "right" },
    { header: "VOLUMES", value: (row) => size(row.volumeBytes), align: "right", wide: true },
    { header: "VOLUME LIMIT", value: (row) => size(row.volumeLimitBytes), align: "right", wide: true },
    { header: "RECEIVED", value: (row) => size(row.receivedBytes), align: "right", wide: true },
    { header: "SENT", value: (row) => size(row.sentBytes), align: "right", wide: true },
    { header: "PROCESSES", value: (row) => row.processes, align: "right" },
    { header: "THREADS", value: (row) => row.threads, align: "right", wide: true },
  ],
};

/** Tables and progress lines for maintenance and draining. */
import { type WindowPhase, windowPhase } from "../../core/model/machines.ts";
import { printable } from "../../util/base/printable.ts";
import { timeWindowOf } from "../../sdk/operator/maintenance.ts";
import type { AgentMaintenance, FrameworkMaintenance } from "../../wire/gen/mesarch/v1/maintenance.ts";
import type { Unavailability } from "../../wire/gen/mesos/v1/mesos.ts";
import { age, counted, type Kind } from "./render.ts";

export interface MachineRow {
  readonly hostname: string;
  readonly ip: string;
  readonly state: "scheduled" | "down";
  /** In ISO 8601. */
  readonly start: string;
  readonly durationMs: number | undefined;
}

export const machines: Kind<MachineRow> = {
  name: "Machine",
  columns: [
    { header: "HOST", value: (row) => row.hostname },
    { header: "IP", value: (row) => row.ip },
    { header: "STATE", value: ({ state, start, durationMs }) => (state === "down" ? state : windowPhase(Date.parse(start), durationMs, Date.now())) },
    { header: "START", value: (row) => row.start },
    { header: "DURATION", value: ({ durationMs }) => (durationMs === undefined ? "no end" : age(durationMs)) },
  ],
};

export interface AgentMaintenanceRow {
  readonly id: string;
  readonly hostname: string;
  readonly connection: string;
  readonly machine: "scheduled" | "down" | "";
  /** Empty without a window, or if the deadline of a drain comes before it. */
  readonly window: WindowPhase | "";
  readonly drain: "draining" | "drained" | "";
  readonly markGone: boolean;
  readonly safe: boolean;
  /** It comes from a restored backup, and has no effect until `snapshot accept`. */
  readonly held: boolean;
  /** In ISO 8601; empty if no inverse offers are sent. */
  readonly unavailableFrom: string;
  readonly tasks: number;
  readonly executors: number;
  readonly pendingOperations: number;
  readonly frameworks: readonly { readonly id: string; readonly name: string; readonly tasks: number; readonly response: string }[];
}

export function agentMaintenanceRow(agent: AgentMaintenance): AgentMaintenanceRow {
  const { agentId, hostname, connection, machine, drain, unavailability, tasks, executors, pendingOperations, frameworks } = agent;
  const from = unavailability && timeWindowOf(unavailability);
  const isWindow = from !== undefined && machine !== undefined && from.start.getTime() !== drain?.deadlineMs;
  return {
    id: agentId,
    hostname,
    connection,
    machine: machine === undefined ? "" : machineState(machine.down),
    window: isWindow ? windowPhase(from.start.getTime(), from.durationMs, Date.now()) : "",
    drain: drain === undefined ? "" : drainState(drain.drained),
    markGone: drain?.markGone === true,
    safe: drain?.safe !== undefined,
    held: agent.isHeld === true,
    unavailableFrom: from === undefined ? "" : isoTime(from.start),
    tasks,
    executors,
    pendingOperations,
    frameworks: frameworks.map((each) => ({ id: each.frameworkId, name: each.name, tasks: each.tasks, response: responseOf(each) })),
  };
}

export const agentMaintenance: Kind<AgentMaintenanceRow> = {
  name: "AgentMaintenance",
  columns: [
    { header: "AGENT", value: (row) => row.id },
    { header: "HOST", value: (row) => row.hostname },
    {
      header: "STATE",
      value: (row) =>
        [(row.machine === "scheduled" && row.window) || row.machine, row.drain, row.safe && "safe", row.held && "held"].filter(Boolean).join(", "),
    },
    { header: "WINDOW OR DEADLINE", value: (row) => row.unavailableFrom },
    { header: "TASKS", value: (row) => row.tasks, align: "right" },
    { header: "FRAMEWORKS", value: (row) => row.frameworks.map(({ name, response }) => `${name} (${response})`).join(", ") },
    { header: "CONNECTION", value: (row) => row.connection, wide: true },
    { header: "OPERATIONS", value: (row) => row.pendingOperations, align: "right", wide: true },
  ],
};

/** Describes what a drain is waiting for. The text changes only when the drain makes progress. */
export function drainProgress({ drain, connection, tasks, executors, pendingOperations, frameworks }: AgentMaintenance): string {
  const isWaiting = drain?.killAt !== undefined;
  const owners = frameworks.map((each) => `${each.name}: ${each.tasks}${isWaiting ? `, ${responseOf(each)}` : ""}`).join("; ");
  const parts = [
    tasks > 0 && `${isWaiting ? "waiting for" : "killing"} ${counted(tasks, "task")}${owners && ` (${owners})`}`,
    executors > 0 && `${counted(executors, "executor")} left`,
    pendingOperations > 0 && `${counted(pendingOperations, "operation")} pending`,
    connection !== "connected" && `the agent is ${connection}`,
  ].filter((part) => part !== false);
  return printable(parts.join(", ") || "waiting for frameworks to acknowledge the end of their tasks");
}

/** Returns a suffix for an explanation of offers, or nothing. */
export function unavailabilityNote(unavailability: Unavailability | undefined): string {
  if (unavailability === undefined) return "";
  const { start, durationMs } = timeWindowOf(unavailability);
  return ` (unavailable from ${isoTime(start)}${durationMs === undefined ? "" : ` for ${age(durationMs)}`})`;
}

export function machineState(down: boolean): "scheduled" | "down" {
  return down ? "down" : "scheduled";
}

export function isoTime(time: Date): string {
  return `${time.toISOString().slice(0, 19)}Z`;
}

function drainState(drained: boolean): "draining" | "drained" {
  return drained ? "drained" : "draining";
}

function responseOf({ response }: FrameworkMaintenance): string {
  if (response === undefined) return "no response";
  return response.accepted ? "accepted" : "declined";
}

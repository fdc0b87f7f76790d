/** The agent's legacy (v0) endpoints: `/state`, `/containers` and `/monitor/statistics` (Mesos 14.2). */
import { type AgentFacts, type ExecutorOnAgent, type FrameworkOnAgent, frameworksOf } from "../../agent/agent-operator.ts";
import { ifPermitted } from "../../permission.ts";
import { UNRESERVED } from "../../../core/model/resources/resource-entries.ts";
import {
  ContainerStatus,
  ExecutorInfo_Type as ExecutorType,
  FrameworkInfo_Capability_Type as Capability,
  ResourceStatistics,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { double, quote } from "../../../wire/json/index.ts";
import { flags } from "../endpoints/daemon-routes.ts";
import type { Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";
import { sendJson, array, type Members, object } from "./json.ts";
import * as write from "./messages.ts";
import { byReservation, full, unreserved } from "./reservations.ts";

export function agentState(exchange: Exchange, facts: AgentFacts): void {
  const { info, total, version, logFile } = facts;
  const executors = facts.executors();
  const { present, over } = frameworksOf(executors);
  const used = executors.flatMap((executor) => executor.resources);
  const framework = (each: FrameworkOnAgent): string => frameworkJson(each, facts);
  const state = object([
    ...write.version(version),
    ["start_time", double(facts.startedAtMs / 1000)],
    ["id", quote(info.id?.value ?? "")],
    ["pid", quote(facts.pid)],
    ["hostname", quote(info.hostname ?? "")],
    ["capabilities", write.capabilities(facts.capabilities)],
    ["domain", write.domain(info.domain)],
    ["resources", write.resources(total)],
    ["reserved_resources", byReservation(total, write.resources)],
    ["unreserved_resources", write.resources(unreserved(total))],
    ["reserved_resources_full", byReservation(total, full)],
    ["unreserved_resources_full", full(unreserved(total))],
    ["reserved_resources_allocated", byReservation(used, write.resources)],
    ["unreserved_resources_allocated", write.resources(unreserved(used))],
    ["resource_providers", "[]"],
    ["attributes", write.attributes(info.attributes)],
    ["master_hostname", write.optional(facts.masterHostname, quote)],
    ["external_log_file", write.optional(logFile, quote)],
    ["flags", ifPermitted(() => flags(facts))],
    ["frameworks", array(present, framework)],
    ["completed_frameworks", array(over, framework)],
  ]);
  sendJson(exchange, state);
}

function frameworkJson({ info, executors, completedExecutors }: FrameworkOnAgent, facts: AgentFacts): string {
  const isMultiRole = info.capabilities.some(({ type }) => type === Capability.MULTI_ROLE);
  const executor = (each: ExecutorOnAgent): string => executorJson(each, facts.directoryOf(each));
  return object([
    ["id", quote(info.id?.value ?? "")],
    ["name", quote(info.name ?? "")],
    ["user", quote(info.user ?? "")],
    ["failover_timeout", double(info.failoverTimeout ?? 0)],
    ["checkpoint", String(info.checkpoint ?? false)],
    ["hostname", quote(info.hostname ?? "")],
    ["principal", write.optional(info.principal, quote)],
    isMultiRole ? ["roles", array(info.roles, quote)] : ["role", quote(info.role ?? "*")],
    ["executors", array(executors, executor)],
    ["completed_executors", array(completedExecutors, executor)],
  ]);
}

function executorJson({ info, containerId, resources, role, tasks }: ExecutorOnAgent, directory: string): string {
  const types = new Map<number | undefined, string>(Object.entries(ExecutorType).map(([name, type]) => [type, name]));
  const tasksIn = (...wanted: string[]): typeof tasks => tasks.filter((task) => wanted.includes(task.category));
  return object([
    ["id", quote(info.executorId?.value ?? "")],
    ["name", quote(info.name ?? "")],
    ["source", quote(info.source ?? "")],
    ["container", quote(containerId)],
    ["directory", quote(directory)],
    ["resources", write.resources(resources)],
    ["role", quote(role === "" ? UNRESERVED : role)],
    ["labels", write.labels(info.labels)],
    ["type", write.optional(types.get(info.type), quote)],
    ["tasks", array(tasksIn("launched"), ({ task }) => write.task(task))],
    ["queued_tasks", array(tasksIn("queued"), ({ info: queued, task }) => write.queuedTask(queued, task.resources))],
    ["completed_tasks", array(tasksIn("completed", "terminated"), ({ task }) => write.task(task))],
  ]);
}

export async function containers(exchange: Exchange, facts: AgentFacts): Promise<void> {
  const [container, framework, executor] = ["container_id", "framework_id", "executor_id"].map((name) => exchange.target.query.get(name));
  if (container !== null && (framework !== null || executor !== null)) throw new HttpError(400, FILTERS);
  if (executor !== null && framework === null) throw new HttpError(400, FILTERS);
  const matches = (wanted: string | null | undefined, actual: string | undefined): boolean => wanted == null || wanted === actual;
  const alive = facts.containers().filter((each) => {
    const matchesOwner = matches(container, each.containerId) && matches(framework, each.framework.id?.value);
    return matchesOwner && matches(executor, each.info.executorId?.value);
  });
  const usage = await facts.usage(alive);
  const entry = (each: ExecutorOnAgent): string =>
    object([
      ...namesOf(each),
      ["container_id", quote(each.containerId)],
      ["status", write.message(ContainerStatus, each.containerStatus)],
      ["statistics", write.message(ResourceStatistics, usage.get(each.containerId))],
    ]);
  sendJson(exchange, array(alive, entry));
}

const FILTERS = "Supported query parameters are container_id only, framework_id only, or executor_id and framework_id only";

export async function statistics(exchange: Exchange, facts: AgentFacts): Promise<void> {
  const alive = facts.containers();
  const usage = await facts.usage(alive);
  const known = alive.filter(({ containerId }) => usage.has(containerId));
  sendJson(
    exchange,
    array(known, (each) => object([...namesOf(each), ["statistics", write.message(ResourceStatistics, usage.get(each.containerId))]])),
  );
}

function namesOf({ framework, info }: ExecutorOnAgent): Members {
  return [
    ["framework_id", quote(framework.id?.value ?? "")],
    ["executor_id", quote(info.executorId?.value ?? "")],
    ["executor_name", quote(info.name ?? "")],
    ["source", quote(info.source ?? "")],
  ];
}

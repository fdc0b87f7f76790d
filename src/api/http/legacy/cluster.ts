/** The JSON of agents, frameworks and roles in the master's legacy endpoints (Mesos 14.3). */
import type { RoleRow } from "../../master/mesos-operator.ts";
import type {
  Response_GetAgents_Agent as Agent,
  Response_GetExecutors_Executor as Executor,
  Response_GetFrameworks_Framework as Framework,
} from "../../../wire/gen/mesos/v1/master/master.ts";
import {
  CommandInfo,
  ExecutorInfo_Type as ExecutorType,
  FrameworkInfo_Capability_Type as Capability,
  type Offer,
  type TimeInfo,
  DrainInfo,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { OfferConstraints } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { double, encodeJson, quote } from "../../../wire/json/index.ts";
import { array, type Members, object } from "./json.ts";
import * as write from "./messages.ts";
import { byReservation, full, unreserved } from "./reservations.ts";

export function agentMembers(agent: Agent): Members {
  const { agentInfo: info, totalResources: total, deactivated = false } = agent;
  return [
    ["id", quote(info?.id?.value ?? "")],
    ["hostname", quote(info?.hostname ?? "")],
    ["port", String(info?.port ?? 5051)],
    ["attributes", write.attributes(info?.attributes ?? [])],
    ["domain", write.domain(info?.domain)],
    ["pid", quote(agent.pid ?? "")],
    ["registered_time", seconds(agent.registeredTime)],
    ["reregistered_time", write.optional(agent.reregisteredTime, seconds)],
    ["resources", write.resources(total)],
    ["used_resources", write.resources(agent.allocatedResources)],
    ["offered_resources", write.resources(agent.offeredResources)],
    ["reserved_resources", byReservation(total, write.resources)],
    ["unreserved_resources", write.resources(unreserved(total))],
    ["active", String(agent.active ?? false)],
    ["deactivated", String(deactivated)],
    ["version", quote(agent.version ?? "")],
    ["capabilities", write.capabilities(agent.capabilities)],
    ["drain_info", write.optional(agent.drainInfo, (drain) => encodeJson(DrainInfo, drain))],
    ["estimated_drain_start_time_seconds", write.optional(agent.estimatedDrainStartTime, seconds)],
  ];
}

/** An agent in `/slaves`, which also lists the individual resources. */
export function fullAgent(agent: Agent): string {
  const { totalResources: total, allocatedResources: used, offeredResources: offered } = agent;
  return object([
    ...agentMembers(agent),
    ["reserved_resources_full", byReservation(total, full)],
    ["unreserved_resources_full", full(unreserved(total))],
    ["used_resources_full", full(used)],
    ["offered_resources_full", full(offered)],
  ]);
}

export function frameworkSummary(framework: Framework): Members {
  const { frameworkInfo: info } = framework;
  return [
    ["id", quote(info?.id?.value ?? "")],
    ["name", quote(info?.name ?? "")],
    ["used_resources", write.resources(framework.allocatedResources)],
    ["offered_resources", write.resources(framework.offeredResources)],
    ["capabilities", array(info?.capabilities ?? [], ({ type }) => quote(capabilityNames.get(type) ?? "UNKNOWN"))],
    ["hostname", quote(info?.hostname ?? "")],
    ["webui_url", quote(info?.webuiUrl ?? "")],
    ["active", String(framework.active ?? false)],
    ["connected", String(framework.connected ?? false)],
    ["recovered", String(framework.recovered ?? false)],
  ];
}

/** The members that precede a framework's tasks. */
export function frameworkMembers(framework: Framework): Members {
  const { frameworkInfo: info, allocatedResources, offeredResources } = framework;
  const { registeredTime, reregisteredTime } = framework;
  const hasReregistered = reregisteredTime?.nanoseconds !== registeredTime?.nanoseconds;
  const isMultiRole = info?.capabilities.some(({ type }) => type === Capability.MULTI_ROLE) ?? false;
  return [
    ...frameworkSummary(framework),
    ["user", quote(info?.user ?? "")],
    ["failover_timeout", double(info?.failoverTimeout ?? 0)],
    ["checkpoint", String(info?.checkpoint ?? false)],
    ["registered_time", seconds(registeredTime)],
    ["unregistered_time", seconds(framework.unregisteredTime)],
    ["principal", write.optional(info?.principal, quote)],
    ["resources", write.resources([...allocatedResources, ...offeredResources])],
    ["reregistered_time", hasReregistered ? write.optional(reregisteredTime, seconds) : undefined],
    isMultiRole ? ["roles", array(info?.roles ?? [], quote)] : ["role", quote(info?.role ?? "*")],
  ];
}

/** The members that follow a framework's tasks. */
export function frameworkTrailingMembers({ offers, frameworkInfo: info, offerConstraints }: Framework, executors: readonly Executor[]): Members {
  return [
    ["offers", array(offers, offer)],
    ["executors", array(executors, executor)],
    ["labels", write.labels(info?.labels)],
    ["offer_constraints", write.optional(offerConstraints, (some) => encodeJson(OfferConstraints, some))],
  ];
}

function executor({ executorInfo: info, agentId }: Executor): string {
  const { resources = [], command = CommandInfo.create() } = info ?? {};
  return object([
    ["executor_id", quote(info?.executorId?.value ?? "")],
    ["name", quote(info?.name ?? "")],
    ["framework_id", quote(info?.frameworkId?.value ?? "")],
    ["command", write.command(command)],
    ["resources", write.resources(resources)],
    ["role", resources.length === 0 ? undefined : quote(write.roleOf(resources))],
    ["labels", write.labels(info?.labels)],
    ["type", write.optional(executorTypes.get(info?.type), quote)],
    ["slave_id", quote(agentId?.value ?? "")],
  ]);
}

function offer({ id, frameworkId, allocationInfo, agentId, resources }: Offer): string {
  return object([
    ["id", quote(id?.value ?? "")],
    ["framework_id", quote(frameworkId?.value ?? "")],
    ["allocation_info", object([["role", quote(allocationInfo?.role ?? "*")]])],
    ["slave_id", quote(agentId?.value ?? "")],
    ["resources", write.resources(resources)],
  ]);
}

export function role({ role: { name = "", weight = 1, frameworks, resources }, quota, consumed, allocated, offered, reserved }: RoleRow): string {
  const amounts = (units: Readonly<Record<string, number>>): string =>
    `{${Object.entries(units)
      .map(([resource, amount]) => `${quote(resource)}:${double(amount)}`)
      .join(",")}}`;
  return object([
    ["name", quote(name)],
    ["weight", double(weight)],
    [
      "quota",
      object([
        ["role", quote(name)],
        ["guarantee", amounts(quota.guarantees)],
        ["limit", amounts(quota.limits)],
        ["consumed", write.resources(consumed)],
      ]),
    ],
    ["resources", write.resources(resources)],
    ["allocated", write.resources(allocated)],
    ["offered", write.resources(offered)],
    ["reserved", write.resources(reserved)],
    ["frameworks", array(frameworks, ({ value = "" }) => quote(value))],
  ]);
}

/** Formats seconds since 1970, or 0 if the time is not set. */
function seconds(time: TimeInfo | undefined): string {
  return double(Number(time?.nanoseconds ?? 0n) / 1e9);
}

const executorTypes = new Map<number | undefined, string>(Object.entries(ExecutorType).map(([name, type]) => [type, name]));
const capabilityNames = new Map<number | undefined, string>(Object.entries(Capability).map(([name, type]) => [type, name]));

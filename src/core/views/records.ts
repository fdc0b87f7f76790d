/**
 * Rows as operators see them: pure functions of the tables, so that a standby answers from its fold, and of the
 * leader's own state where that knows more (streams, offers).
 */
import { hostName } from "../model/problems/hosts.ts";
import { describeExportFailure } from "../model/problems/telemetry.ts";
import { UNRESERVED } from "../model/resources/resource-entries.ts";
import { Resources } from "../model/resources/resources.ts";
import { isTerminal, stateName } from "../model/task-state.ts";
import type { AgentView, FrameworkView, Status, TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import type { AgentRecord, FrameworkRecord, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { drainStateOf } from "../registry/agent-maintenance.ts";
import { totalOf } from "../registry/agent-total.ts";
import { holdsAnything } from "../registry/held-maintenance.ts";
import type { Tables } from "../registry/tables.ts";
import { type AgentRows, concluded, shownState, shownStates } from "../registry/task-view.ts";
import { agentDetails, frameworkDetails, taskDetails } from "./details.ts";
import { downAgents } from "./down-agents.ts";
import { faultsOf } from "./faults.ts";
import type { LiveFacts } from "./live-facts.ts";
import { overviewOf, readOnlyWarning, warning } from "./overview.ts";
import type { AgentNetwork, SubnetRecord } from "../../wire/gen/mesarch/v1/network.ts";
import { addressText, subnetText } from "../model/network/cluster-network.ts";
import { type Protection, protectionProblem } from "../model/network/network-protection.ts";
import { networkOf } from "../registry/tables/subnets.ts";
import { CUT_OFF_PROBLEM } from "../model/network/links.ts";
import { SENT_FOR_PREVIOUS_RELEASE } from "../model/rolling-upgrade.ts";

/** Each agent chooses its version string, so their number needs a bound. */
const MAX_VERSIONS = 16;
/** The name of a framework is repeated for each of its tasks. */
const MAX_NAME_LENGTH = 256;

/** The rows that a task's view reads, besides the task's own. */
interface TaskContext extends AgentRows {
  readonly frameworks: { get(id: string): FrameworkRecord | undefined };
}

/** @param past it is in history; what has ended otherwise only waits to be forgotten. */
export function taskView(tables: TaskContext, record: TaskRecord, past = false): TaskView {
  const agent = tables.agents.get(record.agentId);
  const shown = past ? (record.latestState as TaskState) : shownState(tables, record).state;
  return {
    record: taskDetails(past ? record : concluded(tables, record)),
    shownState: shown,
    finished: past || isTerminal(shown),
    agentAddress: agent?.address ?? "",
    agentHttpPort: agent?.info?.port,
    agentPrincipal: agent?.principal,
    agentHostname: agent?.info?.hostname,
    frameworkName: tables.frameworks.get(record.frameworkId)?.info?.name?.slice(0, MAX_NAME_LENGTH),
  };
}

export function agentView(tables: Tables, id: string, record: AgentRecord, live?: LiveFacts): AgentView {
  const total = totalOf(record);
  const index = tables.agentIndex(id);
  const stream = live?.agents.confirmed.get(id);
  const silence = record.standing?.$case === "in" ? live?.hosts.silences.get(id)?.kind : undefined;
  const fault = live?.hosts.faults.get(id);
  const network = tables.meta?.network?.settings && networkOf(record);
  const drainState = drainStateOf(record);
  const machine = record.standing?.$case === "goneAt" ? undefined : tables.maintenance.schedule.ofAgent(record)?.machine;
  return {
    id,
    record: agentDetails(record),
    connected: stream !== undefined,
    confirmed: stream !== undefined,
    total: (total.ok ? total.value.resources : Resources.none).toMesos(),
    used: index.used.toMesos(),
    offered: offered(live, live?.offersByAgent.get(id)).toMesos(),
    tasks: index.launches.size - index.executors.size - index.endedInstances.size,
    certificateDoubt: live?.agents.certificateWarnings.get(id),
    ...(silence && { silence }),
    ...(fault && { fault: fault.cause }),
    ...(network && { network: networkView(network, tables.meta!.network!.settings!) }),
    ...(drainState && { drainState }),
    ...(machine && { machineState: machine.down ? "down" : "scheduled" }),
  };
}

function networkView(record: SubnetRecord, protection: Protection): AgentNetwork {
  const { subnet, endpoint, problem } = record;
  return {
    ...(subnet !== 0 && protectionProblem(protection, record) !== "" && { lacksProtection: true }),
    ...(subnet !== 0 && { subnet: subnetText(subnet), endpoint: addressText(endpoint) }),
    ...(problem !== "" && { problem }),
    ...(problem === "" && record.isCutOff === true && { problem: CUT_OFF_PROBLEM, isCutOff: true }),
  };
}

export function frameworkView(tables: Tables, id: string, record: FrameworkRecord, live?: LiveFacts): FrameworkView {
  const index = tables.frameworkIndex(id);
  const stream = live?.subscriptions.byFramework.get(id);
  return {
    id,
    record: frameworkDetails(record),
    connected: stream !== undefined,
    used: scalarsOf(index.used).toMesos(),
    offered: scalarsOf(offeredQuantities(live, id)).toMesos(),
    tasks: index.live.size,
  };
}

/** What the tables tell of the cluster's state; the caller adds what its process knows. */
export type StatusFacts = Omit<
  Status,
  "leader" | "leaderAddress" | "epoch" | "ledForMs" | "masters" | "storeUsedBytes" | "storeQuotaBytes" | "_unknownFields"
>;

export function statusView(tables: Tables, live?: LiveFacts, withOverview = false): StatusFacts {
  // On a standby, what the rows say.
  let frameworksActive = live?.subscriptions.byFramework.size ?? 0;
  if (live === undefined) for (const id of tables.frameworks.present) if (tables.frameworks.get(id)?.standing?.$case === "subscribed") frameworksActive += 1;
  const tasks: Record<string, number> = {};
  for (const [state, count] of shownStates(tables)) tasks[stateName(state)] = count;
  const warnings: Warning[] = [];
  if (live?.stalled === true) warnings.push(warning("stalled", "stalled: etcd does not answer"));
  if (live !== undefined && live.readOnly !== "") warnings.push(readOnlyWarning(`read-only: ${live.readOnly}`));
  if (live !== undefined && live.nearlyFull !== "") warnings.push(warning("storeFull", `no launches: ${live.nearlyFull}`));
  if (live?.agents.confirmed.size === 0 && tables.agentsIn > 0) warnings.push(warning("noAgents", `no agent is connected, of ${tables.agentsIn} registered: no task can start`));
  for (const [id, problem] of live?.agents.certificateWarnings.entries().take(1) ?? []) {
    const example = `${tables.agents.get(id)?.info?.hostname ?? id}: ${problem}`;
    warnings.push(warning("agentCertificates", `agents with an expiring certificate: ${live?.agents.certificateWarnings.size}, such as ${example}`));
  }
  for (const [id, failure] of live?.agents.telemetryFailures.entries().take(1) ?? []) {
    const name = hostName(tables.agents.get(id)?.info?.hostname || id);
    warnings.push(warning("agentTelemetry", describeExportFailure("agent", name, failure, live!.agents.telemetryFailures.size)));
  }
  if (holdsAnything(tables)) warnings.push(warning("heldMaintenance", "drains or maintenance from a restored backup are held, and their agents may get no tasks"));
  const jwtWarning = agentJwtWarning(tables, live);
  return {
    clusterId: tables.meta?.clusterId ?? "",
    agentsIn: tables.agentsIn,
    agentsConnected: live?.agents.confirmed.size ?? 0,
    agentsConfirmed: live?.agents.confirmed.size ?? 0,
    agentsUnreachable: tables.agents.standings.get("unreachableAt") ?? 0,
    agentsSilent: live?.hosts.silences.size,
    agentsDeactivated: tables.agents.deactivated.size,
    agentsDown: downAgents(tables),
    frameworksActive,
    frameworksKnown: tables.frameworks.present.size,
    versions: { masters: {}, agents: Object.fromEntries(tables.agents.versions.entries().take(MAX_VERSIONS)) },
    tasks,
    warnings: warnings.map(({ message }) => message),
    faults: faultsOf(tables, live, [...warnings]),
    overview: withOverview ? overviewOf(tables, warnings) : undefined,
    registryFormat: tables.meta?.format,
    network: { settings: tables.meta?.network?.settings, ...SENT_FOR_PREVIOUS_RELEASE.networkStatus },
    ...(tables.meta?.hasTelemetryNamespace === true && { telemetryNamespace: tables.meta.clusterId }),
    ...(jwtWarning && { jwtWarning }),
  };
}

function agentJwtWarning(tables: Tables, live: LiveFacts | undefined): string | undefined {
  const ids = live?.agents.acceptingAnyIssuer;
  const [first] = ids ?? [];
  if (first === undefined) return undefined;
  return `agents that accept JWTs of any issuer: ${ids?.size}, such as ${tables.agents.get(first)?.info?.hostname ?? first}: set --jwt-issuer`;
}

function offered(live: LiveFacts | undefined, ids: Iterable<string> | undefined): Resources {
  if (live === undefined || ids === undefined) return Resources.none;
  const all: Resources[] = [];
  for (const id of ids) {
    const offer = live.offers.get(id);
    if (offer !== undefined) all.push(offer.resources);
  }
  return Resources.sum(all);
}

/** In all its roles; over several agents only scalars can be added up. */
function offeredQuantities(live: LiveFacts | undefined, frameworkId: string): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { offered: amounts } of live?.allocator.talliesOf(frameworkId) ?? []) {
    for (const [name, amount] of amounts) sums.set(name, (sums.get(name) ?? 0) + amount);
  }
  return sums;
}

/** @param amounts thousandths by name. */
function scalarsOf(amounts: ReadonlyMap<string, number>): Resources {
  return Resources.of([...amounts].map(([name, value]) => ({ kind: "scalar", name, role: UNRESERVED, value })));
}

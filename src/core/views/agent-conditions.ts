/** The conditions of agents that take no tasks, although their hosts are not lost. faults.ts has the lost ones. */
import type { FailedLink } from "../../wire/gen/mesarch/v1/links.ts";
import type { Faults } from "../../wire/gen/mesarch/v1/overview.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { isMinor } from "../model/network/links.ts";
import { hostName, OTHER_HOSTS } from "../model/problems/hosts.ts";
import { explainsAbsence } from "../model/problems/links.ts";
import { command, type Condition } from "../model/problems/problem.ts";
import { drainStateOf, isOfferable } from "../registry/agent-maintenance.ts";
import type { Tables } from "../registry/tables.ts";
import type { LiveFacts } from "./live-facts.ts";

const MAX_EXAMINED = 200;
const MAX_LISTED = 20;
/** The connection of a hung agent lasts up to 30 s, so the agent is listed when it has not answered for this long. */
const HUNG_MS = 10_000;

export interface Moment {
  /** Monotonic milliseconds. */
  readonly now: number;
  /** An agent that has not contacted this leader yet may be waiting for its session, so it is not listed. */
  readonly isNewLeader: boolean;
}

export function agentConditions(tables: Tables, live: LiveFacts, faults: Faults, { now, isNewLeader }: Moment): Condition[] {
  const { agents, hosts } = live;
  const isAway = (id: string): boolean => !agents.confirmed.has(id) && (!isNewLeader || agents.isLost(id));
  const away = (agents.confirmed.size < tables.agentsIn ? tables.agents.keys() : [].values())
    .filter((id) => isAway(id) && tables.agents.get(id)!.standing?.$case === "in")
    .take(MAX_EXAMINED);
  const hung = hosts.suspects
    .entries()
    .take(MAX_EXAMINED)
    .flatMap(([id, since]) => (agents.confirmed.has(id) && tables.agents.has(id) && now - since >= HUNG_MS ? [id] : []));
  // A reinstalled host has a new agent, and the old one stays unreachable.
  const unreachable = tables.agents.unreachable
    .values()
    .take(MAX_EXAMINED)
    .filter((id) => !tables.agents.hostnames.has(tables.agents.get(id)!.info?.hostname ?? ""));
  const [planned, disconnected] = [new Map<string, Condition>(), new Map<string, Condition>()];
  for (const id of [...away, ...hung, ...unreachable]) {
    const record = tables.agents.get(id)!;
    const name = hostName(record.info?.hostname || id);
    const isLost = hosts.silences.has(id) || tables.agents.unreachable.has(id);
    const maintenance = maintenanceCondition(tables, id, record, name);
    if (maintenance !== undefined) planned.set(name, maintenance);
    else if (!isLost && !hasFailedLink(faults, name)) disconnected.set(name, disconnectedCondition(name));
  }
  const isUndecided = isNewLeader && agents.confirmed.size < tables.agentsIn;
  // The warning that no agent is connected is more specific.
  const isExplained = faults.warnings.some(({ kind }) => kind === "noAgents");
  return [...bounded(disconnected), ...bounded(planned), ...(isUndecided || isExplained ? [] : inactiveCondition(tables, live, planned.size))];
}

/** The problem of that link names the host, and has the better remedy. An agent behind it may be unable to report its own direction. */
function hasFailedLink({ links }: Faults, name: string): boolean {
  const isCause = (link: FailedLink): boolean =>
    (link.fromName === name || link.toName === name) && !isMinor(link) && !link.stopped.includes("agent");
  return explainsAbsence(links, "agent", name) || links?.links.some(isCause) === true;
}

function bounded(byName: ReadonlyMap<string, Condition>): Condition[] {
  const all = [...byName.values()];
  if (all.length <= MAX_LISTED) return all;
  const others = { subject: OTHER_HOSTS, commands: [command("agent list")] };
  const cause = `further agents that are not connected: at least ${all.length - MAX_LISTED}`;
  return [...all.slice(0, MAX_LISTED), { code: all[0]!.code, ...others, title: "Further agents are not connected", cause, remedy: "List them." }];
}

function disconnectedCondition(name: string): Condition {
  return {
    code: "agent_disconnected",
    subject: name,
    title: `The agent on ${name} does not respond`,
    cause: `the agent on ${name} does not respond, so no task starts there, and the states of its tasks are unknown`,
    remedy: `Unless it is being restarted, check it and read its log on ${name}. If it stays away, its host counts as lost.`,
  };
}

function maintenanceCondition(tables: Tables, id: string, record: AgentRecord, name: string): Condition | undefined {
  const machine = tables.maintenance.schedule.ofAgent(record)?.machine;
  const isDown = machine?.down === true;
  if (!isDown && drainStateOf(record) !== "drained") return undefined;
  return {
    code: "host_in_maintenance",
    subject: name,
    title: `Host ${name} is in maintenance`,
    cause: isDown ? `${name} is down for planned maintenance` : `${name} was drained, and its agent is not connected`,
    remedy: `Its volumes wait for it. When the work is done, ${isDown ? "end the maintenance, and start its agent" : "start its agent, and activate it"}.`,
    commands: [isDown ? command("maintenance up", machine.hostname || machine.ip) : command("agent activate", id)],
  };
}

/** Lost and impaired hosts are listed by themselves, so this needs an agent that an operator has taken out. */
function inactiveCondition(tables: Tables, { agents, hosts }: LiveFacts, inMaintenance: number): Condition[] {
  const inactive: string[] = [];
  for (const id of agents.confirmed.keys()) {
    const record = tables.agents.get(id);
    if (record === undefined) continue;
    if (!isOfferable(tables, record)) inactive.push(id);
    else if (!hosts.silences.has(id) && !hosts.faults.has(id)) return [];
  }
  if (inactive.length + inMaintenance === 0) return [];
  const counts = Object.entries({ deactivated: inactive.length, "in maintenance": inMaintenance }).filter(([, count]) => count > 0);
  const idle = inactive.find((id) => drainStateOf(tables.agents.get(id)!) !== "draining");
  return [
    {
      code: "no_agent_active",
      subject: "agents",
      title: "No agent can take a task",
      cause: `no agent can take a task: ${counts.map(([state, count]) => `${count} ${state}`).join(", ")}`,
      remedy:
        "Nothing starts or restarts until you activate an agent, or add one. An agent stays deactivated after its drain, also after a cancelled one.",
      commands: [idle === undefined ? command("agent list") : command("agent activate", idle)],
    },
  ];
}

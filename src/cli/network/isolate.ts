/** `mesarch network isolate`: lists what isolation would block, and turns it on. */
import { parseRange } from "../../core/model/network/cluster-network.ts";
import { CONNECTIONS_ENDPOINT, type TaskConnections } from "../../core/model/network/network-connections.ts";
import type { AgentView } from "../../sdk/index.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { confirm } from "../confirm.ts";
import { daemonsOf } from "../diagnostics/cluster-facts.ts";
import { someOf } from "../diagnostics/finding.ts";
import { frameworkApi } from "../framework-api.ts";
import type { Kind } from "../output/render.ts";
import { API } from "../services/requests.ts";
import { type BlockedPath, blockedPaths, type Job, type Service } from "./blocked.ts";
import { changeProtection, enabledSettings, type SwitchFlags } from "./switches.ts";

/** Something that could not be examined. */
interface Gap {
  readonly subject: string;
  readonly reason: string;
}

const CONCURRENT_AGENTS = 32;
const AGENT_TIMEOUT_MS = 60_000;
const LIMITS = "The list lacks connections that ended over a minute ago, and names that are only in secrets, images or volumes.";

const blocked: Kind<BlockedPath> = {
  name: "BlockedPath",
  columns: [
    { header: "CLIENT", value: ({ client }) => client },
    { header: "SERVER", value: ({ server }) => server },
    { header: "FOUND", value: evidenceOf },
    { header: "TO PERMIT IT", value: remedyOf },
  ],
};

export async function isolateNetwork(client: Client, flags: SwitchFlags & { readonly dryRun?: boolean }): Promise<void> {
  const { range, isIsolated: wasIsolated = false } = await enabledSettings(client);
  const isIsolated = flags.off !== true;
  if (isIsolated) await showBlockedPaths(client, range);
  if (flags.dryRun === true) return client.note("nothing was changed");
  if (flags.yes !== true && isIsolated !== wasIsolated) {
    await confirm(client.io, isIsolated ? "Isolate the cluster network?" : "Let every container reach every other?");
  }
  await changeProtection(client, { isIsolated }, flags.force);
  // Standard output already has a document.
  if (isIsolated) client.note("the cluster network is isolated; to undo it, run: mesarch network isolate --off");
  else await client.done("isolate", "network", "the cluster network is not isolated");
}

async function showBlockedPaths(client: Client, range: string): Promise<void> {
  const gaps: Gap[] = [];
  const [services, jobs, hosts] = await Promise.all([
    readDefinitions<Service>(client, "services", `${API}/services`, gaps),
    readDefinitions<Job>(client, "cron", `${API}/jobs`, gaps),
    readConnections(client, gaps),
  ]);
  const paths = blockedPaths({ range: parseRange(range)!, services, jobs, hosts });
  if (client.config.output === "json" || client.config.output === "yaml") {
    return client.document({ kind: "IsolationPreview", blocked: paths, unexamined: gaps });
  }
  client.note(paths.length === 0 ? "Nothing was found that isolation would block." : "Isolation blocks these clients:");
  if (paths.length > 0) await client.list(blocked, paths);
  for (const [reason, some] of Map.groupBy(gaps, (gap) => gap.reason)) {
    client.note(printable(`warning: could not examine ${someOf(some.map(({ subject }) => subject))}: ${reason}`));
  }
  client.note(LIMITS);
}

/** A cluster need not have the framework. */
async function readDefinitions<T>(client: Client, name: "services" | "cron", path: string, gaps: Gap[]): Promise<T[]> {
  let exists = false;
  try {
    await client.operator.findFramework(name);
    exists = true;
    return (await frameworkApi(client, name).call({ path })).body as T[];
  } catch (error) {
    const { code, message } = toMesarchError(error);
    if (exists || code !== "not_found") gaps.push({ subject: `the definitions of the framework ${name}`, reason: message });
    return [];
  }
}

async function readConnections(client: Client, gaps: Gap[]): Promise<TaskConnections[][]> {
  const agents = (await client.operator.agents()).filter(({ tasks, network }) => tasks > 0 && network?.subnet !== undefined);
  const semaphore = new Semaphore(CONCURRENT_AGENTS);
  const reads = agents.map(async (agent) => {
    await semaphore.acquire();
    try {
      return await readAgent(client, agent);
    } catch (error) {
      gaps.push({ subject: `agent ${agent.record?.info?.hostname ?? agent.id}`, reason: (error as Error).message });
      return [];
    } finally {
      semaphore.release();
    }
  });
  const hosts = await Promise.all(reads);
  for (const { taskId, problem } of hosts.flat()) if (problem !== undefined) gaps.push({ subject: `task ${taskId}`, reason: problem });
  return hosts;
}

async function readAgent({ operator }: Client, agent: AgentView): Promise<TaskConnections[]> {
  const [daemon] = daemonsOf([], [agent]);
  if (daemon === undefined) throw new Error(agent.connected ? "it has no HTTP API" : "it is not connected");
  const { status, text } = await operator.readPage("agent", daemon.address, CONNECTIONS_ENDPOINT, AGENT_TIMEOUT_MS);
  if (status !== 200) throw new Error(text.trim().slice(0, 300));
  return JSON.parse(text) as TaskConnections[];
}

function evidenceOf({ reasons, ports }: BlockedPath): string {
  if (ports.length > 0) return `connected to ${someOf(ports)}`;
  return reasons.includes("named") ? "name in its definition" : "no shared network";
}

function remedyOf({ reasons, allowFrom }: BlockedPath): string {
  if (reasons.includes("outbound")) return "remove the client's outbound: false, or internal: true";
  if (allowFrom === undefined) return "give both one owner and a shared network group";
  const { owner, group } = allowFrom;
  if (owner === undefined) return `allowFrom: [${group}]`;
  return `allowFrom: [{ owner: ${JSON.stringify(owner)}${group === undefined ? "" : `, group: ${group}`} }]`;
}

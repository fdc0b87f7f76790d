/** Collects what an agent needs to resolve the tag of a definition, and chooses the agents to ask. */
import { projectOfService } from "../../../../core/model/network/network-policy.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import { firstObstacle } from "../../../common/placement/rule.ts";
import { agentRules } from "../../../common/placement/rules.ts";
import type { AgentSnapshot } from "../../../common/waiting/snapshot.ts";
import type { App } from "../../definitions/app.ts";
import { isOnHostNetwork } from "../../definitions/isolation.ts";
import { readSecret } from "../secrets/secrets.ts";
import type { State } from "../state.ts";

export interface TagRequest {
  readonly reference: string;
  readonly credentials: string | undefined;
  /** The identity with which the agent connects (25.7). */
  readonly owner?: string;
  readonly project?: string | undefined;
  /** Addresses, in the order in which they are asked. */
  readonly agents: readonly string[];
}

const MAX_AGENTS = 6;
/** Bounds the work for constraints that few agents meet. */
const MAX_EXAMINED = 200;

/** Returns undefined if the secret with the credentials is not stored. */
export function tagRequestOf(state: State, app: App, principal: string, agents: readonly AgentSnapshot[]): TagRequest | undefined {
  const { image, pullConfig } = app.container!.docker!;
  try {
    const source = app.container!.type === "MESOS" ? pullConfig && app.secrets[pullConfig.secret]?.source : undefined;
    const credentials = source === undefined ? undefined : new TextDecoder().decode(readSecret(state, { principal }, source));
    const project = isOnHostNetwork(app) ? undefined : projectOfService(app.id);
    return { reference: image, credentials, owner: principal, project, agents: agentsFor(state, app, agents) };
  } catch (error) {
    if (error instanceof MesarchError) return undefined;
    throw error;
  }
}

/**
 * The agents that run the service come first, and then those that could. Others are asked only if there are no such agents, because the
 * same name can mean another image to them, and because the request has the owner's credentials.
 */
function agentsFor(state: State, app: App, agents: readonly AgentSnapshot[]): string[] {
  const instances = state.services.get(app.id)?.instances.values().take(MAX_EXAMINED) ?? [];
  const inUse = new Set(Array.from(instances, ({ record }) => record.launch?.agentId));
  const connected = agents.filter(({ outage }) => outage !== "disconnected");
  const rules = agentRules(state.placement, app);
  const ranked = new Set([...connected.filter(({ id }) => inUse.has(id)), ...connected.slice(0, MAX_EXAMINED)]);
  const suitable = ranked
    .values()
    .filter(({ offer }) => firstObstacle(rules, offer) === undefined)
    .take(MAX_AGENTS)
    .toArray();
  return (suitable.length > 0 ? suitable : [...ranked].slice(0, MAX_AGENTS)).flatMap(({ address }) => address ?? []);
}

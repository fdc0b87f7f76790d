/** The agent and the network of the host of an ingress, as the masters list them. They are stored for a reboot without masters. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { hostOf } from "../core/model/network/host-port.ts";
import type { AgentView, OperatorClient } from "../sdk/index.ts";
import { replaceFile } from "../util/files/replace-file.ts";
import { TABLE_FILE } from "./stored-table.ts";

export const HOST_FILE = "host.json";

export interface HostFacts {
  /** The agent that the ingress has last seen as a member of the cluster on this host. */
  readonly agentId?: string | undefined;
  /** That agent was marked gone. It stays true after the masters have forgotten the agent, until the host has a new one. */
  readonly isRemoved: boolean;
  /** The ingress was added after the agents at this address were marked gone, so they do not count. It is assumed until they are listed. */
  readonly ignoresGone?: boolean | undefined;
  /** That agent has a subnet of the cluster network. */
  readonly hasSubnet: boolean;
  /** The cluster network's range in CIDR notation, if it is enabled. */
  readonly range?: string | undefined;
}

export interface HostWatcherOptions {
  readonly directory: string;
  readonly operator: Pick<OperatorClient, "status" | "agents" | "searchAgents">;
  /** The addresses and names that an agent of this host may advertise. */
  readonly ownHosts: () => readonly string[];
  readonly now: () => number;
}

const NO_FACTS: HostFacts = { isRemoved: false, hasSubnet: false };
/** A host without an agent must list all agents to find a new one, so it does that less often in a large cluster. */
const LIST_PAUSE_MS_PER_AGENT = 100;

const isMember = ({ record }: AgentView): boolean => record !== undefined && record.standing?.$case !== "goneAt";

export class HostWatcher {
  facts: HostFacts;
  mastersRespond = true;
  readonly #options: HostWatcherOptions;
  #stored: string;
  #listAt = 0;

  private constructor(options: HostWatcherOptions, facts: HostFacts) {
    this.#options = options;
    this.facts = facts;
    this.#stored = JSON.stringify(facts);
  }

  /** A missing or damaged file counts as empty. */
  static async open(options: HostWatcherOptions): Promise<HostWatcher> {
    const stored = await readFile(join(options.directory, HOST_FILE), "utf8")
      .then((text) => JSON.parse(text) as Partial<HostFacts>)
      .catch(() => undefined);
    const watcher = new HostWatcher(options, { ...NO_FACTS, ...stored });
    const isNewIngress = stored === undefined && !existsSync(join(options.directory, TABLE_FILE));
    if (isNewIngress) watcher.facts = { ...watcher.facts, ignoresGone: true };
    return watcher;
  }

  /** Without masters, the facts stay as they are. Rejects only if they cannot be stored. */
  async refresh(signal?: AbortSignal): Promise<void> {
    try {
      await this.#refreshAgent(signal);
      const { network } = await this.#options.operator.status({ signal });
      this.facts = { ...this.facts, range: network?.settings?.range };
      this.mastersRespond = true;
    } catch {
      this.mastersRespond = false;
    }
    const text = JSON.stringify(this.facts);
    if (text === this.#stored) return;
    await replaceFile(join(this.#options.directory, HOST_FILE), text, { mode: 0o600, isDurable: true });
    this.#stored = text;
  }

  async #refreshAgent(signal: AbortSignal | undefined): Promise<void> {
    const known = await this.#knownAgent(signal);
    if (known !== undefined && isMember(known)) return this.#follow(known);
    const own = await this.#ownAgents(signal);
    // Only a connected agent counts, because a lost one may have had this address on another machine.
    const agent = own?.find((each) => each.connected && isMember(each));
    if (agent !== undefined) return this.#follow(agent);
    if (known !== undefined) this.facts = { ...this.facts, isRemoved: true };
    if (own === undefined) return;
    const areAllGone = own.length > 0 && !own.some(isMember);
    if (!areAllGone) this.facts = { ...this.facts, ignoresGone: undefined };
    else if (this.facts.ignoresGone !== true) this.facts = { ...this.facts, isRemoved: true };
  }

  #follow({ id, network }: AgentView): void {
    this.facts = { range: this.facts.range, agentId: id, isRemoved: false, hasSubnet: network?.subnet !== undefined };
  }

  async #knownAgent(signal: AbortSignal | undefined): Promise<AgentView | undefined> {
    const { agentId } = this.facts;
    if (agentId === undefined) return undefined;
    for await (const page of this.#options.operator.searchAgents({ id: agentId }, { signal })) {
      const agent = page.find(({ id }) => id === agentId);
      if (agent !== undefined) return agent;
    }
    return undefined;
  }

  /** The agents with an address of this host. Undefined during the pause between two listings. */
  async #ownAgents(signal: AbortSignal | undefined): Promise<AgentView[] | undefined> {
    const { operator, ownHosts, now } = this.#options;
    if (now() < this.#listAt) return undefined;
    const agents = await operator.agents({ signal });
    this.#listAt = now() + agents.length * LIST_PAUSE_MS_PER_AGENT;
    const hosts = new Set(ownHosts());
    return agents.filter(({ record }) => record !== undefined && hosts.has(hostOf(record.address)));
  }
}

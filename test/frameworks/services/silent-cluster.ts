/** A simulated cluster whose `hosts` events are scripted, so that tests decide what the framework learns, and when. */
import type { HostReport } from "../../../src/sdk/index.ts";
import type { ScriptedAgent } from "../kit/scripted-agent.ts";
import { SimulatedCluster } from "./driver.ts";

export class SilentCluster extends SimulatedCluster {
  readonly #silentSince = new Map<string, number>();

  constructor(...parameters: ConstructorParameters<typeof SimulatedCluster>) {
    super(...parameters);
    // As if the brake held.
    Object.assign(this.scenario.settings, { agentPingTimeoutMs: 86_400_000 });
    this.sendList();
  }

  /** The hosts that discovery lists. */
  listed(id: string = "/web"): string[] {
    return this.machine.queries
      .readyInstances(id)!
      .map(({ host }) => host)
      .sort();
  }

  agent(id: string): ScriptedAgent {
    return this.agents.find((each) => each.id === id)!;
  }

  cutOff(agentId: string, state: "silent" | "overdue" = "silent"): void {
    const agent = this.agent(agentId);
    agent.isReachable = false;
    agent.disconnect();
    agent.closed();
    this.#silentSince.set(agentId, this.now);
    this.send([{ agentId, state, seconds: 0 }]);
  }

  reconnect(agentId: string): void {
    this.#silentSince.delete(agentId);
    this.setReachable(this.agent(agentId), true);
    this.send([{ agentId, state: "responding", seconds: 0 }]);
  }

  declareUnreachable(agentId: string): void {
    const agent = this.agent(agentId);
    this.#silentSince.delete(agentId);
    agent.isReachable = true;
    this.setReachable(agent, false);
    this.send([{ agentId, state: "removed", seconds: 0 }]);
  }

  /** Sends the list that follows a subscription. */
  sendList(state: HostReport["state"] = "silent"): void {
    this.send(
      Array.from(this.#silentSince, ([agentId, since]) => ({ agentId, state, seconds: (this.now - since) / 1_000 })),
      true,
    );
  }

  send(hosts: readonly HostReport[], isComplete: boolean = false): void {
    this.connection.inbox.push({ type: "hosts", hosts, isComplete });
    this.run(0);
  }
}

/** Checks that a caller may report as an agent. A certificate names no agent id, but the masters record each agent's principal. */
import { MesarchError } from "../../../../sdk/index.ts";

/** Resolves with undefined for an agent that registered without authentication. */
export type FindPrincipal = (agentId: string) => Promise<string | undefined>;

const MAX_AGENTS = 50_000;

export class AgentPrincipals {
  readonly #find: FindPrincipal;
  /** By agent id, oldest first. */
  readonly #confirmed = new Map<string, string>();

  constructor(find: FindPrincipal) {
    this.#find = find;
  }

  /** The masters are asked once for each agent. */
  async require(agentId: string, principal: string): Promise<void> {
    if (this.#confirmed.get(agentId) === principal) return;
    const recorded = principal === "" ? undefined : await this.#find(agentId);
    if ((recorded ?? principal) !== principal) throw new MesarchError("refused", `principal '${principal}' may not report as agent ${agentId}`);
    this.#confirmed.set(agentId, principal);
    if (this.#confirmed.size > MAX_AGENTS) this.#confirmed.delete(this.#confirmed.keys().next().value!);
  }
}

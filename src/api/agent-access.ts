/** Who may do what with an agent, for all of its doors. */
import { MesarchError } from "../base/errors.ts";
import { ENDPOINTS } from "../core/authorization/acls.ts";
import { denial, type Policy } from "../core/authorization/policy.ts";
import type { Caller } from "../model/caller.ts";
import type { AgentFacts } from "./agent-operator.ts";
import { demand, refuse } from "./permission.ts";
import { PermittedAgent } from "./permitted-agent.ts";

export interface AgentAccessOptions {
  readonly policy: Policy;
  /** Undefined while it starts. */
  readonly facts: () => AgentFacts | undefined;
  /** The run that a launch is part of. */
  readonly runOf: (launchId: string) => string;
}

export class AgentAccess {
  readonly #options: AgentAccessOptions;

  constructor(options: AgentAccessOptions) {
    this.#options = options;
  }

  /** `path`: at which they are asked for. Throws if nothing there is for this caller. */
  factsFor(caller: Caller, path = ""): AgentFacts | undefined {
    const { facts, policy } = this.#options;
    if (ENDPOINTS.includes(path)) refuse(denial(policy, caller, "viewMetrics", { named: path }));
    const found = facts();
    return found && new PermittedAgent(found, policy, caller);
  }

  /** Rejects if the caller may not read what this launch wrote, or if that is not known yet. */
  async mayReadLog(caller: Caller, launchId: string): Promise<void> {
    const { facts, policy, runOf } = this.#options;
    const found = facts();
    const about = await found?.sandboxOwnerOf(runOf(launchId));
    const denied = denial(policy, caller, "accessSandbox", about);
    if (denied !== undefined && found === undefined) throw new MesarchError("unavailable", "this agent is still looking for its tasks; try again");
    demand(policy, caller, "accessSandbox", about);
  }

  /** Throws if the caller may not end this process. */
  mayDrill(caller: Caller): void {
    refuse(denial(this.#options.policy, caller, "drill"));
  }
}

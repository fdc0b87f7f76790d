/** Authorizes calls to an agent, for both its HTTP server and its gRPC server. */
import { MesarchError } from "../../util/base/errors.ts";
import { ENDPOINTS } from "../../core/authorization/acls.ts";
import { denial, type Policy } from "../../core/authorization/policy.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { AgentFacts } from "./agent-operator.ts";
import { requirePermission, throwIfDenied } from "../permission.ts";
import { PermittedAgent } from "./permitted-agent.ts";
import { PATHS_ENDPOINT } from "../../core/model/network/cluster-network.ts";
import { LINKS_ENDPOINT } from "../../core/model/network/links.ts";

export interface AgentAccessOptions {
  readonly policy: Policy;
  /** Returns undefined while the agent is starting. */
  readonly facts: () => AgentFacts | undefined;
  /** Returns the id of the run that a launch belongs to. */
  readonly runOf: (launchId: string) => string;
}

export class AgentAccess {
  readonly #options: AgentAccessOptions;

  constructor(options: AgentAccessOptions) {
    this.#options = options;
  }

  /** Returns the agent as this caller may see it. `path` is the requested endpoint; throws if the caller may not use that endpoint. */
  factsFor(caller: Caller, path = ""): AgentFacts | undefined {
    const { facts, policy } = this.#options;
    if (ENDPOINTS.includes(path)) throwIfDenied(denial(policy, caller, "viewMetrics", { named: path }));
    const found = facts();
    return found && new PermittedAgent(found, policy, caller);
  }

  /** Rejects if the caller may not read the logs of this launch, or if the agent cannot decide that yet because it is still starting. */
  async authorizeLogRead(caller: Caller, launchId: string): Promise<void> {
    const { facts, policy, runOf } = this.#options;
    const found = facts();
    const target = await found?.sandboxOwnerOf(runOf(launchId));
    const denied = denial(policy, caller, "readLogs", target);
    if (denied !== undefined && found === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
    requirePermission(policy, caller, "readLogs", target);
  }

  /** Throws if the caller may not signal the task of this launch. An unknown launch has no owner. */
  authorizeSignal(caller: Caller, launchId: string): void {
    const { facts, policy, runOf } = this.#options;
    const found = facts();
    if (found === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
    throwIfDenied(denial(policy, caller, "signalTask", found.ownerOf(runOf(launchId))));
  }

  /** Throws if the caller may not examine the cluster network at this endpoint. */
  authorizePathTest(caller: Caller, path: string = PATHS_ENDPOINT): void {
    // The masters get the same results from the agent's reports.
    if (path === LINKS_ENDPOINT && caller.kind === "master") return;
    throwIfDenied(denial(this.#options.policy, caller, "viewMetrics", { named: path }));
  }

  /** Throws unless the caller is an agent. Without authentication, it must be allowed to read every sandbox, and so every volume in use. */
  authorizeCopies(caller: Caller): void {
    if (caller.kind === undefined) throwIfDenied(denial(this.#options.policy, caller, "accessSandbox"));
    else if (caller.kind !== "agent") throw new MesarchError("refused", "only an agent may fetch snapshots or renew a lease");
  }

  /** A framework could cause the same request to an image registry by launching a task. */
  authorizeResolve(caller: Caller): void {
    throwIfDenied(denial(this.#options.policy, caller, "resolveImage"));
  }

  /** Throws unless the caller is an agent. Without authentication, it must be allowed to read every sandbox. */
  authorizeImageRead(caller: Caller): void {
    if (caller.kind === undefined) throwIfDenied(denial(this.#options.policy, caller, "accessSandbox"));
    else if (caller.kind !== "agent") throw new MesarchError("refused", "only an agent may fetch the blobs of images");
  }

  /** Throws if the caller may not run a drill, which crashes or hangs this process. */
  authorizeDrill(caller: Caller): void {
    throwIfDenied(denial(this.#options.policy, caller, "drill"));
  }
}

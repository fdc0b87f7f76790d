/**
 * Restricts an agent to what one caller may see and use, independently of the transport. Sandboxes, containers and tasks belong to the
 * principal of their framework.
 */
import { basename } from "node:path";
import { type ActionTarget, denial, type Policy } from "../../core/authorization/policy.ts";
import type { Action } from "../../core/authorization/rules.ts";
import { withVisibleResources } from "../../core/views/visible-resources.ts";
import { labelledOwner } from "../../core/model/access/task-owner.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { LaunchedContainers } from "../../core/interfaces/launched-containers.ts";
import type { AgentFacts, ExecutorOnAgent } from "./agent-operator.ts";
import { requirePermission, redactFor } from "../permission.ts";
import { PermittedContainers } from "./permitted-containers.ts";
import { type PermissionCheck, PermittedDaemon } from "../permitted-daemon.ts";
import { rolesOfOperation } from "../../core/views/operations.ts";

export class PermittedAgent extends PermittedDaemon implements AgentFacts {
  readonly launched: LaunchedContainers | undefined;
  readonly images: AgentFacts["images"];
  readonly #facts: AgentFacts;
  readonly #authorize: PermissionCheck;
  readonly #policy: Policy;
  readonly #caller: Caller;
  readonly #may: (action: Action, target: ActionTarget) => boolean;

  constructor(facts: AgentFacts, policy: Policy, caller: Caller) {
    const authorize: PermissionCheck = (action, target) => requirePermission(policy, caller, action, target);
    super(facts, authorize, async (path) => {
      const root = facts.files.rootOf(path);
      if (root !== undefined && root === facts.logFile) authorize("viewLog");
      // A sandbox directory is named after its run.
      else authorize("accessSandbox", root === undefined ? {} : await facts.sandboxOwnerOf(basename(root)));
    });
    this.#facts = facts;
    this.#authorize = authorize;
    this.#policy = policy;
    this.#caller = caller;
    this.#may = (action, target) => denial(policy, caller, action, target) === undefined;
    const { launched, images } = facts;
    this.launched = launched && new PermittedContainers(launched, { policy, caller, ownerOf: (run) => facts.ownerOf(run) });
    this.images = images && {
      prune: (excluded) => {
        authorize("pruneImages");
        return images.prune(excluded);
      },
    };
  }

  get info(): AgentFacts["info"] {
    this.#authorize("viewCluster");
    return withVisibleResources(this.#facts.info, { isWhole: false, role: (name) => this.#may("viewRole", { roles: [name] }) });
  }

  get total(): AgentFacts["total"] {
    this.#authorize("viewCluster");
    return withVisibleResources({ total: this.#facts.total }, { isWhole: false, role: (name) => this.#may("viewRole", { roles: [name] }) }).total;
  }

  operations(): ReturnType<AgentFacts["operations"]> {
    this.#authorize("viewCluster");
    return this.#facts.operations().filter((operation) => rolesOfOperation(operation).every((role) => this.#may("viewRole", { roles: [role] })));
  }

  get capabilities(): AgentFacts["capabilities"] {
    return this.#facts.capabilities;
  }

  get startedAtMs(): number {
    return this.#facts.startedAtMs;
  }

  get pid(): string {
    return this.#facts.pid;
  }

  get masterHostname(): string | undefined {
    return this.#facts.masterHostname;
  }

  get logFile(): string | undefined {
    return this.#facts.logFile;
  }

  ownerOf(run: string): ActionTarget | undefined {
    return this.#facts.ownerOf(run);
  }

  sandboxOwnerOf(run: string): Promise<ActionTarget | undefined> {
    return this.#facts.sandboxOwnerOf(run);
  }

  executors(): ExecutorOnAgent[] {
    this.#authorize("viewCluster");
    return this.#facts.executors().flatMap((executor) => {
      const target = executorTarget(executor);
      if (!this.#may("viewFramework", target) || !this.#may("viewExecutor", target)) return [];
      const tasks = executor.tasks.filter(({ task }) => this.#may("viewTask", { ...target, user: task.user || target.user }));
      return [redactFor(this.#policy, this.#caller, tasks.length === executor.tasks.length ? executor : { ...executor, tasks })];
    });
  }

  containers(): ExecutorOnAgent[] {
    this.#authorize("viewCluster");
    return this.#facts.containers().filter((executor) => this.#may("viewContainer", executorTarget(executor)));
  }

  directoryOf(executor: ExecutorOnAgent): string {
    return this.#facts.directoryOf(executor);
  }

  usage(executors: readonly ExecutorOnAgent[]): ReturnType<AgentFacts["usage"]> {
    return this.#facts.usage(executors);
  }
}

function executorTarget({ framework, info, role, tasks }: ExecutorOnAgent): ActionTarget {
  const onBehalfOf = labelledOwner(info.labels) ?? labelledOwner(tasks[0]?.task.labels);
  return { owner: framework.principal, onBehalfOf, roles: [role], user: info.command?.user || framework.user };
}

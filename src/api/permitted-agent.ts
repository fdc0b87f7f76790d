/**
 * An agent as one caller may see and use it, whatever carries the calls: sandboxes, containers and tasks belong to the principal
 * of their framework.
 */
import { basename } from "node:path";
import { type About, denial, type Policy } from "../core/authorization/policy.ts";
import type { Action } from "../core/authorization/rules.ts";
import { withVisibleResources } from "../core/views/visible-resources.ts";
import type { Caller } from "../model/caller.ts";
import type { LaunchedContainers } from "../ports/launched-containers.ts";
import type { AgentFacts, ExecutorOnAgent } from "./agent-operator.ts";
import { demand, toldTo } from "./permission.ts";
import { PermittedContainers } from "./permitted-containers.ts";
import { type Ask, PermittedDaemon } from "./permitted-daemon.ts";

export class PermittedAgent extends PermittedDaemon implements AgentFacts {
  readonly launched: LaunchedContainers | undefined;
  readonly images: AgentFacts["images"];
  readonly #facts: AgentFacts;
  readonly #ask: Ask;
  readonly #policy: Policy;
  readonly #caller: Caller;
  readonly #may: (action: Action, about: About) => boolean;

  constructor(facts: AgentFacts, policy: Policy, caller: Caller) {
    const ask: Ask = (action, about) => demand(policy, caller, action, about);
    super(facts, ask, async (path) => {
      const root = facts.files.rootOf(path);
      if (root !== undefined && root === facts.logFile) ask("viewLog");
      // A sandbox is called like its run.
      else ask("accessSandbox", root === undefined ? {} : await facts.sandboxOwnerOf(basename(root)));
    });
    this.#facts = facts;
    this.#ask = ask;
    this.#policy = policy;
    this.#caller = caller;
    this.#may = (action, about) => denial(policy, caller, action, about) === undefined;
    const { launched, images } = facts;
    this.launched = launched && new PermittedContainers(launched, { policy, caller, ownerOf: (run) => facts.ownerOf(run) });
    this.images = images && {
      prune: (excluded) => {
        ask("pruneImages");
        return images.prune(excluded);
      },
    };
  }

  get info(): AgentFacts["info"] {
    this.#ask("viewCluster");
    return withVisibleResources(this.#facts.info, { isWhole: false, role: (name) => this.#may("viewRole", { roles: [name] }) });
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

  ownerOf(run: string): About | undefined {
    return this.#facts.ownerOf(run);
  }

  sandboxOwnerOf(run: string): Promise<About | undefined> {
    return this.#facts.sandboxOwnerOf(run);
  }

  executors(): ExecutorOnAgent[] {
    this.#ask("viewCluster");
    return this.#facts.executors().flatMap((executor) => {
      const about = aboutExecutor(executor);
      if (!this.#may("viewFramework", about) || !this.#may("viewExecutor", about)) return [];
      const tasks = executor.tasks.filter(({ task }) => this.#may("viewTask", { ...about, user: task.user || about.user }));
      return [toldTo(this.#policy, this.#caller, tasks.length === executor.tasks.length ? executor : { ...executor, tasks })];
    });
  }

  containers(): ExecutorOnAgent[] {
    this.#ask("viewCluster");
    return this.#facts.containers().filter((executor) => this.#may("viewContainer", aboutExecutor(executor)));
  }

  directoryOf(executor: ExecutorOnAgent): string {
    return this.#facts.directoryOf(executor);
  }

  usage(executors: readonly ExecutorOnAgent[]): ReturnType<AgentFacts["usage"]> {
    return this.#facts.usage(executors);
  }
}

function aboutExecutor({ framework, info, role }: ExecutorOnAgent): About {
  return { owner: framework.principal, roles: [role], user: info.command?.user || framework.user };
}

/** Decides whether a master may relay a caller's request about a task, and to which agent. Every master answers from its own tables. */
import { MesarchError } from "../../util/base/errors.ts";
import { denial, type Policy } from "../../core/authorization/policy.ts";
import type { Action } from "../../core/authorization/rules.ts";
import type { Caller, EdgeCaller } from "../../core/model/access/caller.ts";
import type { TaskDenials, TaskOperation } from "../../core/model/browser/task-relay.ts";
import type { AgentEndpoint, TaskSite } from "../../core/views/task-site.ts";
import { requirePermission } from "../permission.ts";

export type { AgentEndpoint };

const actions: Readonly<Record<TaskOperation, Action>> = {
  log: "readLogs",
  files: "accessSandbox",
  file: "accessSandbox",
  download: "accessSandbox",
  usage: "viewContainer",
  terminal: "startSession",
  resume: "startSession",
  input: "attachInput",
  close: "startSession",
};

type FindSite = (caller: Caller, launchId: string) => TaskSite | undefined;

export class TaskSites {
  readonly #policy: Policy;
  readonly #find: FindSite;

  constructor(policy: Policy, find: FindSite) {
    this.#policy = policy;
    this.#find = find;
  }

  /** The agent checks the permission too, but one without a certificate cannot learn who the caller is. */
  authorize(caller: EdgeCaller, launchId: string, operation: TaskOperation): AgentEndpoint {
    const { target, agent } = this.#siteOf(caller, launchId);
    requirePermission(this.#policy, caller, actions[operation], target);
    if (agent === undefined) throw new MesarchError("not_found", "the agent of this task has left the cluster");
    if (agent.port === 0) {
      throw new MesarchError("conflict", `agent ${agent.id} has its HTTP API disabled, which is needed to reach its tasks`, {
        remedy: "Restart the agent with --http-port.",
      });
    }
    return agent;
  }

  denials(caller: Caller, launchId: string): TaskDenials {
    const { target } = this.#siteOf(caller, launchId);
    const reason = (action: Action): string | undefined => denial(this.#policy, caller, action, target);
    return {
      logs: reason(actions.log),
      sandbox: reason(actions.files),
      usage: reason(actions.usage),
      terminal: reason(actions.terminal),
      kill: reason("killTask"),
    };
  }

  #siteOf(caller: Caller, launchId: string): TaskSite {
    requirePermission(this.#policy, caller, "viewCluster");
    const site = this.#find(caller, launchId);
    if (site === undefined) throw new MesarchError("not_found", `'${launchId}' matches no task`);
    return site;
  }
}

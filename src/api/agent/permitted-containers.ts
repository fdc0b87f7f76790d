/** Restricts an agent's containers to what one caller may use. The actions correspond to those in Mesos' ACLs. */
import { MesarchError } from "../../util/base/errors.ts";
import { type ActionTarget, denial, type Policy } from "../../core/authorization/policy.ts";
import type { Action } from "../../core/authorization/rules.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import type { TaskChannel } from "../../core/interfaces/task-channels.ts";
import { isTenantUser } from "../../core/model/access/tenant-user.ts";
import type {
  ContainerExit,
  ContainerInput,
  ContainerLaunchRequest,
  ContainerSummary,
  LaunchedContainers,
  ContainerLocation,
  TaskChannelRequest,
} from "../../core/interfaces/launched-containers.ts";
import type { RunOutput } from "../../core/interfaces/interactive-runs.ts";
import { requirePermission } from "../permission.ts";

interface CallerContext {
  readonly policy: Policy;
  readonly caller: Caller;
  /** Returns the owner and the user of a task's run. */
  readonly ownerOf: (run: string) => ActionTarget | undefined;
}

export class PermittedContainers implements LaunchedContainers {
  readonly #containers: LaunchedContainers;
  readonly #context: CallerContext;

  constructor(containers: LaunchedContainers, context: CallerContext) {
    this.#containers = containers;
    this.#context = context;
  }

  async launch(request: ContainerLaunchRequest): Promise<boolean> {
    this.#authorizeLaunch(request, "launchContainer", "launchContainerAs");
    return this.#containers.launch(this.#withShare(request));
  }

  async session(request: ContainerLaunchRequest, signal: AbortSignal): Promise<AsyncIterable<RunOutput> | undefined> {
    this.#authorizeLaunch(request, "startSession", "startSessionAs");
    return this.#containers.session(this.#withShare(request), signal);
  }

  /** A channel can do no more than a session as the task's own user, and needs the same permissions. */
  async channel(request: TaskChannelRequest, signal: AbortSignal): Promise<TaskChannel> {
    // A run that the agent has forgotten has no owner, and its former owner must not take that for a denial.
    if (this.#context.ownerOf(request.runId) === undefined) throw new MesarchError("unavailable", "the task is not running");
    const session = { name: request.runId, command: { arguments: [], uris: [] }, container: undefined, resources: [], limits: {} };
    this.#authorizeLaunch(session, "startSession", "startSessionAs");
    return this.#containers.channel({ ...request, consumer: this.#withShare(session).consumer ?? consumerOf(this.#context.caller) }, signal);
  }

  async wait(name: string, signal: AbortSignal): Promise<ContainerExit> {
    this.#authorize(name, "waitContainer", "waitStandalone");
    return this.#containers.wait(name, signal);
  }

  async kill(name: string, signal: number): Promise<boolean> {
    const { isTask } = this.#authorize(name, "killContainer", "killStandalone");
    if (isTask) this.#authorize(name, "killTask");
    return this.#containers.kill(name, signal);
  }

  async remove(name: string): Promise<void> {
    this.#authorize(name, "removeContainer", "removeStandalone");
    return this.#containers.remove(name);
  }

  async list(): Promise<ContainerSummary[]> {
    const { policy, caller } = this.#context;
    const containers = await this.#containers.list();
    return containers.filter(
      ({ name }) => denial(policy, caller, ...this.#permission(this.#containers.placeOf(name), "viewContainer", "viewStandalone")) === undefined,
    );
  }

  async input(name: string): Promise<ContainerInput> {
    this.#authorizeAttach(name, "attachInput");
    return this.#containers.input(name);
  }

  async output(name: string, signal: AbortSignal): Promise<AsyncIterable<RunOutput>> {
    this.#authorizeAttach(name, "attachOutput");
    return this.#containers.output(name, signal);
  }

  async over(name: string, signal: AbortSignal): Promise<void> {
    this.#authorize(name, "attachInput");
    return this.#containers.over(name, signal);
  }

  placeOf(name: string): ContainerLocation {
    return this.#containers.placeOf(name);
  }

  taskOf(run: string): string | undefined {
    return this.#containers.taskOf(run);
  }

  /** All frameworks and executors of one principal have one share, outside the room that is reserved for operators and admins (13.17). */
  #withShare(request: ContainerLaunchRequest): ContainerLaunchRequest {
    const { caller, ownerOf } = this.#context;
    if (caller.kind === undefined) return request;
    if (caller.kind !== "framework" && caller.kind !== "executor") return { ...request, consumer: consumerOf(caller) };
    const { task } = this.#containers.placeOf(request.name);
    const owner = caller.kind === "framework" ? caller.principal : task && (ownerOf(task)?.onBehalfOf ?? ownerOf(task)?.owner);
    return { ...request, isBoundByGrant: true, consumer: { key: owner ? `tasks of ${owner}` : consumerOf(caller).key, tier: "node" } };
  }

  /** `otherwise` is the action for a container outside any task. An unknown container is not checked: every caller gets "not found". */
  #authorize(name: string, action: Action, otherwise?: Action): ContainerLocation {
    const place = this.#containers.placeOf(name);
    if (place.isKnown) requirePermission(this.#context.policy, this.#context.caller, ...this.#permission(place, action, otherwise));
    return place;
  }

  #permission({ task }: ContainerLocation, action: Action, otherwise = action, user?: string): [Action, ActionTarget] {
    return task === undefined ? [otherwise, { user }] : [action, this.#targetOf(task)];
  }

  /** An executor owns everything inside its own container. */
  #targetOf(task: string): ActionTarget {
    const { caller, ownerOf } = this.#context;
    const target = ownerOf(task) ?? {};
    return caller.kind === "executor" ? { ...target, owner: task } : target;
  }

  /** A caller that may launch a container in a task may run it as the task's user. Any other user must be listed for that caller. */
  #authorizeLaunch({ name, command }: ContainerLaunchRequest, action: Action, as: Action): void {
    const { policy, caller } = this.#context;
    const place = this.#containers.placeOf(name);
    requirePermission(policy, caller, ...this.#permission(place, action, "launchStandalone", command.user));
    if (place.task === undefined) return;
    // An ACL may apply to any user, so it is checked even if the command names none.
    if (this.#hasAcls) requirePermission(policy, caller, as, { user: command.user || undefined });
    else this.#authorizeUser(place.task, as, command.user || place.user);
  }

  /** A nested container may run as a different user than its task. Attaching to it then needs the permission for that user. */
  #authorizeAttach(name: string, action: Action): void {
    const { task, user } = this.#authorize(name, action);
    if (task !== undefined && !this.#hasAcls) this.#authorizeUser(task, "startSessionAs", user);
  }

  /** ACLs do not apply to executors. */
  get #hasAcls(): boolean {
    const { policy, caller } = this.#context;
    return policy.acls !== undefined && caller.kind !== "executor";
  }

  #authorizeUser(task: string, as: Action, user: string | undefined): void {
    const { policy, caller } = this.#context;
    const taskUser = this.#targetOf(task).user;
    if (user === undefined || user === taskUser) return;
    // A tenant's user shows that the masters run with --separate-users, so the caller must not get the default users here either.
    const users = isTenantUser(taskUser ?? "") ? (caller.users ?? []).filter((each) => each !== "nobody") : caller.users;
    requirePermission(policy, { ...caller, users }, as, { user });
  }
}

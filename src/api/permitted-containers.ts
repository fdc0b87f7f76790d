/** Containers of an agent as one caller may use them, by the names that Mesos' ACLs have for that. */
import { type About, denial, type Policy } from "../core/authorization/policy.ts";
import type { Action } from "../core/authorization/rules.ts";
import type { Caller } from "../model/caller.ts";
import { consumerOf } from "../model/consumer.ts";
import type { ContainerEnd, ContainerInput, ContainerOrder, ContainerSeen, LaunchedContainers, Place } from "../ports/launched-containers.ts";
import type { RunOutput } from "../ports/open-runs.ts";
import { demand } from "./permission.ts";

interface Asker {
  readonly policy: Policy;
  readonly caller: Caller;
  /** To whom the run of a task belongs, and as whom it runs. */
  readonly ownerOf: (run: string) => About | undefined;
}

export class PermittedContainers implements LaunchedContainers {
  readonly #containers: LaunchedContainers;
  readonly #asker: Asker;

  constructor(containers: LaunchedContainers, asker: Asker) {
    this.#containers = containers;
    this.#asker = asker;
  }

  async launch(order: ContainerOrder): Promise<boolean> {
    this.#askToLaunch(order, "launchContainer", "launchContainerAs");
    return this.#containers.launch(this.#bound(order));
  }

  async session(order: ContainerOrder, signal: AbortSignal): Promise<AsyncIterable<RunOutput> | undefined> {
    this.#askToLaunch(order, "startSession", "startSessionAs");
    return this.#containers.session(this.#bound(order), signal);
  }

  async wait(name: string, signal: AbortSignal): Promise<ContainerEnd> {
    this.#ask(name, "waitContainer", "waitStandalone");
    return this.#containers.wait(name, signal);
  }

  async kill(name: string, signal: number): Promise<boolean> {
    const { isTask } = this.#ask(name, "killContainer", "killStandalone");
    if (isTask) this.#ask(name, "killTask");
    return this.#containers.kill(name, signal);
  }

  async remove(name: string): Promise<void> {
    this.#ask(name, "removeContainer", "removeStandalone");
    return this.#containers.remove(name);
  }

  async list(): Promise<ContainerSeen[]> {
    const { policy, caller } = this.#asker;
    const seen = await this.#containers.list();
    return seen.filter(
      ({ name }) => denial(policy, caller, ...this.#permission(this.#containers.placeOf(name), "viewContainer", "viewStandalone")) === undefined,
    );
  }

  async input(name: string): Promise<ContainerInput> {
    this.#askToJoin(name, "attachInput");
    return this.#containers.input(name);
  }

  async output(name: string, signal: AbortSignal): Promise<AsyncIterable<RunOutput>> {
    this.#askToJoin(name, "attachOutput");
    return this.#containers.output(name, signal);
  }

  async over(name: string, signal: AbortSignal): Promise<void> {
    this.#ask(name, "attachInput");
    return this.#containers.over(name, signal);
  }

  placeOf(name: string): Place {
    return this.#containers.placeOf(name);
  }

  taskOf(run: string): string | undefined {
    return this.#containers.taskOf(run);
  }

  /** All frameworks and executors of one principal have one share, outside the room that is reserved for operators and admins (13.17). */
  #bound(order: ContainerOrder): ContainerOrder {
    const { caller, ownerOf } = this.#asker;
    if (caller.kind === undefined) return order;
    if (caller.kind !== "framework" && caller.kind !== "executor") return { ...order, consumer: consumerOf(caller) };
    const { task } = this.#containers.placeOf(order.name);
    const owner = caller.kind === "framework" ? caller.principal : task && ownerOf(task)?.owner;
    return { ...order, isBoundByGrant: true, consumer: { key: owner ? `tasks of ${owner}` : consumerOf(caller).key, tier: "node" } };
  }

  /** `otherwise`: what it is called where the container belongs to no task. One that nobody knows is not found by whoever asks. */
  #ask(name: string, action: Action, otherwise?: Action): Place {
    const place = this.#containers.placeOf(name);
    if (place.isKnown) demand(this.#asker.policy, this.#asker.caller, ...this.#permission(place, action, otherwise));
    return place;
  }

  #permission({ task }: Place, action: Action, otherwise = action, user?: string): [Action, About] {
    return task === undefined ? [otherwise, { user }] : [action, this.#about(task)];
  }

  /** To an executor belongs what lies in its container. */
  #about(task: string): About {
    const { caller, ownerOf } = this.#asker;
    const about = ownerOf(task) ?? {};
    return caller.kind === "executor" ? { ...about, owner: task } : about;
  }

  /** Whoever may launch something in a task may do so as the task's user; as another one only if that is listed. */
  #askToLaunch({ name, command }: ContainerOrder, action: Action, as: Action): void {
    const { policy, caller } = this.#asker;
    const place = this.#containers.placeOf(name);
    demand(policy, caller, ...this.#permission(place, action, "launchStandalone", command.user));
    if (place.task === undefined) return;
    // An ACL may be about all users, those included that are not named.
    if (this.#hasAcls) demand(policy, caller, as, { user: command.user || undefined });
    else this.#askAs(place.task, as, command.user || place.user);
  }

  /** What lies in a task may run as another user than the task itself. */
  #askToJoin(name: string, action: Action): void {
    const { task, user } = this.#ask(name, action);
    if (task !== undefined && !this.#hasAcls) this.#askAs(task, "startSessionAs", user);
  }

  /** On executors they do not decide. */
  get #hasAcls(): boolean {
    const { policy, caller } = this.#asker;
    return policy.acls !== undefined && caller.kind !== "executor";
  }

  #askAs(task: string, as: Action, user: string | undefined): void {
    const { policy, caller } = this.#asker;
    if (user !== undefined && user !== this.#about(task).user) demand(policy, caller, as, { user });
  }
}

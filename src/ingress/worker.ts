/** The current HAProxy worker, which is changed without a reload. */
import { commandsBetween, serversOnlyIn } from "./haproxy/commands.ts";
import type { Control } from "./haproxy/control.ts";
import type { Plan } from "./plan.ts";

/** A request that waits between two connection attempts still refers to its server, although HAProxy does not count it. */
export const DELETE_AFTER_MS = 30_000;

export class Worker {
  readonly pid: number;
  plan: Plan;
  readonly #control: Control;
  /** By `backend/server`: when a removed server was first seen without connections. */
  readonly #disabled = new Map<string, number | undefined>();

  constructor(control: Control, pid: number, plan: Plan) {
    this.#control = control;
    this.pid = pid;
    this.plan = plan;
  }

  /** After a rejection, the worker's state is unknown, and it must be replaced. */
  async update(plan: Plan): Promise<void> {
    for (const command of commandsBetween(this.plan, plan, this.#disabled)) await this.#control.run(command);
    for (const [server] of serversOnlyIn(plan, this.plan)) this.#disabled.delete(server);
    for (const [server] of serversOnlyIn(this.plan, plan)) this.#disabled.set(server, undefined);
    this.plan = plan;
  }

  /** Returns the names of the removed servers that still have connections, and deletes those that have been idle for a while. */
  async drain(now: number): Promise<string[]> {
    const pending = new Set(this.#disabled.keys().filter((path) => this.#disabled.get(path) === undefined));
    const busy: string[] = [];
    for (const backend of new Set(pending.values().map((path) => path.split("/", 1)[0]))) {
      for (const { server, scur } of await this.#control.stats({ of: "servers", backend, columns: ["scur"] })) {
        if (!pending.has(`${backend}/${server}`)) continue;
        if (scur > 0 && this.plan.primaries.has(backend!)) await this.#control.closeConnections(backend!, server);
        if (scur > 0) busy.push(server);
        else this.#disabled.set(`${backend}/${server}`, now);
      }
    }
    for (const [path, idleSince = now] of this.#disabled) {
      if (now - idleSince < DELETE_AFTER_MS) continue;
      await this.#control.run({ line: `del server ${path}`, success: /Server deleted|No such server/ }).then(
        () => this.#disabled.delete(path),
        () => this.#disabled.set(path, undefined),
      );
    }
    return busy;
  }
}

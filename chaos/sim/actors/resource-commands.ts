/**
 * The operator's commands for reservations, quota, maintenance and drains. After healing it undoes those that withhold resources.
 *
 * The operator reserves resources, and sets a quota limit on the parent of the frameworks' roles (I42; headroom is not checked). The
 * operator also drains agents (with a deadline, without one, or safely), cancels drains, and takes machines down and up (I46).
 */
import { reserved, reserveOperation } from "../../../src/sdk/index.ts";
import { drainRequest } from "../../../src/sdk/operator/maintenance.ts";
import type { OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { AgentRecord, MetaRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Value_Type } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { CallName, CallValue } from "../../history/event.ts";
import { RESERVATION_LABEL } from "../../history/reservations.ts";
import type { Order, ResourceOrderName } from "../orders.ts";
import type { SimStoreServer } from "../world/store.ts";
import type { SimProcess } from "../world/virtual-time.ts";
import { PARENT_ROLE } from "./volume-workload.ts";

/** Repeats the command until it gets a response, and records each attempt. */
export type SendCommand = <K extends CallName>(op: K, value: CallValue<K>, call: NonNullable<OperatorRequest["call"]>) => Promise<void>;

const DEADLINES_MS = [0, 3_000, 20_000] as const;
const CPU_LIMITS = [0.6, 1.1, 2.1] as const;
const DISK_LIMIT_MB = 100;
/** A drain that has not finished this long after healing is cancelled: its agent may stay broken. */
const DRAIN_TIMEOUT_MS = 70_000;
const POLL_MS = 1_000;

export class ResourceCommands {
  readonly #send: SendCommand;
  readonly #process: SimProcess;
  /** The agents whose drain was to mark them gone. */
  readonly #finalDrains = new Set<string>();
  readonly #server: SimStoreServer;
  readonly #running: Promise<void>[] = [];
  /** The commands that undo what was done, by subject. They are sent again after healing, since a restore may have brought it back. */
  readonly #undo = new Map<string, () => Promise<void>>();
  #healedAt = Infinity;
  #serial = 0;

  constructor(send: SendCommand, process: SimProcess, server: SimStoreServer) {
    this.#send = send;
    this.#process = process;
    this.#server = server;
  }

  give(name: ResourceOrderName, order: Order, agent: { readonly id: string; readonly name: string }): void {
    if (name === "setQuota") this.#running.push(this.#setQuota(order));
    else if (name === "maintain") this.#running.push(this.#maintain(agent.name, order));
    else if (agent.id !== "") void (name === "drain" ? this.#drain(agent.id, order) : this.#reserve(agent.id));
  }

  async healed(): Promise<void> {
    this.#healedAt = this.#process.clock.now();
    await Promise.all(this.#running);
    await Promise.all([...this.#undo.values()].map((undo) => undo()));
  }

  #reserve(agent: string): Promise<void> {
    const id = `admin.o${(this.#serial += 1)}`;
    const resources = reserved([{ name: "mem", type: Value_Type.SCALAR, scalar: { value: 1 } }], {
      role: PARENT_ROLE,
      labels: { [RESERVATION_LABEL]: id },
    });
    const value = { agentId: agent, operation: reserveOperation(resources, { id }) };
    return this.#send("operate", { framework: "", agent, offers: [], operations: [id] }, { $case: "applyOperation", value });
  }

  #setQuota({ target }: Order): Promise<void> {
    const update = (limits: Record<string, number>, guarantees: Record<string, number>): Promise<void> => {
      const value = { quotas: [{ role: PARENT_ROLE, limits, guarantees }], force: true, keepGuarantees: false, keepLimits: false };
      return this.#send("setQuota", { role: PARENT_ROLE, cpus: limits["cpus"] ?? 0 }, { $case: "updateQuota", value });
    };
    this.#undo.set("quota", () => update({}, {}));
    return update({ cpus: CPU_LIMITS[target % CPU_LIMITS.length]!, disk: DISK_LIMIT_MB }, target % 2 === 0 ? { cpus: 0.5 } : {});
  }

  /** A third of the drains are cancelled, whether or not they have finished. A safe one may wait forever, so it is cancelled at healing. */
  async #drain(agent: string, { target, forMs, safe }: Order): Promise<void> {
    const deadlineMs = DEADLINES_MS[target % DEADLINES_MS.length]!;
    const markGone = target % 10 === 9;
    if (markGone) this.#finalDrains.add(agent);
    this.#undo.set(`drain/${agent}`, () => this.#reactivate(agent, safe === true));
    const request = drainRequest(agent, { deadlineMs, markGone, safe });
    const sent = this.#send("drain", { agent, deadlineMs, markGone, ...(safe && { safe }) }, request);
    this.#running.push(sent);
    await sent;
    await this.#wait(forMs, agent);
    await this.#reactivate(agent, target % 10 < 3);
  }

  async #reactivate(agent: string, cancels: boolean): Promise<void> {
    const mayWait = (): boolean => !cancels && this.#process.clock.now() < this.#healedAt + DRAIN_TIMEOUT_MS;
    while (mayWait() && this.#isDraining(agent)) await this.#sleep(POLL_MS, agent);
    if (this.#isDraining(agent)) await this.#send("cancelDrain", { agent }, { $case: "cancelDrain", value: { agentId: agent } });
    await this.#send("setActive", { agent, active: true }, { $case: "setAgentActive", value: { agentId: agent, active: true } });
  }

  goneByDrain(): string[] {
    return [...this.#finalDrains].filter((agent) => this.#recordOf(agent)?.standing?.$case === "goneAt");
  }

  #recordOf(agent: string): AgentRecord | undefined {
    const row = this.#server.get(`a/${agent}`);
    return row && AgentRecord.decode(row.value);
  }

  #isDraining(agent: string): boolean {
    const record = this.#recordOf(agent);
    return record?.drain?.drained === false && record.standing?.$case !== "goneAt";
  }

  /** Half of the windows take their machine down. */
  async #maintain(host: string, { target, forMs }: Order): Promise<void> {
    const machines = [{ hostname: host }];
    const setDown = (down: boolean): Promise<void> => this.#send("setDown", { host, down }, { $case: "setMachinesDown", value: { machines, down } });
    const windows = [{ machineIds: machines, unavailability: { start: { nanoseconds: 1n } } }];
    this.#undo.set(`machine/${host}`, async () => {
      await setDown(false);
      // That is refused for a machine that is not down, for example after a restore, and its window has no end.
      await this.#send(
        "schedule",
        { host },
        { $case: "updateMaintenanceSchedule", value: { schedule: { windows: [] }, merge: true, remove: machines } },
      );
    });
    await this.#send("schedule", { host }, { $case: "updateMaintenanceSchedule", value: { schedule: { windows }, merge: true, remove: [] } });
    await this.#wait(POLL_MS);
    if (target < 50) await setDown(true);
    await this.#wait(forMs);
    await setDown(false);
  }

  /** Ends early at healing. */
  async #wait(ms: number, draining?: string): Promise<void> {
    for (let left = ms; left > 0 && this.#healedAt === Infinity; left -= POLL_MS) await this.#sleep(Math.min(left, POLL_MS), draining);
  }

  /** An operator who is waiting for a drain continues it after a restore (17.10). */
  #sleep(ms: number, draining?: string): Promise<void> {
    const drain = draining === undefined ? undefined : this.#recordOf(draining)?.drain;
    const meta = drain && MetaRecord.decode(this.#server.get("meta")!.value);
    if (meta?.holdsMaintenance === true && drain?.generation !== meta.generation)
      return this.#send("acceptMaintenance", {}, { $case: "acceptMaintenance", value: {} }).then(() => this.#sleep(ms));
    return new Promise((resolve) => this.#process.clock.after(ms, resolve));
  }
}

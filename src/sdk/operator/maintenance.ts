/** The maintenance schedule and the progress of drains, as `OperatorClient.maintenance`. */
import { fromMilliseconds, millisecondsOf } from "../../core/model/duration.ts";
import { isIp } from "../../core/model/network/host-port.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type {
  AgentMaintenance,
  AgentMaintenancePage,
  ListAgentMaintenance,
  MaintenanceRecord,
  ScheduledMachine,
} from "../../wire/gen/mesarch/v1/maintenance.ts";
import type { OperatorRequest } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Window } from "../../wire/gen/mesos/v1/maintenance/maintenance.ts";
import type { MachineID, Unavailability } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, invalidArgument, listOf, numberOf, objectOf } from "../arguments.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

/** A host name, an IP address, or both. */
export type Machine = string | { readonly hostname?: string | undefined; readonly ip?: string | undefined };

export interface TimeWindow {
  readonly start: Date;
  /** If it is undefined, the window has no end. */
  readonly durationMs?: number | undefined;
}

export interface MaintenanceWindow<M extends Machine = Machine> extends TimeWindow {
  readonly machines: readonly M[];
}

export interface DrainOptions extends CallOptions {
  /** Frameworks get inverse offers, and have this long to move their tasks. With 0, or with `safe: false` alone, they are killed immediately. */
  readonly deadlineMs?: number | undefined;
  /** Caps the grace period of the tasks that are killed. */
  readonly maxGraceMs?: number | undefined;
  /** Marks the agent as gone once it is drained, which is permanent. */
  readonly markGone?: boolean | undefined;
  /**
   * Waits without a limit for services, and for other frameworks that decline the inverse offer or have the label `mesarch.moves_tasks`.
   * `deadlineMs` applies to the rest, and defaults to two minutes.
   * Default: true, unless `deadlineMs` is given.
   */
  readonly safe?: boolean | undefined;
  /** With `safe`: stops the services that cannot run on another agent, instead of waiting for them. */
  readonly stopImmovable?: boolean | undefined;
}

type Request = NonNullable<OperatorRequest["call"]>;

/** @internal */
export interface OperatorCalls {
  schedule(options: CallOptions): Promise<MaintenanceRecord>;
  agents(request: ListAgentMaintenance, options: CallOptions): Promise<AgentMaintenancePage>;
  command(request: Request, options: CallOptions): Promise<string>;
}

/** Mesos counts nanoseconds in 64 bits. */
const MAX_MS = 9.2e12;
/** Frameworks need time to decline. */
const SAFE_DEADLINE_MS = 120_000;

/** Commands resolve with the master's message when they are durable. All of them can be repeated safely. */
export class Maintenance {
  readonly #calls: OperatorCalls;

  /** @internal */
  constructor(calls: OperatorCalls) {
    this.#calls = calls;
  }

  async schedule(options: CallOptions = {}): Promise<MaintenanceWindow<ScheduledMachine>[]> {
    checkOptions("Maintenance.schedule", options, keys.CALL);
    const { windows } = await this.#calls.schedule(options);
    return windows.map(({ machines, unavailability = {} }) => ({ machines, ...timeWindowOf(unavailability) }));
  }

  /** Replaces the whole schedule. It must still contain every machine that is down. */
  async replace(windows: readonly MaintenanceWindow[], options: CallOptions = {}): Promise<string> {
    checkOptions("Maintenance.replace", windows, keys.WINDOW);
    checkOptions("Maintenance.replace", options, keys.CALL);
    return this.#update(listOf("windows", windows).map(windowMessage), false, [], options);
  }

  /** Adds a window. Machines that are in another window move to this one. */
  async add(window: MaintenanceWindow, options: CallOptions = {}): Promise<string> {
    checkOptions("Maintenance.add", window, keys.WINDOW);
    checkOptions("Maintenance.add", options, keys.CALL);
    return this.#update([windowMessage(window)], true, [], options);
  }

  /** Removes machines that are not down from the schedule. */
  async remove(machines: readonly Machine[], options: CallOptions = {}): Promise<string> {
    checkOptions("Maintenance.remove", options, keys.CALL);
    return this.#update([], true, machineIds(machines), options);
  }

  /** Takes scheduled machines down: their tasks are killed, and their agents leave the cluster until `up`. */
  async down(machines: readonly Machine[], options: CallOptions = {}): Promise<string> {
    checkOptions("Maintenance.down", options, keys.CALL);
    return this.#calls.command({ $case: "setMachinesDown", value: { machines: machineIds(machines), down: true } }, options);
  }

  /** Admits the agents of these machines again, and removes the machines from the schedule. */
  async up(machines: readonly Machine[], options: CallOptions = {}): Promise<string> {
    checkOptions("Maintenance.up", options, keys.CALL);
    return this.#calls.command({ $case: "setMachinesDown", value: { machines: machineIds(machines), down: false } }, options);
  }

  /** Puts the drains and the maintenance that a restore of etcd has brought back into effect. Their agents' tasks may then be killed. */
  async accept(options: CallOptions = {}): Promise<string> {
    checkOptions("Maintenance.accept", options, keys.CALL);
    return this.#calls.command({ $case: "acceptMaintenance", value: {} }, options);
  }

  /** Lists the agents that are scheduled for maintenance, draining or drained, with what still runs on them. */
  async agents(options: CallOptions = {}): Promise<AgentMaintenance[]> {
    checkOptions("Maintenance.agents", options, keys.CALL);
    const all: AgentMaintenance[] = [];
    let after: string | undefined;
    do {
      const page = await this.#calls.agents({ agentId: "", after }, options);
      all.push(...page.agents);
      after = page.next;
    } while (after !== undefined);
    return all;
  }

  /** Returns the same for one agent, by its whole id and whatever its state. Rejects with "not_found". */
  async agent(agentId: string, options: CallOptions = {}): Promise<AgentMaintenance> {
    checkOptions("Maintenance.agent", options, keys.CALL);
    const [agent] = (await this.#calls.agents({ agentId: idOf("agent", agentId) }, options)).agents;
    if (agent === undefined) throw new MesarchError("not_found", `there is no agent "${agentId}"`);
    return agent;
  }

  #update(windows: Window[], merge: boolean, remove: MachineID[], options: CallOptions): Promise<string> {
    return this.#calls.command({ $case: "updateMaintenanceSchedule", value: { schedule: { windows }, merge, remove } }, options);
  }
}

/** Converts the `unavailability` of an offer or an inverse offer. */
export function timeWindowOf({ start, duration }: Unavailability): TimeWindow {
  return { start: new Date(Number((start?.nanoseconds ?? 0n) / 1_000_000n)), durationMs: millisecondsOf(duration) };
}

/** @internal */
export function drainRequest(agentId: string, options: DrainOptions): Request {
  const {
    safe = options.deadlineMs === undefined,
    stopImmovable = false,
    deadlineMs = safe ? SAFE_DEADLINE_MS : 0,
    maxGraceMs,
    markGone = false,
  } = objectOf("options", options);
  const value = {
    agentId: idOf("agent", agentId),
    deadlineMs: wholeMs("deadlineMs", deadlineMs),
    maxGraceMs: maxGraceMs === undefined ? undefined : wholeMs("maxGraceMs", maxGraceMs),
    markGone,
  };
  for (const [name, flag] of Object.entries({ markGone, safe, stopImmovable })) {
    if (typeof flag !== "boolean") throw invalidArgument(name, "a boolean", flag);
  }
  if (stopImmovable && !safe) throw invalidArgument("safe", "true if stopImmovable is set", safe);
  return safe ? { $case: "drainAgentSafely", value: { ...value, stopImmovable } } : { $case: "drainAgent", value };
}

function windowMessage(window: MaintenanceWindow): Window {
  const { machines, start, durationMs } = objectOf("window", window);
  if (!(start instanceof Date) || !(Math.abs(start.getTime()) < MAX_MS)) throw invalidArgument("window.start", "a Date before the year 2261", start);
  const duration = durationMs === undefined ? undefined : fromMilliseconds(wholeMs("window.durationMs", durationMs));
  return { machineIds: machineIds(machines), unavailability: { start: fromMilliseconds(start.getTime()), duration } };
}

function machineIds(machines: readonly Machine[]): MachineID[] {
  return listOf("machines", machines).map((machine, index) => {
    if (typeof machine === "string") return isIp(machine) ? { ip: machine } : { hostname: machine };
    const { hostname, ip } = objectOf(`machines[${index}]`, machine);
    return { hostname, ip };
  });
}

function wholeMs(name: string, ms: number): number {
  return Math.min(Math.ceil(numberOf(name, ms)), MAX_MS);
}

import type { MaintenanceRecord, ScheduledMachine } from "../../../wire/gen/mesarch/v1/maintenance.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { MachineID, Unavailability } from "../../../wire/gen/mesos/v1/mesos.ts";
import { hostOf, isIp } from "../../model/network/host-port.ts";
import { machineKey } from "../../model/machines.ts";
import { Rows } from "./rows.ts";

/** The id of the table's only row. */
export const SCHEDULE_ROW = "schedule";

export interface MachineWindow {
  readonly machine: ScheduledMachine;
  readonly unavailability: Unavailability;
}

/** An immutable index over one version of the schedule. */
export class ScheduleIndex {
  readonly record: MaintenanceRecord;
  readonly downCount: number = 0;
  readonly #byKey = new Map<string, MachineWindow>();
  readonly #byHostname = new Map<string, MachineWindow>();

  constructor(record: MaintenanceRecord = { windows: [], updatedMs: 0 }) {
    this.record = record;
    for (const { machines, unavailability = {} } of record.windows) {
      for (const machine of machines) {
        const entry = { machine, unavailability };
        const hostname = machine.hostname.toLowerCase();
        this.#byKey.set(machineKey(machine), entry);
        if (hostname !== "" && (machine.down || !this.#byHostname.has(hostname))) this.#byHostname.set(hostname, entry);
        if (machine.down) this.downCount += 1;
      }
    }
  }

  get size(): number {
    return this.#byKey.size;
  }

  get entries(): Iterable<MachineWindow> {
    return this.#byKey.values();
  }

  get(id: MachineID): MachineWindow | undefined {
    return this.#byKey.get(machineKey(id));
  }

  /**
   * A machine matches an agent if all the fields that it specifies do. The IP is ignored for an agent that advertises a name instead.
   * Of several matches, one that is down takes precedence, and then the most specific one (17.1).
   */
  ofAgent({ info, address }: Pick<AgentRecord, "info" | "address">): MachineWindow | undefined {
    if (this.size === 0) return undefined;
    const [hostname, ip] = [info?.hostname ?? "", hostOf(address)];
    const matches = isIp(ip)
      ? [this.get({ hostname, ip }), this.get({ hostname }), this.get({ ip })]
      : [this.#byHostname.get(hostname.toLowerCase())];
    return matches.find((match) => match?.machine.down) ?? matches.find((match) => match !== undefined);
  }

  isDown(agent: Pick<AgentRecord, "info" | "address">): boolean {
    return this.downCount > 0 && this.ofAgent(agent)?.machine.down === true;
  }
}

export class MaintenanceTable extends Rows<MaintenanceRecord> {
  schedule = new ScheduleIndex();

  override apply(id: string, record: MaintenanceRecord | undefined): MaintenanceRecord | undefined {
    this.schedule = new ScheduleIndex(record);
    return super.apply(id, record);
  }
}

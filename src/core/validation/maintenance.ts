/** Validates maintenance schedules and lists of machines. Each message is that of Mesos, followed by the field (17.1). */
import { printable } from "../../util/base/printable.ts";
import type { Window } from "../../wire/gen/mesos/v1/maintenance/maintenance.ts";
import type { MachineID } from "../../wire/gen/mesos/v1/mesos.ts";
import { isNegative } from "../model/duration.ts";
import { ipVersion } from "../model/network/ip-address.ts";
import { utf8Length } from "../model/ids.ts";
import { machineId, machineKey, maintenanceLimits } from "../model/machines.ts";

const MAX_IP_LENGTH = 45;

export function scheduleError(windows: readonly Window[]): string | undefined {
  const tooMany = machineCountError(
    windows.reduce((sum, { machineIds }) => sum + machineIds.length, 0),
    "schedule.windows",
  );
  if (tooMany !== undefined) return tooMany;
  const seen = new Set<string>();
  for (const [index, { machineIds, unavailability }] of windows.entries()) {
    const field = `schedule.windows[${index}]`;
    if (machineIds.length === 0) return `List of machines in the maintenance window is empty (${field}.machine_ids)`;
    if (unavailability?.start?.nanoseconds === undefined) return `Unavailability 'start' is missing (${field}.unavailability.start)`;
    if (isNegative(unavailability.duration)) return `Unavailability 'duration' is negative (${field}.unavailability.duration)`;
    const error = listError(machineIds, `${field}.machine_ids`, seen);
    if (error !== undefined) return error;
  }
  return undefined;
}

export function machinesError(machines: readonly MachineID[], field: string): string | undefined {
  if (machines.length === 0) return `List of machines is empty (${field})`;
  return machineCountError(machines.length, field) ?? listError(machines, field, new Set());
}

export function machineCountError(count: number, field: string): string | undefined {
  return count > maintenanceLimits.machines ? `There are ${count} machines; at most ${maintenanceLimits.machines} are allowed (${field})` : undefined;
}

/** Names a valid machine as the messages of Mesos do. */
export function machineText(machine: MachineID): string {
  return `Machine '${JSON.stringify(machineId(machine))}'`;
}

function listError(machines: readonly MachineID[], field: string, seen: Set<string>): string | undefined {
  for (const [index, machine] of machines.entries()) {
    const error = machineError(machine);
    if (error !== undefined) return `${error} (${field}[${index}])`;
    const key = machineKey(machine);
    if (seen.has(key)) return `${machineText(machine)} appears more than once in the schedule (${field}[${index}])`;
    seen.add(key);
  }
  return undefined;
}

function machineError({ hostname = "", ip = "" }: MachineID): string | undefined {
  const { hostnameBytes } = maintenanceLimits;
  if (hostname === "" && ip === "") return "Both 'hostname' and 'ip' for a machine are empty";
  if (hostname.length > hostnameBytes || utf8Length(hostname) > hostnameBytes) return `'hostname' is longer than ${hostnameBytes} bytes`;
  if (printable(hostname) !== hostname) return "'hostname' contains control characters";
  return ip === "" || ipVersion(ip) !== undefined ? undefined : `Failed to parse IP '${printable(ip.slice(0, MAX_IP_LENGTH))}' in 'ip'`;
}

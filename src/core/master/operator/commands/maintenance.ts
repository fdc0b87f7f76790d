/** Commands that change the maintenance schedule, and take its machines down and up (17.1, 17.2). */
import type { MaintenanceWindow, ScheduledMachine, SetMachinesDown, UpdateMaintenanceSchedule } from "../../../../wire/gen/mesarch/v1/maintenance.ts";
import { Call_Type as CallType } from "../../../../wire/gen/mesos/v1/master/master.ts";
import type { Unavailability } from "../../../../wire/gen/mesos/v1/mesos.ts";
import { machineKey } from "../../../model/machines.ts";
import { stampOf } from "../../../registry/held-maintenance.ts";
import { machineCountError, machinesError, machineText, scheduleError } from "../../../validation/maintenance.ts";
import { begin } from "../../maintenance/review.ts";
import { storeSchedule } from "../../maintenance/schedule.ts";
import { inSteps, ITEMS_AT_ONCE } from "../../state/in-steps.ts";
import type { MasterState } from "../../state/state.ts";
import type { Tx } from "../../step/tx.ts";
import { type CommandEntry, done, type Outcome, refuse } from "../command.ts";

export const updateMaintenanceSchedule: CommandEntry<"updateMaintenanceSchedule"> = {
  fromGrpc: (request) => request,
  fromMesos: { [CallType.UPDATE_MAINTENANCE_SCHEDULE]: (call) => ({ schedule: call.updateMaintenanceSchedule?.schedule, merge: false, remove: [] }) },
  permissions: () => [["updateMaintenance"]],
  run(state, tx, request) {
    const invalid =
      scheduleError(request.schedule?.windows ?? []) ?? (request.remove.length > 0 ? machinesError(request.remove, "remove") : undefined);
    if (invalid !== undefined) return refuse("invalid", invalid);
    // Validating the largest schedule takes half a step's time, so storing it gets a step of its own (13.8).
    inSteps(state, tx, [undefined], () => {}, ITEMS_AT_ONCE);
    return (last) => (state.readOnly === "" ? update(state, last, request) : refuse("unavailable", state.readOnly));
  },
};

function update(state: MasterState, tx: Tx, { schedule, merge, remove }: UpdateMaintenanceSchedule): Outcome {
  const current = state.tables.maintenance.schedule;
  const given = schedule?.windows ?? [];
  const named = new Set([...given.flatMap(({ machineIds }) => machineIds), ...remove].map(machineKey));
  const windows = [
    ...(merge ? mapMachines(current.record.windows, (machine) => (named.has(machineKey(machine)) ? [] : [machine])) : []),
    ...given.map(({ machineIds, unavailability }) => ({
      machines: machineIds.map(({ hostname = "", ip = "" }) => {
        const stored = current.get({ hostname, ip })?.machine;
        // A new window does not confirm that a machine from a backup is down.
        return stored?.down === true ? { ...stored, hostname, ip } : { hostname, ip, down: false, ...stampOf(state.tables) };
      }),
      unavailability: withKnownFields(unavailability!),
    })),
  ];
  const kept = new Set(windows.flatMap(({ machines }) => machines.map(machineKey)));
  const tooMany = machineCountError(kept.size, "schedule.windows");
  if (tooMany !== undefined) return refuse("invalid", tooMany);
  for (const { machine } of current.entries) {
    if (!machine.down || kept.has(machineKey(machine))) continue;
    return refuse("invalid", `${machineText(machine)} is deactivated and cannot be removed from the schedule (schedule.windows): bring it up`);
  }
  storeSchedule(state, tx, windows);
  return done(`the maintenance schedule has ${machineCount(kept.size)}`);
}

/** Mesos rejects a machine that is already in the requested mode. gRPC accepts it, because clients repeat a command whose reply was lost. */
export const setMachinesDown: CommandEntry<"setMachinesDown", { readonly request: SetMachinesDown; readonly isRepeatable: boolean }> = {
  fromGrpc: (request) => ({ request, isRepeatable: true }),
  fromMesos: {
    [CallType.START_MAINTENANCE]: (call) => ({ request: { machines: call.startMaintenance?.machines ?? [], down: true }, isRepeatable: false }),
    [CallType.STOP_MAINTENANCE]: (call) => ({ request: { machines: call.stopMaintenance?.machines ?? [], down: false }, isRepeatable: false }),
  },
  permissions: ({ request }) => [[request.down ? "startMaintenance" : "stopMaintenance"]],
  run(state, tx, { request: { machines, down }, isRepeatable }) {
    const current = state.tables.maintenance.schedule;
    const invalid = machinesError(machines, "machines");
    if (invalid !== undefined) return refuse("invalid", invalid);
    for (const [index, id] of machines.entries()) {
      const error = modeError(current.get(id)?.machine, down, isRepeatable);
      if (error !== undefined) return refuse("invalid", `${machineText(id)} ${error} (machines[${index}])`);
    }
    const named = new Set(machines.map(machineKey));
    const changed = (machine: ScheduledMachine): ScheduledMachine[] => (down ? [{ ...machine, down, ...stampOf(state.tables) }] : []);
    storeSchedule(
      state,
      tx,
      mapMachines(current.record.windows, (machine) => (named.has(machineKey(machine)) ? changed(machine) : [machine])),
    );
    return done(`${machineCount(machines.length)} ${down ? "down: remaining tasks are being killed" : "up, and no longer in the schedule"}`);
  },
};

export const acceptMaintenance: CommandEntry<"acceptMaintenance"> = {
  fromGrpc: (request) => request,
  permissions: () => [["drainAgent"], ["markAgentGone"], ["updateMaintenance"], ["startMaintenance"]],
  run(state, tx) {
    const meta = state.tables.meta!;
    if (meta.holdsMaintenance === true) tx.put({ table: "meta", id: "", record: { ...meta, holdsMaintenance: undefined } });
    begin(state, tx.now);
    return done("all drains and maintenance are in effect");
  },
};

function modeError(machine: ScheduledMachine | undefined, down: boolean, isRepeatable: boolean): string | undefined {
  if (machine === undefined) return isRepeatable && !down ? undefined : "is not part of a maintenance schedule";
  if (down) return machine.down && !isRepeatable ? "is not in DRAINING mode and cannot be brought down" : undefined;
  return machine.down ? undefined : "is not in DOWN mode and cannot be brought up";
}

function mapMachines(windows: readonly MaintenanceWindow[], map: (machine: ScheduledMachine) => ScheduledMachine[]): MaintenanceWindow[] {
  return windows.map((window) => ({ ...window, machines: window.machines.flatMap(map) }));
}

/** Unknown fields would make the size of the row unbounded. */
function withKnownFields({ start, duration }: Unavailability): Unavailability {
  return { start: { nanoseconds: start!.nanoseconds }, ...(duration && { duration: { nanoseconds: duration.nanoseconds ?? 0n } }) };
}

function machineCount(count: number): string {
  return `${count} machine${count === 1 ? "" : "s"}`;
}

/**
 * Holds the drains and the maintenance that a restore of etcd has brought back, because they may have ended since the backup (17.10).
 *
 *     the registry                        a drain, or a machine of the schedule         is
 *     was not restored, or is accepted    any                                           in effect
 *     was restored                        a command has named it since the restore      in effect
 *     was restored                        any other                                     held
 */
import type { DrainRecord } from "../../wire/gen/mesarch/v1/maintenance.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Tables } from "./tables.ts";
import type { MachineWindow } from "./tables/maintenance.ts";

interface Stamped {
  readonly generation?: number | undefined;
}

/** Returns the field with which a command puts a drain or a machine into effect. */
export function stampOf({ meta }: Tables): Stamped {
  return meta?.holdsMaintenance === true ? { generation: meta.generation } : {};
}

export function isHeld({ meta }: Tables, item: Stamped | undefined): boolean {
  return item !== undefined && meta?.holdsMaintenance === true && item.generation !== meta.generation;
}

export function drainInEffect(tables: Tables, { drain }: AgentRecord): DrainRecord | undefined {
  return isHeld(tables, drain) ? undefined : drain;
}

export function windowInEffect(tables: Tables, agent: Pick<AgentRecord, "info" | "address">): MachineWindow | undefined {
  const window = tables.maintenance.schedule.ofAgent(agent);
  return isHeld(tables, window?.machine) ? undefined : window;
}

export function isDownInEffect(tables: Tables, agent: Pick<AgentRecord, "info" | "address">): boolean {
  return tables.maintenance.schedule.downCount > 0 && windowInEffect(tables, agent)?.machine.down === true;
}

export function holdsAnything(tables: Tables): boolean {
  if (tables.meta?.holdsMaintenance !== true) return false;
  const { agents, maintenance } = tables;
  return (
    agents.withDrain.values().some((id) => isHeld(tables, agents.get(id)!.drain)) ||
    Iterator.from(maintenance.schedule.entries).some(({ machine }) => isHeld(tables, machine))
  );
}

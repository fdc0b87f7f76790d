import type { Tables } from "../registry/tables.ts";

/** Counts the agents that are unreachable as planned, because their machines are down for maintenance. */
export function downAgents({ agents, maintenance: { schedule } }: Tables): number {
  if (schedule.size === 0) return 0;
  const isDown = (id: string): boolean => schedule.ofAgent(agents.get(id)!)?.machine.down === true;
  return agents.unreachable.values().filter(isDown).toArray().length;
}

/** Asks the masters about the homes that tasks wait for. Offers alone do not show whether an agent is full, or its room is withheld. */
import { repeat } from "../../../util/async/abort.ts";
import type { SnapshotCache } from "../../common/waiting/snapshot.ts";
import type { MachineAccess } from "../machine-access.ts";
import { SeenRoom } from "../machine/tasks/full-homes.ts";

const POLL_MS = 2_000;

export function followHomes(
  machine: Pick<MachineAccess, "clock" | "read">,
  cluster: Pick<SnapshotCache, "read">,
  signal: AbortSignal,
): Promise<void> {
  return repeat(signal, machine.clock, async () => {
    const seen = machine.read((state) => state.of(SeenRoom));
    if (!seen.needsReport) return POLL_MS;
    seen.needsReport = false;
    const agents = new Map((await cluster.read())?.agents.map((agent) => [agent.id, agent]));
    seen.reported = { at: machine.read(({ now }) => now), agents };
    return POLL_MS;
  });
}

/** Gives each daemon a twentieth of a core, as on a badly overloaded host. */
import type { Belongings } from "../belongings.ts";
import { CpuGroup } from "./control-group.ts";

const CORES = 1 / 20;
const SWEEP_MS = 50;

interface Victim {
  readonly name: string;
  readonly pid: number | undefined;
}

/**
 * Starves the daemons, also those that start later, until the returned function is called.
 * Their children are released: a task that shared its agent's quota would stall because of the harness, not of the cluster.
 */
export function starve(daemons: readonly Victim[], belongings: Belongings): () => void {
  const groups = daemons.map(({ name }) => new CpuGroup(`mesarch-chaos-${process.pid}-cpu-${name.replace("/", "-")}`, CORES, belongings));
  const sweep = (): void => groups.forEach((group, index) => group.holdOnly(daemons[index]!.pid));
  sweep();
  const timer = setInterval(sweep, SWEEP_MS);
  return () => {
    clearInterval(timer);
    for (const group of groups) group.release();
  };
}

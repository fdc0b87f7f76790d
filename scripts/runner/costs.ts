/** The table of what each test file costs. A line has a name, the wall time and the processor time, separated by tabs. */

export interface Cost {
  readonly seconds: number;
  /** The processor time, with that of the daemons. */
  readonly busySeconds: number;
}

export type Costs = ReadonlyMap<string, Cost>;

const HEADER = "# file\twall time (s)\tprocessor time (s)";

/** The lines of one name are added up. */
export function parseCosts(table: string): Costs {
  const costs = new Map<string, Cost>();
  for (const line of table.split("\n")) {
    const [name, seconds, busySeconds] = line.split("\t");
    if (name === undefined || busySeconds === undefined || name.startsWith("#")) continue;
    costs.set(name, totalCost([{ seconds: Number(seconds), busySeconds: Number(busySeconds) }, costs.get(name)]));
  }
  return costs;
}

export function formatCosts(costs: Costs): string {
  const lines = [...costs].map(([name, { seconds, busySeconds }]) => [name, seconds.toFixed(1), busySeconds.toFixed(1)].join("\t"));
  return `${[HEADER, ...lines.sort()].join("\n")}\n`;
}

export function totalCost(costs: readonly (Cost | undefined)[]): Cost {
  const sum = (key: keyof Cost): number => costs.reduce((total, cost) => total + (cost?.[key] ?? 0), 0);
  return { seconds: sum("seconds"), busySeconds: sum("busySeconds") };
}

/** Plain arithmetic on the room that tasks take on an agent. */
import { amountText } from "../../../common/waiting/describe.ts";
import type { Resource } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";

/** Thousandths of each scalar resource, and 1 for each host port, under a name such as `port 31080`. It has no zeros. */
export type Amounts = Readonly<Record<string, number>>;

const SCALARS = ["cpus", "mem", "disk", "gpus"] as const;
const PORT = "port ";

export function amountsOf(scalars: Partial<Pick<App, (typeof SCALARS)[number]>>, ports: readonly (number | null)[] = []): Amounts {
  const entries = SCALARS.map((name) => [name, Math.round((scalars[name] ?? 0) * 1_000)] as const);
  return positive([...entries, ...ports.flatMap((port) => (port ? [[`${PORT}${port}`, 1] as const] : []))]);
}

/** How much the resources have of each name in `wanted`. Volumes, special disks and revocable resources do not count. */
export function offeredOf(wanted: Amounts, resources: readonly Resource[]): Amounts {
  const ordinary = resources.filter(({ disk, revocable }) => disk?.persistence === undefined && disk?.source === undefined && !revocable);
  const ranges = ordinary.flatMap((resource) => (resource.name === "ports" ? (resource.ranges?.range ?? []) : []));
  const amountOf = (name: string): number => {
    const port = portOf(name);
    if (port !== undefined) return Number(ranges.some(({ begin, end }) => begin! <= port && port <= end!));
    return ordinary.reduce((sum, each) => sum + (each.name === name ? Math.round((each.scalar?.value ?? 0) * 1_000) : 0), 0);
  };
  return positive(Object.keys(wanted).map((name) => [name, amountOf(name)]));
}

export function sumOf(all: readonly Amounts[]): Amounts {
  const sum: Record<string, number> = {};
  for (const amounts of all) for (const [name, amount] of Object.entries(amounts)) sum[name] = (sum[name] ?? 0) + amount;
  return sum;
}

/** The part of `wanted` that `present` does not cover. */
export function lackOf(wanted: Amounts, present: Amounts): Amounts {
  return positive(Object.entries(wanted).map(([name, amount]) => [name, amount - (present[name] ?? 0)]));
}

export function isNothing(amounts: Amounts): boolean {
  return Object.keys(amounts).length === 0;
}

export function overlaps(a: Amounts, b: Amounts): boolean {
  return Object.keys(a).some((name) => name in b);
}

/** Returns undefined for the name of a scalar. */
export function portOf(name: string): number | undefined {
  return name.startsWith(PORT) ? Number(name.slice(PORT.length)) : undefined;
}

/** Such as "0.5 CPUs and 256 MiB of memory". */
export function describeAmounts(amounts: Amounts): string {
  const nouns: Readonly<Record<string, string>> = { cpus: "CPUs", mem: "of memory", disk: "of disk space", gpus: "GPUs" };
  const parts = Object.entries(amounts).map(([name, amount]) =>
    portOf(name) === undefined ? `${amountText(name, amount, Math.ceil)} ${nouns[name] ?? name}` : name,
  );
  return parts.join(" and ");
}

function positive(entries: readonly (readonly [string, number])[]): Amounts {
  return Object.fromEntries(entries.filter(([, amount]) => amount > 0));
}

/** Checks the order of the folders in the core of the services machine. layers.ts has the order and its exceptions. */
import type { IModule } from "dependency-cruiser";
import { isLoadedFirst } from "./cycles.ts";

const MACHINE = "src/frameworks/services/machine/";

export function orderFindings(
  modules: readonly IModule[],
  order: readonly string[],
  exceptions: Readonly<Record<string, readonly string[]>>,
): string[] {
  const rankOf = (file: string): number => order.indexOf(file.split("/")[0]!);
  const findings: string[] = [];
  const unused = new Set(Object.entries(exceptions).flatMap(([from, targets]) => targets.map((to) => `${from} imports ${to}`)));
  for (const { source, dependencies } of modules) {
    const from = inFolder(source);
    if (from === undefined) continue;
    if (rankOf(from) < 0) findings.push(`${source}: its folder is not in servicesCoreOrder of scripts/check/layers.ts`);
    const targets = new Set(dependencies.filter(isLoadedFirst).flatMap(({ resolved }) => inFolder(resolved) ?? []));
    for (const to of targets) {
      if (rankOf(to) <= rankOf(from) || unused.delete(`${from} imports ${to}`)) continue;
      findings.push(`${source}: imports ${to}, which comes later in servicesCoreOrder of scripts/check/layers.ts`);
    }
  }
  return [...findings, ...Array.from(unused, (entry) => `scripts/check/layers.ts: remove the exception that ${entry}`)];
}

/** Returns the path below the machine. The files at its top have no rank: they hold the state, or run the folders. */
function inFolder(file: string): string | undefined {
  const path = file.startsWith(MACHINE) ? file.slice(MACHINE.length) : "";
  return path.includes("/") ? path : undefined;
}

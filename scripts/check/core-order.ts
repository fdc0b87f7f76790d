/** Checks the order of the folders in the core of the services machine. layers.ts has the order and its exceptions. */
import type { IModule } from "dependency-cruiser";
import { isLoadedFirst } from "./cycles.ts";

/** The folder whose subfolders are ordered, and the name of that order in layers.ts. */
interface Scope {
  readonly root: string;
  readonly name: string;
}

const SERVICES_CORE: Scope = { root: "src/frameworks/services/machine/", name: "servicesCoreOrder" };
export const VOLUMES: Scope = { root: `${SERVICES_CORE.root}volumes/`, name: "volumesOrder" };

export function orderFindings(
  modules: readonly IModule[],
  order: readonly string[],
  exceptions: Readonly<Record<string, readonly string[]>>,
  { root, name }: Scope = SERVICES_CORE,
): string[] {
  const rankOf = (file: string): number => order.indexOf(file.split("/")[0]!);
  const findings: string[] = [];
  const unused = new Set(Object.entries(exceptions).flatMap(([from, targets]) => targets.map((to) => `${from} imports ${to}`)));
  for (const { source, dependencies } of modules) {
    const from = inFolder(root, source);
    if (from === undefined) continue;
    if (rankOf(from) < 0) findings.push(`${source}: its folder is not in ${name} of scripts/check/layers.ts`);
    const targets = new Set(dependencies.filter(isLoadedFirst).flatMap(({ resolved }) => inFolder(root, resolved) ?? []));
    for (const to of targets) {
      if (rankOf(to) <= rankOf(from) || unused.delete(`${from} imports ${to}`)) continue;
      findings.push(`${source}: imports ${to}, which comes later in ${name} of scripts/check/layers.ts`);
    }
  }
  return [...findings, ...Array.from(unused, (entry) => `scripts/check/layers.ts: remove the exception that ${entry}`)];
}

/** Returns the path below the root. The files at its top have no rank: they hold the state, or run the folders. */
function inFolder(root: string, file: string): string | undefined {
  const path = file.startsWith(root) ? file.slice(root.length) : "";
  return path.includes("/") ? path : undefined;
}

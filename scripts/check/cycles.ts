/**
 * Finds the import cycles that exist at run time. dependency-cruiser's own rule examines only one cycle for each import, so a
 * harmless cycle through types can hide another one. This search runs on a graph without the imports of types.
 */
import type { IDependency, IModule } from "dependency-cruiser";

/** Returns cycles as paths that end with their first file. The result is empty only if there is no cycle. */
export function runtimeCycles(modules: readonly IModule[]): string[][] {
  const imports = new Map(modules.map(({ source, dependencies }) => [source, dependencies.filter(isLoadedFirst).map(({ resolved }) => resolved)]));
  const cycles: string[][] = [];
  const visited = new Set<string>();
  const path: string[] = [];
  const visit = (file: string): void => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file]);
    if (visited.has(file)) return;
    visited.add(file);
    path.push(file);
    for (const imported of new Set(imports.get(file))) visit(imported);
    path.pop();
  };
  for (const file of imports.keys()) visit(file);
  return cycles;
}

/** Whether Node evaluates the imported module before the importing one. */
export function isLoadedFirst({ dependencyTypes }: IDependency): boolean {
  return !dependencyTypes.some((type) => type === "type-only" || type === "type-import" || type === "dynamic-import");
}

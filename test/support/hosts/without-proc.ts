/** Hides /proc from this process. Import this before the product, which checks for /proc at load time. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

type Call = (...args: unknown[]) => unknown;

for (const functions of [fs, fs.promises] as unknown as Record<string, Call>[]) {
  for (const [name, original] of Object.entries(functions)) {
    // Capitalized names are classes.
    if (typeof original !== "function" || !/^[a-z]/.test(name)) continue;
    const apply = (target: Call, self: unknown, [path, ...args]: unknown[]): unknown => Reflect.apply(target, self, [hidden(path), ...args]);
    functions[name] = new Proxy(original, { apply });
  }
}
syncBuiltinESMExports();

function hidden(path: unknown): unknown {
  return typeof path === "string" ? path.replace(/^\/proc(?=\/|$)/, "/hidden") : path;
}

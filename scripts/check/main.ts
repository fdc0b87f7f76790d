/** Everything that is checked without running the product: formatting, lint, types, and who may import whom. `npm run check`. */
import { spawnSync } from "node:child_process";
import { sourceFindings } from "./source.ts";
import { root, withTools } from "../install/tools.ts";

const env = withTools("lint");
const run = (program: string, ...args: readonly string[]): boolean => spawnSync(program, args, { cwd: root, env, stdio: "inherit" }).status === 0;

const findings = await sourceFindings();
for (const finding of findings) console.error(finding);
const passed = [
  findings.length === 0,
  run("node", "scripts/check/format.ts", "--check"),
  run("oxlint", "--type-aware", "--type-check", "src", "scripts", "chaos", "examples"),
  // Tests need not be typed.
  run("oxlint", "--type-aware", "test"),
];
process.exitCode = passed.includes(false) ? 1 : 0;

/** Writes the tables that the pages of docs/ take from the code: `node scripts/docs/main.ts`. */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fill } from "./tables.ts";

const root = join(import.meta.dirname, "../..");

for (const name of globSync("docs/**/*.md", { cwd: root })) {
  const page = readFileSync(join(root, name), "utf8");
  const filled = fill(page);
  if (filled === page) continue;
  writeFileSync(join(root, name), filled);
  console.log(`${name} is up to date now`);
}

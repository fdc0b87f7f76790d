import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";

const ROOT = join(import.meta.dirname, "../..");

test("the threat model's five rules name every feature of the services framework", (t) => {
  const page = readFileSync(join(ROOT, "docs/reference/security.md"), "utf8");
  const section = page.split("### ").find((each) => each.startsWith("Five rules"));
  for (const feature of readdirSync(join(ROOT, "src/frameworks/services/features"))) t.true(section.includes(`\`${feature}\``), feature);
});

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { ownProgram } from "../../../scripts/bench/kit/build.ts";

const HOOK = import.meta.resolve("../../../scripts/bench/processes/import-from.ts");

test("a program of this checkout imports the modules of the measured one, which need not have that program", (t) => {
  const root = mkdtempSync(join(tmpdir(), "mesarch-trees-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  const [build, other] = ["own", "other"].map((name) => {
    mkdirSync(join(root, name, "scripts/bench/processes"), { recursive: true });
    writeFileSync(join(root, name, "product.mjs"), `export default "${name}";`);
    return join(root, name);
  });
  writeFileSync(join(root, "package.json"), '{ "type": "module" }');
  writeFileSync(join(build, "scripts/bench/processes/import-from.js"), `import "${HOOK}";`);
  writeFileSync(join(build, "scripts/bench/processes/show.js"), 'import name from "../../../product.mjs"; process.stdout.write(name);');
  const run = (measuredBuild) => {
    const { module, execArgv, env } = ownProgram({ build, measuredBuild, masterArgs: [] }, "show");
    return execFileSync(process.execPath, [...execArgv, module], { env, encoding: "utf8" });
  };
  t.deepEqual([run(undefined), run(other)], ["own", "other"]);
});

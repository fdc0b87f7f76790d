/** Loaded by AVA into the process of each test file: tells main.ts how long the file took, and ends one that stays. */
import { setSourceMapsSupport } from "node:module";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import test, { registerCompletionHandler } from "ava";
import { processorSeconds, reportTimes } from "./test-times.ts";

/** Tests that fail may leave servers open, for which AVA would wait without end. */
const STAY_MAX_MS = 20_000;

// AVA turns source maps on. Stripped types leave every line where it was, and errors are cheaper without.
setSourceMapsSupport(false);

const file = relative(process.cwd(), fileURLToPath(test.meta.file));
process.on("exit", () => reportTimes(file, process.uptime(), processorSeconds()));
registerCompletionHandler(() => {
  setTimeout(() => {
    const open = Object.entries(Object.groupBy(process.getActiveResourcesInfo(), (kind) => kind)).map(([kind, all]) => `${all!.length} ${kind}`);
    console.error(`${file} left something open after its last test: ${open.join(", ")}`);
    process.exit(1);
  }, STAY_MAX_MS).unref();
});

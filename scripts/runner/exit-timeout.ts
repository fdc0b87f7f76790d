/** AVA loads this into each test file's process. It terminates a process that fails to exit. */
import { setSourceMapsSupport } from "node:module";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import test, { registerCompletionHandler } from "ava";

/** A failed test may leave servers open, and AVA would wait for them forever. */
const EXIT_TIMEOUT_MS = 20_000;

// AVA enables source maps. Type stripping preserves line numbers, and errors are cheaper to create without source maps.
setSourceMapsSupport(false);

const file = relative(process.cwd(), fileURLToPath(test.meta.file));
registerCompletionHandler(() => {
  setTimeout(() => {
    const open = Object.entries(Object.groupBy(process.getActiveResourcesInfo(), (kind) => kind)).map(([kind, all]) => `${all!.length} ${kind}`);
    console.error(`${file} left something open after its last test: ${open.join(", ")}`);
    process.exit(1);
  }, EXIT_TIMEOUT_MS).unref();
});

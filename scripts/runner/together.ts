/**
 * Runs many test files serially in one process, because starting a process and loading the same modules takes longer than most
 * files do. `run-job.ts` passes the list of files.
 */
import { flushCompileCache, registerHooks } from "node:module";
import { join } from "node:path";
import { root } from "../install/tools.ts";
import { startTiming } from "./test-times.ts";
import { declareAll, nameFile } from "./titled-test.ts";

const titled = new URL("titled-test.ts", import.meta.url).href;
registerHooks({ resolve: (specifier, context, next) => next(specifier === "ava" && context.parentURL !== titled ? titled : specifier, context) });

for (const file of process.env["TEST_FILES"]!.split("\n")) {
  const endTiming = startTiming(file);
  nameFile(file);
  await import(join(root, file));
  endTiming();
}
// Node would write the cache at exit, too late for the child processes that the tests start from the same modules.
flushCompileCache();
declareAll();

/**
 * Runs many test files serially in one process, because starting a process and loading the same modules takes longer than most
 * files do. `plan.ts` passes one list of files per process.
 */
import { flushCompileCache, registerHooks } from "node:module";
import { basename, join } from "node:path";
import test from "ava";
import { root } from "../install/tools.ts";
import { declareAll, nameFile } from "./titled-test.ts";

const titled = new URL("titled-test.ts", import.meta.url).href;
registerHooks({ resolve: (specifier, context, next) => next(specifier === "ava" && context.parentURL !== titled ? titled : specifier, context) });

const lists = (process.env["TEST_FILES"] ?? "").split("\n\n");
const [, number = 1] = /-(\d)/.exec(basename(test.meta.file)) ?? [];
for (const file of lists[Number(number) - 1]!.split("\n")) {
  nameFile(file.replace(/^test\/|\.test\.ts$/g, "").replaceAll("/", " › "));
  await import(join(root, file));
}
// Node would write the cache at exit, too late for the child processes that the tests start from the same modules.
flushCompileCache();
declareAll();

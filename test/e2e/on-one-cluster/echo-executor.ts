import { fileURLToPath } from "node:url";
import { processEnv } from "../../support/clusters/mesarch-process.ts";

const file = fileURLToPath(new URL("../../support/echo-executor.ts", import.meta.url));

/** The shell command of an executor that keeps each task running until the task is killed. */
export const ECHO_EXECUTOR = `exec env NODE_COMPILE_CACHE=${processEnv["NODE_COMPILE_CACHE"]} ${process.execPath} ${file}`;

/** Known mistakes that the tests of the export of tasks' output must find. */
import type { TestBug } from "../known-bug.ts";

const EXPORT = "src/agent/sandboxes/export";
const IN_EXPORT = { testFile: "test/agent/sandboxes/export/output-export.test.ts" };

export const taskOutputBugs: readonly TestBug[] = [
  {
    ...IN_EXPORT,
    name: "the position of an exported log advances before the collector has its lines",
    file: `${EXPORT}/output-export.ts`,
    find: "if (batch.lines.length > 0) await",
    replace: "for (const log of batch.logs) await this.#confirm(log);\n    if (batch.lines.length > 0) await",
    title: "a restarted agent continues",
  },
  {
    ...IN_EXPORT,
    name: "an exported line ends where a rotation has split it",
    file: `${EXPORT}/log-reader.ts`,
    find: "next === undefined || next.rotated",
    replace: "true || next.rotated",
    title: "an outage loses no line",
  },
  {
    ...IN_EXPORT,
    name: "a log is read through a hard link",
    file: "src/core/interfaces/task-logs.ts",
    find: " && file.nlink <= 1",
    replace: "",
    title: "a hard link in place of stdout",
  },
];

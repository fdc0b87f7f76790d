/** Known mistakes that the tests of the export of tasks' output must find. */
import type { TestBug } from "../known-bug.ts";

const EXPORT = "src/agent/sandboxes/export";
const IN_EXPORT = { testFile: "test/agent/sandboxes/export/output-export.test.ts" };

export const taskOutputBugs: readonly TestBug[] = [
  {
    ...IN_EXPORT,
    name: "the position of an exported log advances before the collector has its lines",
    file: `${EXPORT}/output-export.ts`,
    find: "const delivery = await",
    replace: "for (const [log, portion] of portions) log.reader.confirm(portion);\n    const delivery = await",
    title: "a restarted agent continues",
  },
  {
    ...IN_EXPORT,
    name: "an exported line ends where a rotation has split it",
    file: `${EXPORT}/log-reader.ts`,
    find: "|| next.data.length === 0)",
    replace: "|| true)",
    title: "an outage loses no line",
  },
  {
    ...IN_EXPORT,
    name: "an exported batch with one invalid line is skipped whole",
    file: `${EXPORT}/log-routing.ts`,
    find: "if (!isAlone) return",
    replace: 'if (!isAlone && delivery.kind !== "invalid") return',
    title: "an invalid line costs its neighbour no line",
  },
  {
    ...IN_EXPORT,
    name: "the holes of an exported log count as lost output",
    file: `${EXPORT}/output-export.ts`,
    find: "writtenBytes ?? size",
    replace: "size",
    title: "a hole in stdout does not inflate",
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

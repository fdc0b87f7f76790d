import test from "ava";
import { lastOutput, outputLines } from "../../../src/cli/task/last-output.ts";
import { MesarchError } from "../../../src/sdk/index.ts";

const linesOf = async (logs) => outputLines(await lastOutput({ logs }, "task"));

test("a long stack trace does not displace its message, and control characters stay out of the terminal", async (t) => {
  const stderr = `\x1b[31mError: in use\x1b[0m\r\n${"\tat frame\n".repeat(100)}\n\x1b]0;title\x07`;
  const lines = await linesOf((_, { stream }) => (stream === "stderr" ? [{ data: Buffer.from(stderr) }] : []));
  t.deepEqual(lines, ["  stderr | Error: in use", "  stderr |     at frame", "  stderr | ?]0;title?"]);
});

test("endless output is cut off, and output that is refused is left out", async (t) => {
  const lines = await linesOf(function* (_, { stream }) {
    if (stream === "stderr") throw new MesarchError("refused", "no");
    for (;;) yield { data: Buffer.from(`${"x".repeat(500)}\n`) };
  });
  t.deepEqual(lines, Array(15).fill(`  stdout | ${"x".repeat(400)}…`));
});

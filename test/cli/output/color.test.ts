import test from "ava";
import { colors } from "../../../src/cli/output/color.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

for (const [env, terminal, coloured] of [
  [{}, true, true],
  [{}, false, false],
  [{ FORCE_COLOR: "1" }, false, true],
  [{ FORCE_COLOR: "" }, false, false],
  [{ FORCE_COLOR: "" }, true, true],
  [{ FORCE_COLOR: "0" }, true, false],
  [{ NO_COLOR: "" }, true, true],
  [{ NO_COLOR: "1", FORCE_COLOR: "1" }, true, false],
  [{ TERM: "dumb" }, true, false],
] as const) {
  test(`colours on ${terminal ? "a terminal" : "a pipe"} with ${JSON.stringify(env)}`, (t) => {
    const io = memoryIo({ ...env });
    t.is(colors("auto", { ...io, stdout: { ...io.stdout, isTTY: terminal } }).red("a"), coloured ? "\x1b[31ma\x1b[39m" : "a");
  });
}

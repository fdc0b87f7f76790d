/** The part of an instance's output that `mesarch trace request` shows. */
import test from "ava";
import { excerptOf } from "../../src/cli/services/request-output.ts";

const request = { id: "the-id", clientId: "own-id", startTime: 1_000, endTime: 1_500 };

/** Each second has 100 lines, which are their own numbers unless `texts` has another. */
async function shown(texts = {}) {
  async function* output() {
    for (let second = 0; ; second++) {
      const lines = Array.from({ length: 100 }, (_, index) => texts[100 * second + index] ?? String(100 * second + index));
      yield { lines, span: { earliestMs: 1_000 * second, latestMs: 1_000 * (second + 1) } };
    }
  }
  const { lines, isPartial } = await excerptOf(output(), "stdout", request);
  return [lines[0].text, lines.at(-1).text, isPartial];
}

test("endless output is cut to the lines around the request's end", async (t) => {
  t.deepEqual(await shown(), ["185", "214", true]);
});

test("a line that names the request is shown with its neighbours", async (t) => {
  for (const text of ["error in the-id", "error in own-id"]) t.deepEqual(await shown({ 120: text }), ["105", "134", true]);
});

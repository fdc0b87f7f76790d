import test from "ava";
import { untilDetached } from "../../../src/cli/task/detach-keys.ts";

async function typed(...chunks: string[]): Promise<[text: string, isDetached: boolean]> {
  let isDetached = false;
  const keys = (async function* () {
    for (const chunk of chunks) yield Buffer.from(chunk);
  })();
  let text = "";
  for await (const chunk of untilDetached(keys, () => (isDetached = true))) text += Buffer.from(chunk).toString();
  return [text, isDetached];
}

test("Ctrl-P Ctrl-Q detaches, even if split across chunks; other keys pass through", async (t) => {
  t.deepEqual(await typed("ls\x10\x11rest"), ["ls", true]);
  t.deepEqual(await typed("ls", "\x10", "\x11", "rest"), ["ls", true]);
  t.deepEqual(await typed("\x10", "\x10", "a\x10b\x11"), ["\x10\x10a\x10b\x11", false]);
});

import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { watchFiles } from "../../../src/cli/daemons/watch-files.ts";
import { Collector } from "../../support/collector.ts";

/** A fake daemon with a manual clock and one reloadable file. */
function daemon() {
  const lines = new Collector<string>();
  const hangup: (() => void)[] = [];
  const clock = new ManualClock();
  const file: { text: string | Error; reads: number } = { text: "a", reads: 0 };
  const read = async () => {
    file.reads += 1;
    if (file.text instanceof Error) throw file.text;
    return { text: file.text };
  };
  const reader = { log: { info: lines.add, warn: lines.add }, onHangup: (act: () => void) => void hangup.push(act), clock };
  return { lines, clock, file, read, reader, hangUp: () => hangup.forEach((act) => act()) };
}

test("a changed file is reloaded after ten seconds or on SIGHUP", async (t) => {
  const { lines, clock, file, read, reader, hangUp } = daemon();
  const current = await watchFiles({ what: "the files", read }, reader);
  file.text = "b";
  hangUp();
  await lines.until("the first reload", ({ length }) => length === 1);
  t.is(current().text, "b");
  file.text = "c";
  clock.advance(10_000);
  await lines.until("the second reload", ({ length }) => length === 2);
  t.is(current().text, "c");
  t.deepEqual([...new Set(lines.items)], ["the files changed and were reloaded"]);
});

test("an unusable file is logged once, and the previous value stays in effect", async (t) => {
  const { lines, file, read, reader, hangUp } = daemon();
  const changes = new Collector<string>();
  const current = await watchFiles({ what: "the files", read, known: { text: "a" }, onChange: ({ text }) => changes.add(text) }, reader);
  t.is(file.reads, 0, "the initial value was provided, so the file is not read");
  file.text = new Error("they are empty");
  for (let i = 0; i < 3; i += 1) hangUp();
  await lines.until("a warning", ({ length }) => length === 1);
  t.is(current().text, "a");
  file.text = "b";
  hangUp();
  await changes.until("the new value", ({ length }) => length === 1);
  t.is(current().text, "b");
  t.deepEqual(lines.items, [
    "the files changed and cannot be used, so the previous version stays in effect: they are empty",
    "the files changed and were reloaded",
  ]);
});

/** Which masters an agent keeps links to. */
import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { MasterLinks } from "../../src/agent/links.ts";
import { ManualClock } from "../support/time/manual-clock.ts";
import { seededRandom } from "../../src/util/base/random.ts";
import type { MasterLink } from "../../src/core/interfaces/master-links.ts";
import { TelemetryRecorder } from "../../src/telemetry/recorder.ts";

test("2.21, 8.6 an agent that reaches one master by two addresses greets it once, and by the other one when that is lost", async (t) => {
  const clock = new ManualClock(0, 0);
  const open = new Map<string, MasterLink>();
  const dialled: string[] = [];
  const heard: string[] = [];
  const dial = async (address: string): Promise<MasterLink> => {
    dialled.push(address);
    const { promise: closed, resolve } = Promise.withResolvers<string>();
    const close = (reason: string): void => {
      open.delete(address);
      resolve(reason);
    };
    const link = { master: "c/m1", closed, send: () => {}, close };
    open.set(address, link);
    return link;
  };
  const masters = ["m1.example:6050", "10.0.0.1:6050"];
  const links = new MasterLinks({
    dialer: { dial },
    masters,
    clusterId: () => "",
    submit: () => true,
    deliver: ({ kind }) => heard.push(kind),
    clock,
    random: seededRandom(1),
    log: new TelemetryRecorder().log,
  });
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed <= ms; passed += 100) {
      for (let turns = 0; turns < 5; turns += 1) await turn();
      clock.advance(100);
    }
  };
  const stop = new AbortController();
  const running = links.run(stop.signal);
  await pass(60_000);
  t.deepEqual([heard, dialled, [...open.keys()]], [["linkOpened"], masters, [masters[0]!]]);
  open.get(masters[0]!)!.close("reset");
  await pass(60_000);
  t.deepEqual(heard, ["linkOpened", "linkClosed", "linkOpened"]);
  t.is(open.size, 1);
  stop.abort(new Error("over"));
  await running;
  t.is(open.size, 0);
});

/** Preloaded into a master, records its contacts with agents. It takes the variables of informant.ts. */
import { openSync, writeSync } from "node:fs";
import type { Master } from "../../../src/master/master.ts";
import { recordingContacts } from "../../history/agent-contacts.ts";
import type { EventOf } from "../../history/event.ts";
import { monotonicMs } from "../monotonic.ts";

const { CHAOS_SOURCES: sources = "", CHAOS_HISTORY: history = "", CHAOS_ACTOR: actor = "" } = process.env;
let file: number | undefined;
let seq = 0;

/** Writes synchronously, because the process may be killed at any moment. */
function record(agent: string, epoch: string): void {
  file ??= openSync(`${history}.${Math.round(monotonicMs())}.jsonl`, "a");
  seq += 1;
  const event: EventOf<"agentContact"> = { seq, t: monotonicMs(), actor, epoch, kind: "observe", op: "agentContact", value: { agent } };
  writeSync(file, `${JSON.stringify(event)}\n`);
}

const loading = sources === "" ? import("../../../src/master/master.ts") : import(`${sources}master/master.ts`);
const { prototype } = ((await loading) as { Master: typeof Master }).Master;
const { start } = prototype;
// Only the master's own sessions are wrapped. Its warm-up has other sessions, with invented agents and epochs.
prototype.start = function () {
  this.agents.open = recordingContacts(this.agents.open.bind(this.agents), record);
  start.call(this);
};

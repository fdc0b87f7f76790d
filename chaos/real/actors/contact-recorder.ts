/** Preloaded into a master that runs from its sources, records its contacts with agents. It takes the variables of informant.ts. */
import { openSync, writeSync } from "node:fs";
import type { AgentSessions } from "../../../src/api/agent-sessions.ts";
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

const loaded = (await import(`${sources}api/agent-sessions.ts`)) as { AgentSessions: typeof AgentSessions };
const { prototype } = loaded.AgentSessions;
const { open } = prototype;
prototype.open = function (sink, caller) {
  return recordingContacts(open.bind(this), record)(sink, caller);
};

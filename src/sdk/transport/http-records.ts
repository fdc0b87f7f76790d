/** The records of an answer that goes on. */
import type { IncomingMessage } from "node:http";
import { RecordDecoder } from "../../wire/recordio.ts";
import { httpTrouble } from "./http-client.ts";
import type { Ending } from "./transport.ts";

/** Of one record. Apache Mesos offers all agents in one: some 2 KiB for each. */
const MAX_RECORD_BYTES = 64 * 1024 * 1024;

/** `take` may throw for what it cannot read, which ends the answer. `onEnd` is called at least once. */
export function onRecords(answer: IncomingMessage, take: (record: Uint8Array) => void, onEnd: (ending: Ending) => void): void {
  const records = new RecordDecoder(MAX_RECORD_BYTES);
  answer.on("error", (error) => onEnd({ reason: httpTrouble(error), broke: true }));
  answer.on("end", () => onEnd({ reason: "the master closed the stream", broke: false }));
  answer.on("data", (chunk: Buffer) => {
    try {
      for (const record of records.push(chunk)) take(record);
    } catch (error) {
      answer.destroy(error as Error);
    }
  });
}

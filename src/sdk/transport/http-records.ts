/** Reads the RecordIO records of a streaming HTTP response. */
import type { IncomingMessage } from "node:http";
import { RecordDecoder } from "../../wire/recordio.ts";
import { describeHttpError } from "./http-client.ts";
import type { Ending } from "./transport.ts";

/** Apache Mesos sends the offers of all agents in one record, at about 2 KiB for each agent. */
const MAX_RECORD_BYTES = 64 * 1024 * 1024;

/** `onRecord` may throw for a malformed record, which destroys the response. `onEnd` is called at least once. */
export function onRecords(response: IncomingMessage, onRecord: (record: Uint8Array) => void, onEnd: (ending: Ending) => void): void {
  const records = new RecordDecoder(MAX_RECORD_BYTES);
  response.on("error", (error) => onEnd({ reason: describeHttpError(error), broke: true }));
  response.on("end", () => onEnd({ reason: "the master closed the stream", broke: false }));
  response.on("data", (chunk: Buffer) => {
    try {
      for (const record of records.push(chunk)) onRecord(record);
    } catch (error) {
      response.destroy(error as Error);
    }
  });
}

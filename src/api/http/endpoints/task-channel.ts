/** The agent's endpoint for `mesarch service forward` and `service cp`. core/model/task-channel.ts describes its protocol. */
import { errorTable, MesarchError, toMesarchError } from "../../../util/base/errors.ts";
import { encodeChannelError, readChannelRequest } from "../../../core/model/task-channel.ts";
import type { TaskChannel } from "../../../core/interfaces/task-channels.ts";
import { type ProcessIO, ProcessIO_Data_Type as DataType, ProcessIO_Type as ProcessIOType } from "../../../wire/gen/mesos/v1/agent/agent.ts";
import type { AgentFacts } from "../../agent/agent-operator.ts";
import { endSignal, type Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";
import { JSON_TYPE, PROTOBUF_TYPE, RECORDS_TYPE } from "../media-types.ts";
import { recordsOf } from "./agent-api.ts";

const AUDITED_AS = { forward: "FORWARD_PORT", check: "CHECK_PORT", copyIn: "COPY_IN", copyOut: "COPY_OUT" } as const;
const ACTIONS = { forward: "task.forward", check: undefined, copyIn: "task.copy-in", copyOut: "task.copy-out" } as const;

export async function taskChannel(exchange: Exchange, { launched }: AgentFacts): Promise<void> {
  if (exchange.method !== "POST") throw new HttpError(405, "Only POST is allowed", { Allow: "POST" });
  const parameter = (name: string): string | undefined => exchange.target.query.get(name) ?? undefined;
  const request = readChannelRequest(parameter);
  const runId = parameter("container") ?? "";
  const { kind, ...subject } = request;
  const audit = (status: number, answer?: string): void => exchange.caller.audit?.(AUDITED_AS[kind], { value: runId, ...subject }, status, answer);
  exchange.claimStream();
  let channel: TaskChannel;
  try {
    if (launched === undefined) throw new MesarchError("refused", "this agent does not allow access to its tasks: see --allow-exec");
    channel = await launched.channel({ runId, request }, endSignal(exchange));
  } catch (thrown) {
    const error = toMesarchError(thrown);
    if (error.code === "internal") throw thrown;
    audit(errorTable[error.code].http, error.message);
    return exchange.answer(errorTable[error.code].http, encodeChannelError(error), { "Content-Type": JSON_TYPE });
  }
  audit(200);
  const action = ACTIONS[kind];
  if (action !== undefined) void exchange.caller.reportChange?.({ action, subject: "", task: runId });
  const headers = { "Content-Type": RECORDS_TYPE, "Message-Content-Type": PROTOBUF_TYPE };
  await exchange.respondWithStream(headers, recordsOf(relay(exchange, channel), PROTOBUF_TYPE));
}

/** The response lasts until both directions have ended, or one has failed. */
async function* relay(exchange: Exchange, channel: TaskChannel): AsyncGenerator<ProcessIO, void> {
  const input = (async (): Promise<void> => {
    for await (const chunk of exchange.chunks()) await channel.write(chunk);
    channel.end();
  })();
  // Its failure is reported after the output, which may explain it.
  input.catch(() => {});
  const record = (type: DataType, data: Uint8Array): ProcessIO => ({ type: ProcessIOType.DATA, data: { type, data } });
  try {
    for await (const data of channel.output) yield record(DataType.STDOUT, data);
    yield record(DataType.STDOUT, new Uint8Array());
    await input;
  } catch (error) {
    yield record(DataType.STDERR, Buffer.from(encodeChannelError(toMesarchError(error))));
  }
}

/** The agent's task endpoints, which masters call on behalf of browsers. */
import { systemClock } from "../../../util/async/clock.ts";
import { MesarchError, toMesarchError } from "../../../util/base/errors.ts";
import type { Caller } from "../../../core/model/access/caller.ts";
import { AGENT_HEADER, MAX_INPUT_BYTES, relayBounds, STREAM_HEARTBEAT_MS, type StreamRecord } from "../../../core/model/browser/task-relay.ts";
import type { AgentFacts } from "../../agent/agent-operator.ts";
import { LogReaders } from "../../agent/log-readers.ts";
import { logRecords, TaskInspector, type TaskSources } from "../../agent/task-inspector.ts";
import { endSignal, type Exchange } from "../exchange.ts";
import { withHeartbeats } from "../with-heartbeats.ts";
import { inertHeaders, sendFailure, sendValue, taskRequestOf } from "./responses.ts";

export interface AgentTasks extends TaskSources {
  /** Rejects if the caller may not read the logs of this launch. */
  readonly authorizeLogRead: (caller: Caller, launchId: string) => Promise<void>;
}

const HEARTBEAT: StreamRecord = { type: "heartbeat" };

export class AgentTaskEndpoint {
  readonly #tasks: AgentTasks;
  readonly #readers = new LogReaders(systemClock);

  constructor(tasks: AgentTasks) {
    this.#tasks = tasks;
  }

  /** `facts` is undefined while the agent is recovering. */
  async handle(exchange: Exchange, facts: AgentFacts | undefined): Promise<void> {
    const agentId = this.#tasks.agentId();
    const own = { [AGENT_HEADER]: agentId };
    try {
      if (facts === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
      // Another agent may have advertised this one's address.
      if ((exchange.target.query.get("agent") ?? agentId) !== agentId) throw new MesarchError("not_found", "this is a different agent");
      await this.#serve(exchange, facts, own);
    } catch (error) {
      // The client has left, which aborted the work for it.
      if (!exchange.isDisconnected) sendFailure(exchange, error, own);
    }
  }

  async #serve(exchange: Exchange, facts: AgentFacts, own: Readonly<Record<string, string>>): Promise<void> {
    const request = taskRequestOf(exchange);
    const { launchId, operation } = request;
    const inspector = new TaskInspector(facts, this.#tasks, exchange.caller, launchId);
    const headers = { ...inertHeaders(relayBounds[operation].contentType), ...own };
    const signal = endSignal(exchange);
    switch (request.operation) {
      case "log": {
        await this.#tasks.authorizeLogRead(exchange.caller, launchId);
        using reader = this.#readers.admit(exchange.consumer);
        return await exchange.parts(headers, lines(logRecords(this.#tasks.logs, request, AbortSignal.any([signal, reader.signal]))));
      }
      case "files":
        exchange.claimFile();
        return sendValue(exchange, await inspector.files(request.path), own);
      case "file":
        exchange.claimFile();
        return sendValue(exchange, await inspector.file(request.path, request.offset), own);
      case "download": {
        exchange.claimFile();
        await using file = await inspector.open(request.path);
        return await exchange.parts({ ...headers, "Content-Length": String(file.size) }, file.content());
      }
      case "usage":
        return sendValue(exchange, await inspector.usage(), own);
      case "terminal": {
        exchange.claimStream();
        const id = await inspector.openTerminal({ rows: request.rows, columns: request.columns });
        exchange.caller.audit?.("LAUNCH_NESTED_CONTAINER_SESSION", { launchId }, 200);
        void exchange.caller.reportChange?.({ action: "task.exec", subject: "", task: launchId });
        return exchange.respondWithStream(headers, lines(inspector.readTerminal(id, 0, signal)));
      }
      case "resume":
        exchange.claimStream();
        await inspector.authorizeResume(request.session, signal);
        return exchange.respondWithStream(headers, lines(inspector.readTerminal(request.session, request.offset, signal)));
      case "input": {
        const { session, rows, columns, offset } = request;
        await inspector.input(session, { rows, columns }, offset, await exchange.body(MAX_INPUT_BYTES));
        return sendValue(exchange, {}, own);
      }
      case "close":
        inspector.closeTerminal(request.session);
        return sendValue(exchange, {}, own);
    }
  }
}

/** Begins with a heartbeat, because the first output may come after hours. */
async function* lines(records: AsyncIterable<StreamRecord>): AsyncGenerator<Uint8Array, void> {
  const line = (record: StreamRecord): Uint8Array => Buffer.from(`${JSON.stringify(record)}\n`);
  yield line(HEARTBEAT);
  try {
    for await (const record of withHeartbeats(records, HEARTBEAT, STREAM_HEARTBEAT_MS, systemClock)) yield line(record);
  } catch (error) {
    const { code, message } = toMesarchError(error);
    if (code === "internal") throw error;
    yield line({ type: "error", code, message });
  }
}

/** Relays a caller's requests about a task to its agent, for browsers that cannot reach agents. Standbys serve it like the leader. */
import { systemClock } from "../../../util/async/clock.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { Shares } from "../../../util/base/shares.ts";
import { isLaunchId } from "../../../core/model/ids.ts";
import { pools } from "../../../core/model/bounds/pools.ts";
import { MAX_INPUT_BYTES, relayBounds } from "../../../core/model/browser/task-relay.ts";
import type { TaskSites } from "../../master/task-sites.ts";
import { endSignal, type Exchange } from "../exchange.ts";
import { AgentClient, type AgentClientOptions, AgentUnreachable } from "./agent-client.ts";
import { inertHeaders, sendFailure, sendValue, taskRequestOf } from "./responses.ts";

const BAD_GATEWAY = 502;

export class TaskRelay {
  readonly #agents: AgentClient;
  readonly #open = new Shares(pools.taskRelays, pools.taskRelaysPerConsumer);

  constructor(options: AgentClientOptions) {
    this.#agents = new AgentClient(options);
  }

  async handle(exchange: Exchange, sites: TaskSites): Promise<void> {
    const [, launchId = ""] = /^(\w+)\/access$/.exec(exchange.rest) ?? [];
    try {
      if (exchange.method === "GET" && isLaunchId(launchId)) sendValue(exchange, sites.denials(exchange.caller, launchId));
      else await this.#relay(exchange, sites);
    } catch (error) {
      // A stream that either side has left is routine. The client sees that it is incomplete.
      if (error instanceof MesarchError && exchange.hasResponded) return exchange.abort();
      sendFailure(exchange, error, {}, error instanceof AgentUnreachable ? BAD_GATEWAY : undefined);
    }
  }

  async #relay(exchange: Exchange, sites: TaskSites): Promise<void> {
    // Only a master's request to an agent has this parameter. An agent that advertises a master's address would cause a loop.
    if (exchange.target.query.has("agent")) throw new MesarchError("not_found", "this is a master, not an agent");
    const request = taskRequestOf(exchange);
    const { launchId, operation } = request;
    const { caller, consumer } = exchange;
    const agent = sites.authorize(caller, launchId, operation);
    if (!this.#open.tryAcquire(consumer)) {
      throw new MesarchError("exhausted", "this caller has too many logs, downloads and terminals open at this master", {
        remedy: "Close some of them, and try again.",
      });
    }
    const { contentType, maxMs } = relayBounds[operation];
    exchange.onEnd(() => this.#open.release(consumer));
    exchange.onEnd(systemClock.after(maxMs, () => exchange.abort()));
    const body = operation === "input" ? await exchange.body(MAX_INPUT_BYTES) : undefined;
    const { length, chunks } = await this.#agents.call({ agent, caller, request, body, signal: endSignal(exchange) });
    const headers = { ...inertHeaders(contentType), ...(length !== undefined && { "Content-Length": String(length) }) };
    if (operation === "terminal") caller.audit?.("openTerminal", { launchId }, 200);
    // An agent keeps little of a terminal's output for a resume, so a terminal waits for a slow reader.
    await (operation === "terminal" || operation === "resume"
      ? exchange.respondWithStream(inertHeaders(contentType), chunks)
      : exchange.parts(headers, chunks));
  }
}

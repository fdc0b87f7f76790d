/** Serves the operator service as JSON. `OperatorCalls` authorizes, audits and limits each call, as it does for gRPC. */
import type { Redactor } from "../../../core/model/redaction/fields.ts";
import { tasksForApi } from "../../../core/model/redaction/output.ts";
import { taskForPage } from "../../../core/model/redaction/tasks.ts";
import { MesarchError, toMesarchError } from "../../../util/base/errors.ts";
import { type ChangeKind, CHANGE_KINDS, type ChangeSummary } from "../../../core/model/browser/browser-api.ts";
import { pools } from "../../../core/model/bounds/pools.ts";
import type { OperatorRequest } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { BrowserService } from "../../master/browser-service.ts";
import type { ChangeFilter } from "../../master/change-feed.ts";
import type { LeaderViews } from "../../master/leader-views.ts";
import type { OperatorCalls } from "../../master/operator-calls.ts";
import { endSignal, type Exchange } from "../exchange.ts";
import { HttpError, notAllowed } from "../http-error.ts";
import { LeaderGate } from "../leader.ts";
import type { Relay } from "../relay.ts";
import { JSON_HEADERS, rawUnavailable } from "./cors.ts";
import { jsonLine, readCall } from "./json.ts";

const MAX_EVENTS = 50;
/** The depth of a row in `answer.value.tasks[]`, and of an event in `events[]`. */
const ROW_DEPTH = 4;
const EVENT_DEPTH = 2;

/** Even an admin's browser gets no secrets. The page of one task shows its command and labels on request. */
const ROW_REDACTORS: Readonly<Record<string, Redactor>> = { listTasks: tasksForApi, getTask: taskForPage };

interface Services {
  readonly operators: OperatorCalls;
  readonly browsers: BrowserService;
  readonly views: LeaderViews;
}

export class OperatorEndpoint {
  readonly #toLeader: LeaderGate;

  /** A standby always relays: a browser drops the token when it follows a redirect, and may be unable to reach the leader. */
  constructor(relay: Relay) {
    this.#toLeader = new LeaderGate(relay);
  }

  async handle(exchange: Exchange, services: Services): Promise<void> {
    if (exchange.rest === "events") return streamChanges(exchange, services.browsers);
    if (exchange.method !== "POST") throw notAllowed("POST");
    const stale = exchange.target.query.get("stale") ?? "false";
    if (stale !== "true" && stale !== "false") throw new MesarchError("invalid", "stale must be true or false");
    const call = readCall(exchange.rest, await jsonBody(exchange));
    const request: OperatorRequest = { allowStale: stale === "true", call };
    try {
      const response = await services.operators.call(request, exchange.caller, exchange.origin);
      await exchange.parts(JSON_HEADERS, jsonLine(response, ROW_DEPTH, ROW_REDACTORS[call.$case]));
    } catch (error) {
      if (toMesarchError(error).code !== "no_leader") throw error;
      await this.#relay(exchange, services.views);
    }
  }

  /** Nothing has reached the leader when this rejects, so the client can safely repeat even a command. */
  async #relay(exchange: Exchange, views: LeaderViews): Promise<void> {
    try {
      // A browser sends even a POST again if a reused connection closes without a response, and the next leader would execute it too.
      await this.#toLeader.answer(exchange, views, rawUnavailable(exchange, "the leader did not respond; the call may have taken effect"));
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      const message = error.status === 307 ? "This master is not the leader, and cannot relay the call now" : error.message;
      throw new MesarchError("no_leader", message, { remedy: views.view.obstacle ?? "Try again in a moment." });
    }
  }
}

/** A form cannot send this content type, and another origin's script can do so only after a preflight. */
export function jsonBody(exchange: Exchange): Promise<Buffer> {
  const [type = ""] = (exchange.header("content-type") ?? "").split(";");
  if (type.trim().toLowerCase() !== "application/json") throw new HttpError(415, "Send the body with Content-Type: application/json");
  return exchange.body(pools.smallRequestBytes);
}

async function streamChanges(exchange: Exchange, browsers: BrowserService): Promise<void> {
  if (exchange.method !== "GET") throw notAllowed("GET");
  const filter = readFilter(exchange.target.query);
  exchange.claimStream();
  const summaries = browsers.changes(exchange.caller, filter, exchange.scheme, endSignal(exchange));
  // The second header keeps nginx from buffering the stream.
  await exchange.respondWithStream({ "Content-Type": "application/x-ndjson", "X-Accel-Buffering": "no" }, lines(summaries));
}

async function* lines(summaries: AsyncIterable<ChangeSummary>): AsyncGenerator<Uint8Array, void> {
  for await (const summary of summaries) yield* jsonLine(summary, EVENT_DEPTH, tasksForApi);
}

function readFilter(query: URLSearchParams): ChangeFilter {
  const kinds = [...new Set((query.get("kinds") ?? "").split(",").filter(Boolean))] as ChangeKind[];
  const limit = query.get("limit") ?? "0";
  if (!kinds.every((kind) => CHANGE_KINDS.includes(kind))) throw new MesarchError("invalid", `kinds must be among ${CHANGE_KINDS.join(", ")}`);
  if (!/^\d+$/.test(limit) || Number(limit) > MAX_EVENTS) throw new MesarchError("invalid", `limit must be between 0 and ${MAX_EVENTS}`);
  return { kinds, id: query.get("id") ?? "", limit: Number(limit) };
}

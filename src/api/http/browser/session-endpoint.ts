/** Describes the caller, and issues and renews session tokens. Logging out is the operator call `endSession`, because it needs the leader. */
import { MesarchError } from "../../../util/base/errors.ts";
import type { BrowserSessions } from "../../../core/interfaces/browser-sessions.ts";
import type { SessionInfo, SessionToken } from "../../../core/model/browser/browser-api.ts";
import type { BrowserService } from "../../master/browser-service.ts";
import type { Exchange } from "../exchange.ts";
import { HttpError, notAllowed } from "../http-error.ts";
import { JSON_HEADERS } from "./cors.ts";
import { parseObject } from "./json.ts";
import { jsonBody } from "./operator-endpoint.ts";

/** `sessions` is undefined if this master authenticates no callers. */
export async function handleSession(exchange: Exchange, browsers: BrowserService, sessions: BrowserSessions | undefined): Promise<void> {
  if (exchange.rest !== "") throw new HttpError(404, `Not found: ${exchange.target.path}`);
  if (exchange.method !== "GET" && exchange.method !== "POST") throw notAllowed("GET, POST");
  const body = exchange.method === "GET" ? describe(exchange, browsers, sessions) : await logIn(exchange, browsers, sessions);
  exchange.answer(200, JSON.stringify(body), JSON_HEADERS);
}

function describe({ caller, scheme }: Exchange, browsers: BrowserService, sessions: BrowserSessions | undefined): SessionInfo {
  const login = sessions === undefined ? "none" : sessions.isRequired ? "required" : "optional";
  return { ...browsers.describe(caller, scheme), login, hasPasswords: sessions?.hasPasswords ?? false };
}

async function logIn(exchange: Exchange, browsers: BrowserService, sessions: BrowserSessions | undefined): Promise<SessionToken> {
  const { code } = parseObject(await jsonBody(exchange));
  if (sessions === undefined) throw new MesarchError("invalid", "this cluster has no logins: every caller may do everything");
  if (typeof code === "string") return sessions.redeem(code);
  const { caller } = exchange;
  if (caller.principal !== "" || caller.kind === "agent") browsers.requireViewer(caller);
  const issued = await sessions.issue(caller, exchange.header("authorization"));
  if (caller.session === undefined) caller.audit?.("logIn", undefined, 200);
  return issued;
}

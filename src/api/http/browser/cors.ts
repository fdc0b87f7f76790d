/** The headers and error responses of the routes that pages use. */
import { type ErrorCode, errorTable, type MesarchError } from "../../../util/base/errors.ts";
import type { ErrorBody } from "../../../core/model/browser/browser-api.ts";
import type { Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";

export const JSON_HEADERS: Readonly<Record<string, string>> = { "Content-Type": "application/json" };

/** A browser must not run a response of the API as a document or a script, nor cache it, nor embed it in another origin's page. */
const API_HEADERS = {
  "X-Content-Type-Options": "nosniff",
  "Content-Security-Policy": "default-src 'none'; frame-ancestors 'none'; sandbox",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Cache-Control": "no-store",
  Vary: "Origin",
};

const PREFLIGHT_HEADERS = {
  "Access-Control-Allow-Methods": "GET, POST, DELETE",
  "Access-Control-Allow-Headers": "Authorization, Content-Type",
  "Access-Control-Max-Age": "600",
};

/** There is no `Access-Control-Allow-Credentials`: another origin's page must send a token, and cannot use the browser's certificate. */
export function setBrowserHeaders(exchange: Exchange, allowedOrigin: string | undefined): void {
  exchange.setHeaders({ ...API_HEADERS, ...(allowedOrigin && { "Access-Control-Allow-Origin": allowedOrigin }) });
}

/** A preflight has no credentials, so it is answered before authentication. */
export function answerPreflight(exchange: Exchange, isAllowed: boolean): void {
  if (!isAllowed) throw new HttpError(403, "Only pages of this cluster's masters may call this API from another origin");
  exchange.answer(200, "", PREFLIGHT_HEADERS);
}

/** The challenge is not Basic, for which a browser would show its own dialog and then send the password with every request. */
export function sendJsonError(exchange: Exchange, error: HttpError | MesarchError): void {
  const isHttp = error instanceof HttpError;
  const status = isHttp ? error.status : errorTable[error.code].http;
  const body: ErrorBody = isHttp
    ? { code: codeOf(status), message: error.message }
    : { code: error.code, message: error.message, remedy: error.remedy };
  const challenge = status === 401 && { "WWW-Authenticate": 'Bearer realm="mesarch"' };
  exchange.answer(status, JSON.stringify(body), { ...(isHttp && error.headers), ...challenge, ...JSON_HEADERS }, error.message);
}

/** Returns the bytes of a complete 503 response, for a connection that has been taken over. */
export function rawUnavailable(exchange: Exchange, message: string): Buffer {
  const body = JSON.stringify({ code: "unavailable", message } satisfies ErrorBody);
  const headers = { ...exchange.addedHeaders, ...JSON_HEADERS, "Content-Length": Buffer.byteLength(body), Connection: "close" };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`HTTP/1.1 503 Service Unavailable\r\n${lines.join("")}\r\n${body}`);
}

function codeOf(status: number): ErrorCode {
  const codes = Object.keys(errorTable) as ErrorCode[];
  return codes.find((code) => errorTable[code].http === status) ?? (status < 500 ? "invalid" : "unavailable");
}

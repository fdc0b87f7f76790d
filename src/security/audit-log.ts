/** Audits changes and denied requests, as JSON lines in a dedicated file. Denials also go to the daemon's log. */
import { redactText } from "../util/base/redaction.ts";
import { ANONYMOUS } from "../core/model/access/caller.ts";
import type { ChangeEntry } from "../core/model/change-history.ts";
import type { ServerSecurity } from "../core/interfaces/server-security.ts";
import { LogFile } from "../telemetry/logs/log-file.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { Repeats } from "../telemetry/logs/repeats.ts";
import { entryForOutput } from "../wire/change-json.ts";

/** Caller-supplied strings and objects are truncated to this many characters. */
const MAX_FIELD_LENGTH = 2_000;

/** Auditing never blocks a call: lines that cannot be written are dropped, and their count is logged. Throws if the file cannot be opened. */
export function openAuditLog(
  path: string,
  log: Pick<Logger, "warn">,
  onRotation: (reopen: () => void) => void,
): NonNullable<ServerSecurity["audit"]> {
  const onDropped = (lines: number): void => log.warn("audit log lines were dropped: they could not be written", { lines });
  const file = new LogFile({ target: path, onDropped });
  onRotation(() => {
    try {
      file.reopen();
    } catch (error) {
      log.warn("the audit log cannot be reopened; its lines still go to the old file", { error });
    }
  });
  const repeats = new Repeats();
  return ({ principal, kind, holder, actor }, from) =>
    (what, on, code, answer = "", change) => {
      const target = truncated(on);
      // Repeated denials are coalesced, because a denied caller may retry many times a second.
      const key = JSON.stringify([principal, hostOf(from), what, target]);
      const repeated = isDenial(code) ? repeats.take(key, answer, performance.now()) : 0;
      if (repeated === undefined) return;
      const line = { time: new Date().toISOString(), principal, kind: kind ?? "anybody", from, what, on: target, code };
      const entry = {
        ...line,
        // The entry of a framework does not know the kind of its author.
        ...(change === undefined ? { holder, credential: actor?.credential } : { kind: undefined, ...entryForOutput(change) }),
        ...(answer && { answer: answer.slice(0, MAX_FIELD_LENGTH) }),
        ...(repeated > 0 && { repeated }),
      };
      file.write(`${redactText(JSON.stringify(entry))}\n`);
    };
}

/**
 * Wraps `audit` to also log denials. A repeated denial is logged once a minute, with the number of repeats.
 * With `unmapsIpv4`, both logs show `::ffff:192.0.2.1` as `192.0.2.1`.
 */
export function logDenials(log: Pick<Logger, "info">, audit: ServerSecurity["audit"], unmapsIpv4 = false): NonNullable<ServerSecurity["audit"]> {
  const repeats = new Repeats();
  return (caller, peer) => {
    const from = unmapsIpv4 ? peer.replace(/^::ffff:(?=\d+\.)/, "") : peer;
    const record = audit?.(caller, from);
    return (what, on, code, answer = "", change) => {
      record?.(what, on, code, answer, change);
      if (!isDenial(code)) return;
      const { principal, kind } = caller;
      // An unauthenticated caller can vary its request at will, so its denials share one key.
      const repeated = repeats.take(JSON.stringify([principal, hostOf(from), code === 401 || what]), "", performance.now());
      if (repeated === undefined) return;
      const why = answer.slice(0, MAX_FIELD_LENGTH);
      log.info("a caller was refused", { principal, kind: kind ?? "anybody", from, what, why, ...(repeated > 0 && { repeated }) });
    };
  };
}

/** Writes a line for each entry of the history of changes. It has the usual fields too, so that existing filters select it. */
export function auditEntries(audit: ServerSecurity["audit"], entries: readonly ChangeEntry[], code: number = 200): void {
  for (const entry of entries) audit?.({ principal: entry.team }, entry.address)(entry.action, { subject: entry.subject }, code, undefined, entry);
}

/** Adds auditing and the history of changes to a server's security settings, even if the server does not authenticate callers. */
export function audited(
  security: ServerSecurity | undefined,
  audit: ServerSecurity["audit"],
  reportChange?: ServerSecurity["reportChange"],
): ServerSecurity | undefined {
  return (audit ?? reportChange) === undefined ? security : { callerOf: () => ANONYMOUS, ...security, audit, reportChange };
}

function isDenial(code: number): boolean {
  return code === 401 || code === 403;
}

/** Strips the port, which differs for each connection. */
function hostOf(from: string): string {
  return from.replace(/:\d+$/, "");
}

function truncated(on: unknown): unknown {
  const text = JSON.stringify(on, jsonReplacer) ?? "";
  return text === "" ? undefined : text.length > MAX_FIELD_LENGTH ? `${text.slice(0, MAX_FIELD_LENGTH)}…` : JSON.parse(text);
}

function jsonReplacer(key: string, value: unknown): unknown {
  return key === "_unknownFields" ? undefined : typeof value === "bigint" ? Number(value) : value;
}

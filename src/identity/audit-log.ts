/** Who changed what, and who was refused: in a file of its own a line of JSON for each, and refusals in the log, too. */
import { ANONYMOUS } from "../model/caller.ts";
import type { DoorSecurity } from "../ports/door-security.ts";
import { LogFile } from "../telemetry/logs/log-file.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { Repeats } from "../telemetry/logs/repeats.ts";

/** Of a text or an object that a caller gave. */
const LONGEST = 2_000;

/** Never keeps a call waiting: what cannot be written is counted, and said in the log. Throws if the file cannot be opened. */
export function openAuditLog(path: string, log: Pick<Logger, "warn">, onRotation: (reopen: () => void) => void): NonNullable<DoorSecurity["audit"]> {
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
  return ({ principal, kind }, from) =>
    (what, on, code, answer = "") => {
      const about = bounded(on);
      // Who is refused may try again many times a second.
      const key = JSON.stringify([principal, hostOf(from), what, about]);
      const repeated = isRefusal(code) ? repeats.take(key, answer, performance.now()) : 0;
      if (repeated === undefined) return;
      const line = { time: new Date().toISOString(), principal, kind: kind ?? "anybody", from, what, on: about, code };
      file.write(`${JSON.stringify({ ...line, ...(answer && { answer: answer.slice(0, LONGEST) }), ...(repeated > 0 && { repeated }) })}\n`);
    };
}

/** Also tells the log of refusals: of what a caller asks again and again once a minute, with how often it came meanwhile. */
export function tellRefusals(log: Pick<Logger, "info">, audit: DoorSecurity["audit"]): NonNullable<DoorSecurity["audit"]> {
  const repeats = new Repeats();
  return (caller, from) => {
    const keep = audit?.(caller, from);
    return (what, on, code, answer = "") => {
      keep?.(what, on, code, answer);
      if (!isRefusal(code)) return;
      const { principal, kind } = caller;
      // Whom nobody knows may ask for anything, each time for something else.
      const repeated = repeats.take(JSON.stringify([principal, hostOf(from), code === 401 || what]), "", performance.now());
      if (repeated === undefined) return;
      const why = answer.slice(0, LONGEST);
      log.info("a caller was refused", { principal, kind: kind ?? "anybody", from, what, why, ...(repeated > 0 && { repeated }) });
    };
  };
}

/** The door of a daemon that keeps one. */
export function audited(door: DoorSecurity | undefined, audit: DoorSecurity["audit"]): DoorSecurity | undefined {
  return audit === undefined ? door : { callerOf: () => ANONYMOUS, ...door, audit };
}

function isRefusal(code: number): boolean {
  return code === 401 || code === 403;
}

/** Each connection has a port of its own. */
function hostOf(from: string): string {
  return from.replace(/:\d+$/, "");
}

function bounded(on: unknown): unknown {
  const text = JSON.stringify(on, plain) ?? "";
  return text === "" ? undefined : text.length > LONGEST ? `${text.slice(0, LONGEST)}…` : JSON.parse(text);
}

function plain(key: string, value: unknown): unknown {
  return key === "_unknownFields" ? undefined : typeof value === "bigint" ? Number(value) : value;
}

/** Asks for confirmation on a terminal. Scripts are never asked. */
import { MesarchError } from "../util/base/errors.ts";
import type { Io } from "./io.ts";

export function isInteractive({ stdin, stderr }: Io): boolean {
  return stdin.isTTY === true && stderr.isTTY === true;
}

/** Rejects unless the user answers yes. Resolves immediately without a terminal. */
export async function confirm(io: Io, question: string): Promise<void> {
  if (!isInteractive(io)) return;
  io.stderr.write(`${question} [y/N] `);
  let answer = "";
  for await (const chunk of io.stdin.read()) {
    answer += Buffer.from(chunk).toString();
    if (/[\r\n]/.test(answer)) break;
  }
  if (/^y(es)?$/i.test(answer.trim())) return;
  throw new MesarchError("invalid", "not confirmed; nothing was changed", { remedy: "To confirm without a question, add --yes." });
}

/** Reads a token from standard input, where other users of the host cannot see it. */
import { MesarchError } from "../../util/base/errors.ts";
import type { Io } from "../io.ts";

/** Limits how much of standard input is read as the token. */
const MAX_TOKEN_LENGTH = 65_536;

/** Rejects with `invalid` and this remedy if the input is empty. */
export async function tokenFromInput({ stdin, stderr }: Io, remedy: string): Promise<string> {
  if (stdin.isTTY) stderr.write("token: ");
  let text = "";
  for await (const part of stdin.read()) {
    text += Buffer.from(part).toString();
    if (text.includes("\n") || text.length > MAX_TOKEN_LENGTH) break;
  }
  if (text.trim() === "") throw new MesarchError("invalid", "no token was given", { remedy });
  return text.trim();
}

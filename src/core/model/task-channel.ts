/**
 * A channel is a stream of bytes in both directions between a client and something inside a task. The client posts to the agent,
 * with the request in the query, and writes its bytes as the body once it has the response's headers.
 *
 * The response has the records of a session. STDOUT is data, an empty STDOUT ends that direction, and STDERR is an error in JSON.
 */
import { type ErrorCode, errorTable, MesarchError } from "../../util/base/errors.ts";

export const CHANNEL_PATH = "/mesarch/v1/channel";

export type ChannelRequest =
  /** A TCP connection to a port of the task. */
  | { readonly kind: "forward"; readonly port: number }
  /** Fails as `forward` would before it connects, and has no data. */
  | { readonly kind: "check"; readonly port: number }
  /** The data is described in util/files/tree/records.ts. `name` is the source's name in a destination that is a directory. */
  | { readonly kind: "copyOut"; readonly path: string }
  | { readonly kind: "copyIn"; readonly path: string; readonly name: string };

const MAX_PATH_LENGTH = 4_096;
export const MAX_PORT = 65_535;

/** Throws `invalid`. */
export function readChannelRequest(parameter: (name: string) => string | undefined): ChannelRequest {
  const kind = parameter("kind");
  if (kind === "forward" || kind === "check") {
    const port = Number(parameter("port"));
    if (Number.isInteger(port) && port >= 1 && port <= MAX_PORT) return { kind, port };
    throw new MesarchError("invalid", `the port must be a number from 1 to ${MAX_PORT}`);
  }
  if (kind !== "copyOut" && kind !== "copyIn") throw new MesarchError("invalid", "this agent does not know this kind of channel");
  const [path = "", name = ""] = [parameter("path"), parameter("name")];
  if (path === "" || [path, name].some((text) => text.length > MAX_PATH_LENGTH || text.includes("\0"))) {
    throw new MesarchError("invalid", `a path must have 1 to ${MAX_PATH_LENGTH} characters, and no NUL`);
  }
  return kind === "copyOut" ? { kind, path } : { kind, path, name };
}

export function encodeChannelError({ code, message, remedy }: MesarchError): string {
  return JSON.stringify({ code, message, remedy });
}

/** Returns undefined for any other text. */
export function decodeChannelError(text: string): MesarchError | undefined {
  try {
    const { code, message, remedy } = JSON.parse(text) as { readonly code: ErrorCode; readonly message: string; readonly remedy?: string };
    return Object.hasOwn(errorTable, code) ? new MesarchError(code, message, { remedy }) : undefined;
  } catch {
    return undefined;
  }
}

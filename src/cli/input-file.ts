/** Reads a file that a command sends to the cluster. */
import { createReadStream } from "node:fs";
import { MesarchError } from "../util/base/errors.ts";
import { fileTrouble } from "../util/base/file-errors.ts";
import { readBody } from "../util/net/read-body.ts";
import type { Io } from "./io.ts";

/** The path `-` is standard input. Rejects with "invalid", and calls the file `fileName`. */
export async function readInput(path: string, io: Io, maxBytes: number, fileName: string = path): Promise<Buffer> {
  const name = path === "-" ? "standard input" : fileName;
  const { bytes, isTruncated } = await readBody(path === "-" ? io.stdin.read() : createReadStream(path), maxBytes).catch((error: unknown) => {
    throw new MesarchError("invalid", `${name} cannot be read: ${fileTrouble(error)}`);
  });
  if (isTruncated) throw new MesarchError("invalid", `${name} is larger than ${maxBytes / 1024} KiB`);
  return bytes;
}

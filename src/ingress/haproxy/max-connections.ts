/**
 * The number of clients that HAProxy serves at a time. By itself, it would first reserve a file descriptor for the check of each server,
 * and refuse to start with many instances. But these checks almost never run.
 */
import { availableParallelism } from "node:os";
import { openFileLimit } from "../../util/files/open-files.ts";
import { MAX_DESCRIPTORS } from "../capacity.ts";

const RESERVED_FILES = 64;
/** Each thread has a poller and a pipe. */
const FILES_PER_THREAD = 3;
const MIN_CONNECTIONS = 100;

export function maxConnections(portCount: number): number {
  // HAProxy inherits the limit of this process.
  const maxFiles = Math.min(MAX_DESCRIPTORS, openFileLimit());
  // A port has a socket for each address family, and a client has a second one to its instance.
  const available = maxFiles - RESERVED_FILES - FILES_PER_THREAD * availableParallelism() - 2 * portCount;
  return Math.max(MIN_CONNECTIONS, Math.floor(available / 2));
}

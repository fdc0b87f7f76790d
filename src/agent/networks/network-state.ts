/** The on-disk state of a run's networks. It is written before each step, so that a killed process leaves no unrecorded resources. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "../../util/files/replace-file.ts";
import type { Attachment } from "./plugins.ts";

export interface NetworkState {
  /** The attachments that have been started, whether or not they are complete. */
  readonly attachments: readonly Attachment[];
  /** Whether all requested networks are attached. */
  readonly isJoined: boolean;
}

const NAME = "attachments";

/** Only the owner can read the file, because configurations may hold passwords. Rejects with a system error. */
export async function writeNetworkState(directory: string, state: NetworkState): Promise<void> {
  await replaceFile(join(directory, NAME), JSON.stringify(state), { mode: 0o600 });
}

/** Returns an empty state if the file is missing, or was left incomplete by a power failure. */
export async function readNetworkState(directory: string): Promise<NetworkState> {
  try {
    return JSON.parse(await readFile(join(directory, NAME), "utf8")) as NetworkState;
  } catch (error) {
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === "ENOENT") return { attachments: [], isJoined: false };
    throw error;
  }
}

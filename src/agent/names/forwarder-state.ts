/** Stores the settings that the forwarder needs after a restart without masters. `mesarch doctor` reads them, too. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import type { KnownServer } from "./known-servers.ts";

export interface Problem {
  readonly message: string;
  readonly remedy?: string | undefined;
}

export interface ForwarderState {
  servers: readonly KnownServer[];
  /** One of the servers has responded to this host, so no firewall is in the way. */
  hasReachedServer?: boolean;
  /** The addresses of the cluster network, if it is enabled. */
  clusterRange?: string | undefined;
  /** The subnets that may send queries, by the names of their container networks. */
  readonly subnets: Record<string, readonly string[]>;
  /** The keys are `forwarder`, `host`, `update`, `tables`, and those of `subnets`. */
  readonly problems: Record<string, Problem>;
}

export const emptyState = (): ForwarderState => ({ servers: [], subnets: {}, problems: {} });

/** Returns undefined if the forwarder was never needed. A damaged file counts as empty. Rejects with a system error. */
export async function readForwarderState(directory: string): Promise<ForwarderState | undefined> {
  try {
    return { ...emptyState(), ...(JSON.parse(await readFile(join(directory, "state.json"), "utf8")) as ForwarderState) };
  } catch (error) {
    if (error instanceof SyntaxError) return emptyState();
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** The directory's mode also protects Unbound's control socket below it. */
export async function writeForwarderState(directory: string, state: ForwarderState): Promise<void> {
  await makeDirectory(directory, 0o700);
  await replaceFile(join(directory, "state.json"), JSON.stringify(state), { isDurable: true });
}

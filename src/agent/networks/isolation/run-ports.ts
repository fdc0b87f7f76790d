/** Knows the bridge ports of all runs, including those of earlier agent processes. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { isNamespace } from "../namespace.ts";
import { readNetworkState } from "../network-state.ts";
import { namespaceIn } from "../run-networks.ts";
import { type BridgePort, bridgePortsOf } from "./ports.ts";

/** Calls must not overlap. */
export class RunPorts {
  readonly #directory: string;
  readonly #byRun = new Map<string, readonly BridgePort[]>();
  #hasAdopted = false;

  /** `directory` holds the networks of all runs. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** By run id. No two ports have the same address. */
  async all(): Promise<ReadonlyMap<string, readonly BridgePort[]>> {
    if (this.#hasAdopted) return this.#byRun;
    const runIds = await readdir(this.#directory).catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? [] : Promise.reject(error)));
    // A port that cannot be identified gets no rules, and so cannot reach the containers that have some.
    for (const runId of runIds) await this.read(runId).catch((error: unknown) => (error instanceof MesarchError ? [] : Promise.reject(error)));
    this.#hasAdopted = true;
    return this.#byRun;
  }

  /** Call it after a run has joined or left its networks. Returns its ports. Rejects with `unavailable` or a system error. */
  async read(runId: string): Promise<readonly BridgePort[]> {
    const directory = join(this.#directory, runId);
    const { attachments, isJoined } = await readNetworkState(directory);
    const ports = isJoined && (await isNamespace(namespaceIn(directory))) ? bridgePortsOf(attachments) : [];
    // A run that is still leaving may already have released its address.
    const isReplaced = (other: BridgePort): boolean => ports.some(({ address, device }) => address === other.address || device === other.device);
    for (const [otherId, others] of this.#byRun) if (otherId === runId || others.some(isReplaced)) this.#byRun.delete(otherId);
    if (ports.length > 0) this.#byRun.set(runId, ports);
    return ports;
  }

  /** Call it after a time in which changes were not read. */
  forget(): void {
    this.#byRun.clear();
    this.#hasAdopted = false;
  }
}

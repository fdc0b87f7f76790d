/**
 * The names that only one container resolves. Unbound chooses a view by the source address of a query.
 *
 * A reload drops the lookups in progress. So empty views exist in advance for blocks of addresses, and are filled through the control
 * socket. Each view that has names also has a file, which Unbound reads when it starts or reloads:
 *
 *     <Unbound's directory>/views/<address>.conf     its first line is a comment with the container's network namespace
 */
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { isNamespace } from "../networks/namespace.ts";
import { subnetOf } from "./container-path.ts";
import { VIEWS_DIRECTORY } from "./unbound-config.ts";
import { UnboundProcess } from "./unbound-process.ts";
import { viewCommands, viewConfig, type ViewRecords } from "./view-records.ts";

const SUFFIX = ".conf";

export class Views {
  readonly #directory: string;
  readonly #unbound: UnboundProcess;
  /** The addresses that have a file. */
  readonly #addresses = new Set<string>();
  /** The records that are stored, but that the running Unbound may lack. */
  readonly #unsent = new Map<string, ViewRecords>();
  readonly #queue = new KeyedQueue();
  #blocks: readonly string[] = [];

  constructor(unboundDirectory: string, signal: AbortSignal) {
    this.#directory = join(unboundDirectory, VIEWS_DIRECTORY);
    this.#unbound = new UnboundProcess(unboundDirectory, signal);
  }

  /** The /24 subnets that need views. An unused one is dropped only when another is added, which needs a reload anyway. */
  get blocks(): readonly string[] {
    return this.#blocks;
  }

  /** Removes the files of containers that no longer exist, as after a reboot. Call it before Unbound is first configured. */
  async recover(): Promise<void> {
    for (const name of await readdir(this.#directory).catch(() => [])) {
      const path = join(this.#directory, name);
      const [comment = ""] = (await readFile(path, "utf8")).split("\n", 1);
      if (name.endsWith(SUFFIX) && (await isNamespace(comment.slice("# ".length)))) this.#add(name.slice(0, -SUFFIX.length));
      else await rm(path);
    }
  }

  /** Returns whether `blocks` has changed. Rejects with a system error. Call `send` afterwards. */
  async store(address: string, namespace: string, records: ViewRecords): Promise<boolean> {
    // Unbound may be reloading as its own user, and exits if it cannot read a file.
    await replaceFile(this.#pathOf(address), `# ${namespace}\n${viewConfig(records)}`, { mode: 0o644 });
    this.#unsent.set(address, records);
    return this.#add(address);
  }

  /**
   * Do not call it during a start or a reload: Unbound exits if a file that it has listed is gone.
   * Rejects with a system error. If Unbound does not respond, `sendAll` empties the view later.
   */
  async clear(address: string): Promise<void> {
    if (!this.#addresses.has(address)) return;
    await rm(this.#pathOf(address), { force: true });
    this.#addresses.delete(address);
    this.#unsent.set(address, new Map());
    await this.send(address).catch(() => {});
  }

  /** Brings the running Unbound up to date. Does nothing if it is not running, because it will read the file. */
  async send(address: string): Promise<void> {
    try {
      await this.#queue.run(address, () => this.#send(address));
    } catch (error) {
      if (!["ENOENT", "ECONNREFUSED"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
  }

  /** Repeats what has failed. Call it before a container uses the forwarder, because its address may have had another owner. */
  async sendAll(): Promise<void> {
    for (const address of [...this.#unsent.keys()]) await this.send(address);
  }

  async #send(address: string): Promise<void> {
    const records = this.#unsent.get(address);
    if (records === undefined) return;
    const [zones = "", data = ""] = await this.#unbound.commands([`view_list_local_zones ${address}`, `view_list_local_data ${address}`]);
    // The reload that adds a missing view also reads its file.
    const batches = zones.startsWith("no view") ? [] : viewCommands(address, { zones, data }, records);
    for (const batch of batches) {
      const failure = (await this.#unbound.commands(batch)).find((reply) => !reply.startsWith("ok") && !reply.startsWith("added"));
      if (failure !== undefined) throw new MesarchError("unavailable", `Unbound rejected a container's names: ${printable(failure.slice(0, 200))}`);
    }
    if (this.#unsent.get(address) === records) this.#unsent.delete(address);
  }

  #add(address: string): boolean {
    this.#addresses.add(address);
    if (this.#blocks.includes(subnetOf(address, 24))) return false;
    this.#blocks = [...new Set(Array.from(this.#addresses, (each) => subnetOf(each, 24)))];
    return true;
  }

  #pathOf(address: string): string {
    return join(this.#directory, `${address}${SUFFIX}`);
  }
}

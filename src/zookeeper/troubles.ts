/** What keeps this master from publishing: told once, then counted until it is over. */
import type { Clock } from "../async/clock.ts";
import { connectionTrouble } from "../base/connection-trouble.ts";
import { errorChain, MesarchError } from "../base/errors.ts";
import type { ZooKeeperAccess } from "../model/zookeeper-url.ts";
import type { Logger } from "../telemetry/logs/logger.ts";

/** What lasts is told again after this; another kind of trouble at once. */
const REMIND_MS = 10 * 60_000;

export class Troubles {
  readonly #url: ZooKeeperAccess;
  readonly #log: Logger;
  readonly #clock: Clock;
  /** What each server said since one could be used. */
  readonly #servers = new Map<string, string>();
  #told: { readonly code: unknown; readonly at: number } | undefined;
  #attempts = 0;

  constructor({ url, log, clock }: { readonly url: ZooKeeperAccess; readonly log: Logger; readonly clock: Clock }) {
    this.#url = url;
    this.#log = log;
    this.#clock = clock;
  }

  /** The others may still do. */
  serverFailed(server: string, error: unknown): void {
    const [said] = errorChain(error).slice(-1);
    this.#servers.set(server, connectionTrouble(said!) ?? `cannot be used (${said})`);
    if (this.#servers.size < this.#url.servers.length) return;
    // In the order of the URL, so that the same trouble is the same text.
    const all = this.#url.servers.map((each) => `${each} ${this.#servers.get(each)}`).join("; ");
    this.#tell(new MesarchError("unavailable", all, { remedy: `Start ZooKeeper, or correct --zk${this.#url.tls ? " or --zk-ca" : ""}.` }));
  }

  refused(error: unknown): void {
    this.#tell(error);
  }

  /** A node that no master of this cluster wrote stands before all others. */
  strangerLeads(name: string): void {
    const error = new MesarchError("conflict", `${this.#url.path}/${name} was not written by a master of this cluster`, {
      remedy: "If it does not disappear within a minute, delete it, or choose another path in --zk.",
    });
    this.#log.warn("clients that look in ZooKeeper are sent to a master of another cluster", { error });
  }

  areOver(): void {
    this.#servers.clear();
    if (this.#attempts > 0) this.#log.info("this master is published in ZooKeeper again", { attempts: this.#attempts });
    this.#attempts = 0;
    this.#told = undefined;
  }

  #tell(error: unknown): void {
    this.#attempts += 1;
    const [code, at] = [error instanceof Error && "code" in error ? error.code : undefined, this.#clock.now()];
    if (this.#told !== undefined && this.#told.code === code && at - this.#told.at < REMIND_MS) return;
    this.#told = { code, at };
    this.#log.warn("this master cannot be published in ZooKeeper, where clients of Mesos look for the leader", { error, attempts: this.#attempts });
  }
}

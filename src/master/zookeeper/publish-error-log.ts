/** Logs the errors that prevent publishing. An error is logged once, and further attempts are only counted until publishing recovers. */
import type { Clock } from "../../util/async/clock.ts";
import { describeConnectionError } from "../../util/base/connection-errors.ts";
import { errorChain, MesarchError } from "../../util/base/errors.ts";
import type { ZooKeeperAccess } from "../../core/model/zookeeper-url.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";

/** A persistent error is logged again after this interval. An error with a different code is logged immediately. */
const REMIND_MS = 10 * 60_000;

export class PublishErrorLog {
  readonly #url: ZooKeeperAccess;
  readonly #log: Logger;
  readonly #clock: Clock;
  /** The last error of each server since the last success. */
  readonly #servers = new Map<string, string>();
  #lastLogged: { readonly code: unknown; readonly at: number } | undefined;
  #attempts = 0;

  constructor({ url, log, clock }: { readonly url: ZooKeeperAccess; readonly log: Logger; readonly clock: Clock }) {
    this.#url = url;
    this.#log = log;
    this.#clock = clock;
  }

  /** Logs only when all servers have failed, because another one may still work. */
  serverFailed(server: string, error: unknown): void {
    const [cause] = errorChain(error).slice(-1);
    this.#servers.set(server, describeConnectionError(cause!) ?? `cannot be used (${cause})`);
    if (this.#servers.size < this.#url.servers.length) return;
    // Use the order of the URL, so that the same failures always give the same message.
    const all = this.#url.servers.map((each) => `${each} ${this.#servers.get(each)}`).join("; ");
    this.#report(new MesarchError("unavailable", all, { remedy: `Start ZooKeeper, or correct --zk${this.#url.tls ? " or --zk-ca" : ""}.` }));
  }

  refused(error: unknown): void {
    this.#report(error);
  }

  /** Warns that the first node was not written by a master of this cluster. */
  foreignNodeIsFirst(name: string): void {
    const error = new MesarchError("conflict", `${this.#url.path}/${name} was not written by a master of this cluster`, {
      remedy: "If it does not disappear within a minute, delete it, or choose another path in --zk.",
    });
    this.#log.warn("clients that look in ZooKeeper are sent to a master of another cluster", { error });
  }

  recovered(): void {
    this.#servers.clear();
    if (this.#attempts > 0) this.#log.info("this master is published in ZooKeeper again", { attempts: this.#attempts });
    this.#attempts = 0;
    this.#lastLogged = undefined;
  }

  #report(error: unknown): void {
    this.#attempts += 1;
    const [code, at] = [error instanceof Error && "code" in error ? error.code : undefined, this.#clock.now()];
    if (this.#lastLogged !== undefined && this.#lastLogged.code === code && at - this.#lastLogged.at < REMIND_MS) return;
    this.#lastLogged = { code, at };
    this.#log.warn("this master cannot be published in ZooKeeper, where clients of Mesos look for the leader", { error, attempts: this.#attempts });
  }
}

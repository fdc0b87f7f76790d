/**
 * Publishes the leader in ZooKeeper as Mesos does, for clients that can only discover it there. The election does not depend on
 * ZooKeeper, and no master ever waits for the publication.
 */
import { abortable, anySignal, delay, withDeadline } from "../../util/async/abort.ts";
import { backoff } from "../../util/base/backoff.ts";
import type { Clock } from "../../util/async/clock.ts";
import { Wakeup } from "../../util/async/wakeup.ts";
import { NO_EPOCH } from "../../util/base/epoch.ts";
import type { Random } from "../../util/base/random.ts";
import { sharedPathWarning } from "../../core/model/client-warnings.ts";
import { masterInfo } from "../../core/model/master-info.ts";
import { masterInfoForSchedulers } from "../../core/model/older-clients.ts";
import type { ZooKeeperAccess } from "../../core/model/zookeeper-url.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import { type Address, MasterInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { encodeJson } from "../../wire/json/index.ts";
import { Connection, SessionExpired } from "./connection.ts";
import { Folder } from "./folder.ts";
import { type Leader, type Member, memberId, nextAction } from "./node-order.ts";
import type { Session } from "./protocol.ts";
import { PublishErrorLog } from "./publish-error-log.ts";

export interface PublisherOptions {
  readonly url: ZooKeeperAccess;
  /** The HTTP API of this master. */
  readonly self: Address;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** This master's view of its cluster. */
export interface PublisherView {
  /** Empty until the id is known. */
  readonly clusterId: string;
  /** Undefined if there is no leader, or if the leader has no HTTP API. */
  readonly leader?: (Leader & { readonly http: Address }) | undefined;
}

/** The same as in Mesos. The next leader removes the nodes of a dead master before its session expires. */
const SESSION_TIMEOUT_MS = 10_000;
/** A standby gives the leader this long to correct a wrong order. */
const LEADER_GRACE_MS = 1_000;
/** The minimum interval between two checks, however often the nodes change. */
const MIN_CHECK_INTERVAL_MS = 50;
/** The longest time that a stopping master waits for the next leader to be published. */
const SUCCESSOR_TIMEOUT_MS = 500;
/** Bounds one reconciliation, because other masters may keep changing the nodes. Putting a leader first takes two changes. */
const MAX_ROUNDS = 5;
/** The delay before a rejected request is retried. */
const RETRY_DELAY_MS = 5_000;

export class Publisher {
  readonly #options: PublisherOptions;
  readonly #wakeup: Wakeup;
  #view: PublisherView = { clusterId: "" };
  readonly #errors: PublishErrorLog;
  #conflict: Warning | undefined;
  /** The backoff delays between connection attempts. Reset after each success. */
  #backoff: Iterator<number, never>;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#errors = new PublishErrorLog(options);
    this.#wakeup = new Wakeup(options.clock);
    this.#backoff = this.#newBackoff();
  }

  /** Set while this master stays out of the path, because another cluster uses it. */
  get conflict(): Warning | undefined {
    return this.#conflict;
  }

  update(view: PublisherView): void {
    this.#view = view;
    this.#wakeup.notify();
  }

  /** Publishes until the signal aborts, and then removes this master from ZooKeeper. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#options;
    const { servers, credentials, tls } = this.#options.url;
    let session: Session | undefined;
    let failures = 0;
    for (let turn = Math.floor(random.uniform() * servers.length); !signal.aborted; turn += 1) {
      const server = servers[turn % servers.length]!;
      try {
        using connection = await Connection.open({ server, credentials, tls, timeoutMs: SESSION_TIMEOUT_MS, clock }, session, signal);
        session = connection.session;
        await this.#maintain(connection, signal);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof SessionExpired) session = undefined;
        else {
          this.#errors.serverFailed(server, error);
          failures += 1;
          // Back off only after all servers have been tried, because any of them may work.
          if (failures % servers.length === 0) await delay(this.#backoff.next().value, signal, clock).catch(() => {});
        }
      }
    }
  }

  /** Keeps the order of the nodes correct while the connection lasts. Closes the session when the signal aborts. */
  async #maintain(connection: Connection, signal: AbortSignal): Promise<void> {
    const { clock, url } = this.#options;
    // With credentials, everyone may still read the nodes, but only masters may change them.
    const folder = new Folder(connection, url.path, url.credentials === undefined ? "open" : "creators");
    connection.onEvent = () => this.#wakeup.notify();
    using either = anySignal([signal, connection.closed]);
    let wrongSince = Infinity;
    while (!either.signal.aborted) {
      let pause = RETRY_DELAY_MS;
      try {
        const state = await abortable(this.#reconcile(folder, clock.now() - wrongSince >= LEADER_GRACE_MS), either.signal);
        wrongSince = state === "right" ? Infinity : Math.min(wrongSince, clock.now());
        pause = wrongSince + LEADER_GRACE_MS - clock.now();
        this.#errors.recovered();
        this.#backoff = this.#newBackoff();
      } catch (error) {
        if (either.signal.aborted) break;
        this.#errors.refused(error);
      }
      await delay(MIN_CHECK_INTERVAL_MS, either.signal, clock).catch(() => {});
      await this.#wakeup.wait(pause, either.signal);
    }
    if (!signal.aborted) throw connection.closed.reason;
    await this.#waitForSuccessor(folder).catch(() => {});
    await connection.endSession();
  }

  /** A stopping leader keeps its node until its successor is first. Otherwise clients would follow whichever standby is next in line. */
  async #waitForSuccessor(folder: Folder): Promise<void> {
    const { clock } = this.#options;
    using deadline = withDeadline(undefined, SUCCESSOR_TIMEOUT_MS, clock);
    for (const { signal } = deadline; ; await delay(MIN_CHECK_INTERVAL_MS, signal, clock)) {
      const members = await abortable(folder.members(this.#view.clusterId), signal);
      if (members?.[0]?.isOwn === false || members?.every(({ isOwn }) => isOwn) === true) return;
    }
  }

  /** Compares the nodes with this master's view of the cluster, and corrects them one change at a time. */
  async #reconcile(folder: Folder, hasWaited: boolean): Promise<"right" | "wait"> {
    for (let round = 0; round < MAX_ROUNDS; round += 1) {
      const view = this.#view;
      const members = await folder.members(view.clusterId);
      if (members === undefined) continue;
      if (view.clusterId !== "") this.#reportForeignNodes(members);
      const action = nextAction(members, view.leader, hasWaited);
      if (typeof action === "string") return action;
      if ("remove" in action) await folder.remove(action.remove);
      else await folder.add(this.#describe(action.add, view));
    }
    return "wait";
  }

  #reportForeignNodes(members: readonly Member[]): void {
    const { url, log } = this.#options;
    const [first] = members;
    const foreign = members.find(({ isForeignMaster }) => isForeignMaster === true);
    if (foreign === undefined) {
      if (this.#conflict !== undefined) log.info("the other cluster has left the path in ZooKeeper");
      this.#conflict = undefined;
      if (first !== undefined && first.epoch === undefined) this.#errors.foreignNodeIsFirst(first.name);
    } else if (this.#conflict === undefined) {
      this.#conflict = sharedPathWarning(url.path);
      log.warn(this.#conflict.message, { node: foreign.name, remedy: this.#conflict.remedy });
    }
  }

  #newBackoff(): Iterator<number, never> {
    return backoff({ baseMs: 100, maxMs: 2_000, random: () => this.#options.random.uniform() });
  }

  #describe(kind: "leader" | "candidate", { clusterId, leader }: PublisherView): string {
    const [epoch, http] = kind === "leader" ? [leader!.epoch, leader!.http] : [NO_EPOCH, this.#options.self];
    const info = masterInfo(memberId(clusterId, epoch), { address: "", http });
    if (kind === "leader") this.#options.log.info("publishing the leader in ZooKeeper", { leader: info.pid });
    return encodeJson(MasterInfo, masterInfoForSchedulers(info));
  }
}

/**
 * Tells clients that know nothing but ZooKeeper who leads, the way Mesos does. The election never depends on it: whatever
 * ZooKeeper does, no master waits for this.
 */
import { abortable, anySignal, delay, withDeadline } from "../async/abort.ts";
import { backoff } from "../async/backoff.ts";
import type { Clock } from "../async/clock.ts";
import { Nudge } from "../async/nudge.ts";
import { NO_EPOCH } from "../base/epoch.ts";
import type { Random } from "../base/random.ts";
import { masterInfo } from "../model/master-info.ts";
import type { ZooKeeperAccess } from "../model/zookeeper-url.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { type Address, MasterInfo } from "../wire/gen/mesos/v1/mesos.ts";
import { encodeJson } from "../wire/json/index.ts";
import { Connection, SessionExpired } from "./connection.ts";
import { Folder } from "./folder.ts";
import { type Leader, memberId, review } from "./order.ts";
import type { Session } from "./protocol.ts";
import { Troubles } from "./troubles.ts";

export interface PublisherOptions {
  readonly url: ZooKeeperAccess;
  /** The HTTP API of this master. */
  readonly self: Address;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** What this master knows of its cluster. */
export interface Standing {
  /** Empty while it is not known. */
  readonly clusterId: string;
  /** Undefined while nobody leads, or nobody who has an HTTP API. */
  readonly leader?: (Leader & { readonly http: Address }) | undefined;
}

/** As in Mesos. What a dead master leaves behind is removed sooner, by the next leader. */
const SESSION_MS = 10_000;
/** A wrong order is left to the leader for this long. */
const PATIENCE_MS = 1_000;
/** From one look to the next, whatever goes on there. */
const CALM_MS = 50;
/** Longest wait of a master that stops for the next leader to be published. */
const FAREWELL_MS = 500;
/** Others may change it all the time; it takes two changes to put a leader first. */
const MAX_LOOKS = 5;
/** What was refused is not tried again before this. */
const REFUSED_MS = 5_000;

export class Publisher {
  readonly #options: PublisherOptions;
  readonly #news: Nudge;
  #standing: Standing = { clusterId: "" };
  readonly #troubles: Troubles;
  /** Between attempts, since one succeeded. */
  #pauses: Iterator<number, never>;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#troubles = new Troubles(options);
    this.#news = new Nudge(options.clock);
    this.#pauses = this.#pausing();
  }

  know(standing: Standing): void {
    this.#standing = standing;
    this.#news.give();
  }

  /** Publishes until the signal fires; then this master disappears from ZooKeeper. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#options;
    const { servers, credentials, tls } = this.#options.url;
    let session: Session | undefined;
    let failures = 0;
    for (let turn = Math.floor(random.uniform() * servers.length); !signal.aborted; turn += 1) {
      const server = servers[turn % servers.length]!;
      try {
        using connection = await Connection.open({ server, credentials, tls, timeoutMs: SESSION_MS, clock }, session, signal);
        session = connection.session;
        await this.#tend(connection, signal);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof SessionExpired) session = undefined;
        else {
          this.#troubles.serverFailed(server, error);
          failures += 1;
          // Each of them may be the one that works.
          if (failures % servers.length === 0) await delay(this.#pauses.next().value, signal, clock).catch(() => {});
        }
      }
    }
  }

  /** Keeps the order right for as long as the connection lasts; ends the session when the signal fires. */
  async #tend(connection: Connection, signal: AbortSignal): Promise<void> {
    const { clock, url } = this.#options;
    // Credentials are there to keep others from changing what all may read.
    const folder = new Folder(connection, url.path, url.credentials === undefined ? "open" : "creators");
    connection.onEvent = () => this.#news.give();
    using either = anySignal([signal, connection.over]);
    let wrongSince = Infinity;
    while (!either.signal.aborted) {
      let pause = REFUSED_MS;
      try {
        const state = await abortable(this.#settle(folder, clock.now() - wrongSince >= PATIENCE_MS), either.signal);
        wrongSince = state === "right" ? Infinity : Math.min(wrongSince, clock.now());
        pause = wrongSince + PATIENCE_MS - clock.now();
        this.#troubles.areOver();
        this.#pauses = this.#pausing();
      } catch (error) {
        if (either.signal.aborted) break;
        this.#troubles.refused(error);
      }
      await delay(CALM_MS, either.signal, clock).catch(() => {});
      await this.#news.wait(pause, either.signal);
    }
    if (!signal.aborted) throw connection.over.reason;
    await this.#untilFollowed(folder).catch(() => {});
    await connection.endSession();
  }

  /** Whoever led leaves once the next leader stands before it: until then clients would be sent to whichever master is next in line. */
  async #untilFollowed(folder: Folder): Promise<void> {
    const { clock } = this.#options;
    using deadline = withDeadline(undefined, FAREWELL_MS, clock);
    for (const { signal } = deadline; ; await delay(CALM_MS, signal, clock)) {
      const members = await abortable(folder.members(this.#standing.clusterId), signal);
      if (members?.[0]?.isOwn === false || members?.every(({ isOwn }) => isOwn) === true) return;
    }
  }

  /** Compares what is there with what this master knows, and corrects it, one change after the other. */
  async #settle(folder: Folder, hasWaited: boolean): Promise<"right" | "wait"> {
    for (let looks = 0; looks < MAX_LOOKS; looks += 1) {
      const standing = this.#standing;
      const members = await folder.members(standing.clusterId);
      if (members === undefined) continue;
      const [first] = members;
      if (standing.clusterId !== "" && first !== undefined && first.epoch === undefined) this.#troubles.strangerLeads(first.name);
      const finding = review(members, standing.leader, hasWaited);
      if (typeof finding === "string") return finding;
      if ("remove" in finding) await folder.remove(finding.remove);
      else await folder.add(this.#describe(finding.add, standing));
    }
    return "wait";
  }

  #pausing(): Iterator<number, never> {
    return backoff({ baseMs: 100, maxMs: 2_000, random: () => this.#options.random.uniform() });
  }

  #describe(kind: "leader" | "candidate", { clusterId, leader }: Standing): string {
    const [epoch, http] = kind === "leader" ? [leader!.epoch, leader!.http] : [NO_EPOCH, this.#options.self];
    const info = masterInfo(memberId(clusterId, epoch), { address: "", http });
    if (kind === "leader") this.#options.log.info("publishing the leader in ZooKeeper", { leader: info.pid });
    return encodeJson(MasterInfo, info);
  }
}

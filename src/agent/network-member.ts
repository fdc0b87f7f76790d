/** Applies the leader's updates of the cluster network to the host, one at a time, and reports what the host has (19.5). */
import { completeUpdate, membershipAfter, routesDigest } from "../core/agent/cluster-network.ts";
import type { Membership, NetworkHost } from "../core/interfaces/network-host.ts";
import { RANGE_FULL, settingsError, subnetText } from "../core/model/network/cluster-network.ts";
import { lacksProtection } from "../core/model/network/network-protection.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { delay } from "../util/async/abort.ts";
import type { Clock } from "../util/async/clock.ts";
import { afterTick } from "../util/async/ticks.ts";
import { MesarchError } from "../util/base/errors.ts";
import type { NetworkClaim, NetworkSettings, NetworkUpdate } from "../wire/gen/mesarch/v1/network.ts";

const REPAIR_INTERVAL_MS = 10_000;
/** Updates that arrive within this time are applied together. */
const PAUSE_MS = 100;
/** How long a launch waits for the leader's first update, and for the subnet. A run must start within a minute. */
const WAIT_MS = { update: 5_000, subnet: 45_000 };
const NO_LABEL_KEY = "the leader has not sent the key of the isolated network";

export class NetworkMember {
  readonly #host: NetworkHost;
  readonly #clock: Clock;
  readonly #log: Pick<Logger, "info" | "warn">;
  #settings: NetworkSettings | undefined;
  #labelKey: string | undefined;
  #wanted: Membership | undefined;
  #applied: Membership | undefined;
  #problem = "";
  /** Undefined until it has been checked. */
  #isolationProblem: string | undefined;
  /** The leader had no subnet for this agent, although its host could use one. */
  #isRangeFull = false;
  #session: { readonly send: (claim: NetworkClaim) => void; reported?: string } | undefined;
  #changed = Promise.withResolvers<void>();

  constructor(host: NetworkHost, clock: Clock, log: Pick<Logger, "info" | "warn">) {
    this.#host = host;
    this.#clock = clock;
    this.#log = log;
    this.#wanted = host.stored;
    this.#settings = host.stored?.settings;
    this.#labelKey = host.stored?.labelKey;
  }

  get isEnabled(): boolean {
    return this.#settings !== undefined;
  }

  get range(): string | undefined {
    return this.#settings?.range;
  }

  /** `send` replies in the session of this update. */
  receive(received: NetworkUpdate, send: (claim: NetworkClaim) => void): void {
    const update = completeUpdate({ settings: this.#settings, labelKey: this.#labelKey }, received);
    // The settings become arguments of programs that run as root.
    if (update.settings !== undefined && settingsError(update.settings) !== undefined) return;
    this.#settings = update.settings;
    this.#labelKey = update.labelKey;
    this.#wanted = membershipAfter(this.#wanted, update);
    this.#isRangeFull = update.assignment?.subnet === 0 && this.#problem === "";
    if (update.assignment === undefined) this.#session = update.settings && { send };
    this.#changed.resolve();
  }

  /** Resolves when containers can join the network. Rejects with `invalid` if it is not enabled, and otherwise with `unavailable`. */
  async ready(signal: AbortSignal): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += PAUSE_MS) {
      if (this.#applied !== undefined && this.#applied.subnet === this.#wanted?.subnet && this.#isProtected(this.#applied)) return;
      if (this.#settings === undefined && waitedMs >= WAIT_MS.update) {
        throw new MesarchError("invalid", "the cluster network is not enabled", { remedy: "An admin can run: mesarch network enable" });
      }
      if (this.#problem !== "" || this.#isRangeFull || waitedMs >= WAIT_MS.subnet) {
        const reason = this.#problem || (this.#isRangeFull ? RANGE_FULL : "the leader has not assigned it a subnet yet");
        throw new MesarchError("unavailable", `this agent lacks the cluster network: ${reason}`, { remedy: "See mesarch network list." });
      }
      await delay(PAUSE_MS, signal, this.#clock);
    }
  }

  /** Rejects when the signal fires, which leaves the host as it is. */
  async run(onSubnetLost: (subnet: number) => void, signal: AbortSignal): Promise<never> {
    signal.addEventListener("abort", () => this.#changed.resolve(), { once: true });
    for (let subnet = this.#host.stored?.subnet; ;) {
      signal.throwIfAborted();
      this.#changed = Promise.withResolvers();
      const lost = subnet === this.#wanted?.subnet ? undefined : subnet;
      subnet = this.#wanted?.subnet;
      if (lost !== undefined) onSubnetLost(lost);
      await this.#synchronize();
      // Once more, for the containers that were joining meanwhile.
      if (lost !== undefined) onSubnetLost(lost);
      const isIdle = this.#settings === undefined && this.#problem === "";
      const cancel = isIdle ? undefined : afterTick(this.#clock, REPAIR_INTERVAL_MS, this.#changed.resolve);
      await this.#changed.promise;
      cancel?.();
      await delay(PAUSE_MS, signal, this.#clock);
    }
  }

  async #synchronize(): Promise<void> {
    const [settings, labelKey, wanted, session] = [this.#settings, this.#labelKey, this.#wanted, this.#session];
    if (settings !== undefined && this.#isolationProblem !== "") this.#isolationProblem = await this.#findIsolationProblem();
    try {
      await this.#host.apply(wanted);
      if (settings?.isIsolated === true && labelKey === undefined) throw new Error(NO_LABEL_KEY);
      if (settings?.isIsolated === true && this.#isolationProblem !== "") throw new Error(this.#isolationProblem);
      if (wanted === undefined && settings !== undefined) await this.#host.check(settings);
      const hasJoined = wanted !== undefined && wanted.subnet !== this.#applied?.subnet;
      if (hasJoined) this.#log.info("joined the cluster network", { subnet: subnetText(wanted.subnet) });
      this.#applied = wanted;
      this.#problem = "";
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem) this.#log.warn("this agent cannot provide the cluster network; retrying", { error });
      this.#applied = undefined;
      this.#problem = message;
    }
    const report = JSON.stringify([this.#problem, this.#isolationProblem, this.#host.publicKey]);
    if (session === undefined || session !== this.#session || session.reported === report) return;
    session.reported = report;
    session.send(this.#claim());
  }

  /** Whether the membership has the isolation and the encryption that the leader has asked for. */
  #isProtected({ settings }: Membership): boolean {
    return !lacksProtection(settings, this.#settings);
  }

  async #findIsolationProblem(): Promise<string> {
    try {
      await this.#host.checkIsolation();
      return "";
    } catch (error) {
      return (error as Error).message;
    }
  }

  #claim(): NetworkClaim {
    return {
      subnet: this.#wanted?.subnet ?? 0,
      endpoint: this.#host.endpoint,
      problem: this.#problem,
      routesDigest: routesDigest(this.#wanted),
      publicKey: this.#host.publicKey,
      isolationProblem: this.#isolationProblem,
      labelKey: this.#labelKey,
      isEncrypted: this.#settings?.isEncrypted,
    };
  }
}

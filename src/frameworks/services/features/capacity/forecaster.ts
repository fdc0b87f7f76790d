/** Renews the forecast during one term. It takes at most a twentieth of the time, so a pass over a large cluster has several rounds. */
import { MesarchError, type OperatorClient } from "../../../../sdk/index.ts";
import { repeat } from "../../../../util/async/abort.ts";
import { scaled } from "../../../../util/async/timeout.ts";
import { hostName } from "../../../../core/model/problems/hosts.ts";
import type { Log } from "../../../common/framework.ts";
import { pacer } from "../../../common/machine-runner.ts";
import type { SnapshotCache } from "../../../common/waiting/snapshot.ts";
import type { MachineAccess } from "../../machine-access.ts";
import type { State } from "../../machine/state.ts";
import { Forecast } from "./feature.ts";
import { shortagesWithout } from "./host-loss.ts";

export interface ForecasterOptions {
  readonly machine: Pick<MachineAccess, "clock" | "read">;
  readonly cluster: Pick<SnapshotCache, "read"> | undefined;
  readonly operator: Pick<OperatorClient, "roles">;
  readonly log: Pick<Log, "warn">;
  /** Fires when the term has ended. */
  readonly signal: AbortSignal;
}

const PAUSE_MS = { min: 3_000, max: 60_000, factor: 20 };
/** A round begins no further host after this long. */
const ROUND_MS = 500;
/** The tasks of other frameworks change without notice. */
const REFRESH_MS = 60_000;
const TIMEOUT_MS = 3_000;

export class Forecaster {
  readonly #options: ForecasterOptions;
  /** The hosts that the current pass has not examined. */
  #pending: string[] = [];
  #refreshAt: number = 0;

  constructor(options: ForecasterOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    const { machine, log, signal } = this.#options;
    machine.read(({ room }) => (room.awaitsPriorities = true));
    await repeat(signal, machine.clock, async () => {
      const startedAt = machine.clock.now();
      await this.round().catch((error: unknown) => signal.aborted || log.warn("the forecast of room has failed, and is tried again", { error }));
      return Math.min(Math.max(PAUSE_MS.factor * (machine.clock.now() - startedAt), PAUSE_MS.min), PAUSE_MS.max);
    });
  }

  async round(): Promise<void> {
    const { machine, cluster } = this.#options;
    const { clock, read } = machine;
    const forecast = read((state) => state.of(Forecast));
    const beginsPass = this.#pending.length === 0;
    if (!read(isInformed) || (beginsPass && !forecast.isOutdated && clock.now() < this.#refreshAt)) return;
    if (beginsPass) [forecast.isOutdated, this.#refreshAt] = [false, clock.now() + REFRESH_MS];
    if (read(({ volumes }) => !volumes.byAgent.isEmpty) || read(isWorthwhile)) await this.#readPriorities();
    const snapshot = read(isWorthwhile) ? await cluster?.read() : { agents: [], isPartial: false, quotas: [] };
    if (snapshot === undefined) return void (forecast.isOutdated = true);
    read(({ room }) => (room.preemptibleAgents = new Set(snapshot.agents.flatMap(({ id, preemptible }) => (preemptible.size > 0 ? [id] : [])))));
    const present = snapshot.agents.filter(({ outage }) => outage !== "disconnected");
    const byHost = Map.groupBy(present, ({ offer }) => hostName(offer.hostname ?? ""));
    forecast.keepOnly(new Set(byHost.keys()));
    if (beginsPass) this.#pending = [...byHost.keys()];
    const [pace, endsAt] = [pacer(clock), clock.now() + ROUND_MS];
    while (this.#pending.length > 0 && clock.now() < endsAt) {
      const host = this.#pending.pop()!;
      const steps = read((state) => shortagesWithout(state, snapshot, new Set(byHost.get(host)?.map(({ id }) => id))));
      let step = steps.next();
      for (; step.done !== true; step = steps.next()) await pace();
      forecast.set(host, step.value);
      await pace();
    }
    forecast.isComplete ||= this.#pending.length === 0;
  }

  /** The machine needs them to make room, and cannot ask for them. If an ACL hides the roles, all count as `normal`. */
  async #readPriorities(): Promise<void> {
    const { machine, operator, signal } = this.#options;
    let isRefused = false;
    const roles = await operator.roles({ signal, timeoutMs: scaled(TIMEOUT_MS) }).catch((error: unknown) => {
      isRefused = error instanceof MesarchError && error.code === "refused";
      if (!isRefused) machine.read((state) => (state.of(Forecast).isOutdated = true));
      return undefined;
    });
    machine.read(({ room }) => {
      if (roles !== undefined || isRefused) room.awaitsPriorities = false;
      if (roles !== undefined) room.rolePriorities = new Map(roles.map(({ role, priority }) => [role, priority]));
    });
  }
}

function isInformed({ servingSince, subscribedAt, roster }: State): boolean {
  return servingSince !== undefined && subscribedAt !== undefined && roster.isListed;
}

/** Otherwise the masters are not asked. */
function isWorthwhile({ roster, services }: State): boolean {
  const hasSeveralAgents = roster.agents().drop(1).next().done !== true;
  return hasSeveralAgents && services.values().some(({ record, volumes }) => record.indexes.length > 1 || volumes.size > 0);
}

/** Provides the information about the master's process to the Mesos operator API. */
import { NO_FILES } from "../../api/daemon-calls.ts";
import type { MesosFacts } from "../../api/master/mesos-operator.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { leaderInfo } from "../../core/master/state/state.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { MESOS_VERSION } from "../../core/model/master-info.ts";
import type { VirtualFiles } from "../../core/interfaces/virtual-files.ts";
import { hostLoad } from "../../telemetry/metrics/host.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { Verbosity } from "../../telemetry/logs/verbosity.ts";
import type { Response_GetMaster } from "../../wire/gen/mesos/v1/master/master.ts";
import type { Flag, Metric, VersionInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { LeaderLoop } from "../leading/leader-loop.ts";
import { frameworkMetrics } from "./framework-metrics.ts";
import { mesosMetrics } from "./mesos-metrics.ts";

/** Information supplied by the code that starts the master. */
export interface OwnFacts {
  readonly flags: readonly Flag[];
  readonly files: VirtualFiles;
  /** Build information, as far as it is known. */
  readonly build: Omit<VersionInfo, "version">;
}

const UNKNOWN: OwnFacts = {
  flags: [],
  files: NO_FILES,
  build: {},
};

export interface MesosReportOptions {
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly own: OwnFacts | undefined;
  readonly leadership: () => LeaderLoop | undefined;
  readonly subscribers: () => number;
  /** How long the last load of the registry took; undefined until it is loaded. */
  readonly loadMs: () => number | undefined;
}

export class MesosReport implements MesosFacts {
  readonly verbosity: Verbosity;
  readonly #options: MesosReportOptions;
  readonly #own: OwnFacts;
  readonly #startedAtMs: number;

  constructor(options: MesosReportOptions) {
    this.#options = options;
    this.#own = options.own ?? UNKNOWN;
    this.#startedAtMs = options.clock.wall();
    this.verbosity = new Verbosity(options.telemetry.log, options.clock);
  }

  get flags(): readonly Flag[] {
    return this.#own.flags;
  }

  get files(): VirtualFiles {
    return this.#own.files;
  }

  get version(): VersionInfo {
    return { version: MESOS_VERSION, ...this.#own.build };
  }

  metricsPage(): Promise<string> {
    return this.#options.telemetry.metricsPage();
  }

  metrics(caller?: Caller): Metric[] {
    const loop = this.#options.leadership();
    const metrics = mesosMetrics({
      state: loop?.machine.state,
      host: hostLoad(),
      waiting: loop?.mailboxDepth ?? 0,
      subscribers: this.#options.subscribers(),
      allocationTimes: loop?.allocationTimes,
      commitTimes: loop?.committer.commitTimes,
      loadMs: this.#options.loadMs(),
    });
    const individual = loop === undefined || caller === undefined ? [] : frameworkMetrics(loop.machine.state, caller);
    return [...metrics, ...individual].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, value]) => ({ name, value }));
  }

  master(): Response_GetMaster {
    const state = this.#options.leadership()?.machine.state;
    if (state === undefined) throw new MesarchError("no_leader", "this master is not the leader");
    return { masterInfo: leaderInfo(state), startTime: this.#startedAtMs / 1000, electedTime: state.leadership.electedAtMs / 1000 };
  }
}

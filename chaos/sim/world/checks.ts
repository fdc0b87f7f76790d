/** Simulates checks and health checks. The command line of a health check sets when its task turns unhealthy: see `healthOf`. */
import type { Checks, ProbeResult, Probe } from "../../../src/core/interfaces/checks.ts";
import type { InnerCommand } from "../../../src/core/interfaces/containers.ts";
import type { Chance } from "./chance.ts";
import type { SimHost } from "./containers.ts";
import type { SimDisk } from "./disk.ts";
import type { SimProcess, VirtualTime } from "./virtual-time.ts";

export interface ChecksWorld {
  readonly time: VirtualTime;
  readonly chance: Chance;
  readonly host: SimHost;
  readonly disk: SimDisk;
  /** The agent process that requests the checks. */
  readonly process: SimProcess;
}

/** The typical duration of a check. */
const CHECK_MS = 20;
/** The probabilities that a check hangs, and that the host cannot start it. */
const HANGS = 0.01;
const UNDONE = 0.03;
/** The exit status of a check alternates at this interval. */
const PHASE_MS = 20_000;

export class SimChecks implements Checks {
  readonly #world: ChecksWorld;

  constructor(world: ChecksWorld) {
    this.#world = world;
  }

  run(probe: Probe, timeoutMs: number): Promise<ProbeResult> {
    const { time, chance, host, disk, process } = this.#world;
    const hangs = chance.happens(HANGS) && host.mayFail && timeoutMs < Infinity;
    const isUndone = chance.happens(UNDONE) && host.mayFail;
    return new Promise((resolve) => {
      // The task is not ill, but its check hangs with the disk.
      if (disk.failure === "hung" && timeoutMs < Infinity) return void time.after(timeoutMs, () => process.deliver(() => resolve(TIMED_OUT)));
      time.after(hangs ? timeoutMs : chance.tailed(CHECK_MS), () => {
        const finding: ProbeResult = isUndone || probe.kind !== "command" ? NOT_STARTED : this.#find(probe.command, hangs);
        process.deliver(() => resolve(finding));
      });
    });
  }

  #find({ runId, name, command }: InnerCommand, hangs: boolean): ProbeResult {
    const { host } = this.#world;
    const ageMs = host.ageOf(runId);
    if (ageMs === undefined) return NOT_STARTED;
    if (name !== "health") return { kind: "exited", status: Math.floor(ageMs / PHASE_MS) % 2 };
    if (command.value === "true" || command.value === "false") return { kind: "exited", status: Number(command.value === "false") };
    const isUnhealthy = host.mayFail && ageMs >= unhealthyFrom(command.value);
    if (isUnhealthy || hangs) host.fellIll(runId);
    return hangs ? TIMED_OUT : { kind: "exited", status: isUnhealthy ? 1 : 0 };
  }
}

const TIMED_OUT: ProbeResult = { kind: "failed", reason: "it took too long" };
const NOT_STARTED: ProbeResult = { kind: "undone", reason: "nothing can be begun here now" };

/** Returns the command line of a health check that fails once its task has reached this age. */
export function healthOf(unhealthyFromMs: number): string {
  return unhealthyFromMs === Infinity ? "health" : `health ${unhealthyFromMs}`;
}

function unhealthyFrom(command: string): number {
  return Number(command.split(" ")[1] ?? Infinity);
}

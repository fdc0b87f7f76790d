/** Keeps a leadership's stalls for its row, and exports each as a span and a measurement (5.10). */
import type { Gap } from "../../core/election/stall-tracker.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { Stall, Stalls } from "../../wire/gen/mesarch/v1/registry.ts";

/** The row is rewritten every 5 s while the cluster is idle, so it must stay small. */
export const LISTED_STALLS = 16;

export class StallRecord {
  #stalls: Stalls | undefined;
  /** The `ledMs` of the last exported stall. */
  #exportedMs = -1;

  /** Undefined until the first stall. */
  get stalls(): Stalls | undefined {
    return this.#stalls;
  }

  /** Adds a stall, or prolongs the last one. Beyond the bound, the shortest earlier one is only counted. */
  add({ fromMs, toMs, uncertainMs }: Gap, beganAtMs: number, drill: string | undefined): void {
    const { listed, omitted, omittedMs } = this.#stalls ?? { listed: [], omitted: 0, omittedMs: 0 };
    const stall: Stall = { beganAtMs, ledMs: fromMs, durationMs: toMs - fromMs, uncertainMs, drill };
    const earlier = listed.filter(({ ledMs }) => ledMs !== fromMs);
    const dropped = earlier.length < LISTED_STALLS ? undefined : earlier.reduce((a, b) => (b.durationMs < a.durationMs ? b : a));
    this.#stalls = {
      listed: [...earlier.filter((each) => each !== dropped), stall],
      omitted: omitted + (dropped === undefined ? 0 : 1),
      omittedMs: omittedMs + (dropped?.durationMs ?? 0),
    };
  }

  /** Exports the stalls that the registry has, each once. */
  export(stored: Stalls | undefined, telemetry: Telemetry, master: string, epoch: string): void {
    for (const { ledMs, beganAtMs, durationMs, uncertainMs, drill } of stored?.listed ?? []) {
      if (ledMs <= this.#exportedMs) continue;
      this.#exportedMs = ledMs;
      const attributes = { "mesarch.epoch": epoch, "mesarch.master.id": master, "mesarch.gap.uncertain_ms": uncertainMs, "mesarch.drill.id": drill };
      telemetry.startSpan("mesarch.stall", { startTime: beganAtMs, attributes }).end(undefined, beganAtMs + durationMs);
      telemetry.instruments.outageDuration.record(durationMs / 1000, { kind: drill ? "drill" : "stall" });
    }
  }
}

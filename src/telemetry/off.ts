import { buildInstruments, type Instruments } from "./metrics/instruments.ts";
import type { Logger } from "./logs/logger.ts";
import { runInSpan, type Span, type SpanOptions, type Telemetry } from "./telemetry.ts";

/** A span that records nothing and passes its parent's trace on. */
class SilentSpan implements Span {
  readonly traceparent: string | undefined;
  constructor(traceparent: string | undefined) {
    this.traceparent = traceparent;
  }
  set(): void {}
  event(): void {}
  end(): void {}
  fail(): void {}
}

const rootless = new SilentSpan(undefined);

/** Shared by every caller without a parent, so that a span that is not recorded allocates nothing. */
export function silentSpan(options?: SpanOptions): Span {
  const traceparent = options?.identity ?? options?.parent;
  return traceparent === undefined ? rootless : new SilentSpan(traceparent);
}

const nothing = (): void => {};
const silentInstrument = Object.freeze({ add: nothing, record: nothing, observe: () => nothing });

const silentInstruments: Instruments = Object.freeze(buildInstruments(() => silentInstrument));

/** What is measured and told of a process, exporters or not. */
export type Measured = Pick<Telemetry, "instruments" | "clusterIs" | "metricsPage" | "exportFailure" | "openOutputSink">;

const unmeasured: Measured = { instruments: silentInstruments, clusterIs: nothing, metricsPage: async () => "", exportFailure: () => undefined };

/** Telemetry without exporters: it logs, and measures if `measured` does. */
export function telemetryOff(log: Logger, measured: Measured = unmeasured): Telemetry {
  return {
    ...measured,
    enabled: false,
    keepsFailovers: false,
    log,
    startSpan: (_name, options) => silentSpan(options),
    span: (_name, options, fn) => runInSpan(silentSpan(options), fn),
    received: () => new Promise(() => {}),
    withLog: (other) => telemetryOff(other, measured),
    [Symbol.asyncDispose]: async () => {},
  };
}

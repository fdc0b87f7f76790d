/** Connects a built-in framework to the process's telemetry and audit log. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { originOf } from "../../api/call-traces.ts";
import { errorTable, toMesarchError } from "../../util/base/errors.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import { actorOf } from "../../core/model/change-history.ts";
import { auditEntries } from "../../security/audit-log.ts";
import type { Reporting, SpanExport } from "../../frameworks/common/framework.ts";
import { type Sample, WORKLOAD_METRICS } from "../../frameworks/common/workload-metrics.ts";
import type { Gauge, Instruments } from "../../telemetry/metrics/instruments.ts";
import { endCall, failCall, failure, type Telemetry } from "../../telemetry/telemetry.ts";
import { isSampled } from "../../telemetry/traces/traceparent.ts";

const METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"]);
/** The metrics of one collection share a reading. */
const CACHE_MS = 1_000;

export function frameworkReporting(telemetry: Telemetry, audit: ServerSecurity["audit"]): Reporting {
  const { log, instruments } = telemetry;
  return {
    log,
    count: (event) => instruments.frameworkEvents.add(1, { event }),
    observe: (read) =>
      instruments.frameworkObjects.observe((report) => {
        for (const [kind, state, count] of read()) report(count, { kind, state });
      }),
    observeWorkloads: (read) => observeWorkloads(instruments, read),
    metricsPage: () => telemetry.metricsPage(),
    exportFailure: () => telemetry.exportFailure(),
    spans: spanExport(telemetry),
    async request({ method: given, path, query, headers, user, address }, handle, entries = []) {
      const method = METHODS.has(given) ? given : "OTHER";
      const isChange = method !== "GET" && method !== "HEAD";
      const { traceparent, traceBaggage } = originOf((header) => headers[header]?.toString());
      const options = { parent: traceparent || undefined, tracestate: traceBaggage?.tracestate, attributes: { "url.path": path.slice(0, 256) } };
      const name = `mesarch.call ${method}` as const;
      const span = isChange ? telemetry.startSpan(name, options) : undefined;
      const identity = span?.traceparent;
      const exported = telemetry.enabled && isSampled(identity) ? { ...options, name, identity: identity!, startTime: Date.now() } : undefined;
      const startedAt = performance.now();
      const record = (status: number, message?: string): void => {
        instruments.frameworkRequests.record((performance.now() - startedAt) / 1_000, { method, status: `${Math.floor(status / 100)}xx` });
        const caller = { principal: user.principal, holder: user.holder, actor: actorOf(user, user.credentialId, address) };
        const on = { path, ...(query.get("dryRun")?.toLowerCase() === "true" && { dryRun: true }) };
        if (isChange || status === 403) audit?.(caller, address)(method, on, status, message);
        auditEntries(audit, entries, status);
      };
      try {
        const response = await handle({ traceparent: identity, tracestate: options.tracestate, span: exported });
        record(response.status);
        if (span !== undefined) endCall(span, response.status, "");
        return response;
      } catch (error) {
        const { code, message } = toMesarchError(error);
        record(errorTable[code].http, message);
        if (span !== undefined) failCall(span, error);
        throw error;
      }
    },
  };
}

function spanExport(telemetry: Telemetry): SpanExport {
  return {
    isEnabled: telemetry.keepsFailovers,
    record({ name, endTime, error, ...options }) {
      const span = telemetry.startSpan(name, options);
      if (error === undefined) span.end(undefined, endTime);
      else span.fail(failure(error, error), endTime);
    },
    received: () => (telemetry.enabled ? telemetry.received() : Promise.resolve()),
  };
}

function observeWorkloads(instruments: Instruments, read: () => Promise<readonly Sample[]>): () => void {
  let reading: Promise<readonly Sample[]> | undefined;
  const expire = (): void => void setTimeout(() => (reading = undefined), CACHE_MS).unref();
  const stops = WORKLOAD_METRICS.map((name) =>
    (instruments[name] as Gauge<string>).observe(async (report) => {
      const samples = await (reading ??= read().finally(expire));
      await nextTurn();
      for (const [metric, value, attributes] of samples) if (metric === name) report(value, attributes);
    }),
  );
  return () => stops.forEach((stop) => stop());
}

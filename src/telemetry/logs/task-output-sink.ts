/**
 * Sends tasks' lines as OTLP logs, over a connection of their own. It uses no BatchLogRecordProcessor, because that drops records,
 * and a noisy task would crowd out the agent's own. Loaded only if the agent exports tasks' output.
 */
import type { HrTime } from "@opentelemetry/api";
import { ExportResultCode } from "@opentelemetry/core";
import { type Resource, resourceFromAttributes } from "@opentelemetry/resources";
import type { ReadableLogRecord } from "@opentelemetry/sdk-logs";
import { trustHostAuthorities } from "../../util/net/host-trust.ts";
import { isConnectionFailure, requestedPauseMs } from "../collector-responses.ts";
import { connectionVariable, type Exporter, mayUseTls, readConfiguration } from "../configuration.ts";
import { type ExportFailures, isDataRefused, isTooLarge, lacksTls } from "../export-failures.ts";
import type { DetailedResult } from "../exporter-internals.ts";
import { createExporters, logExporters } from "../exporters.ts";
import type { Delivery, OutputLine, OutputSink } from "../task-output.ts";
import { jsonLineFields } from "./json-line-fields.ts";
import type { Logger } from "./logger.ts";

const SUBJECT = "tasks' output";
const SCOPE = { name: "mesarch.task" };
const STREAM_ATTRIBUTES = { stdout: { "log.iostream": "stdout" }, stderr: { "log.iostream": "stderr" } };

/** Returns undefined, and lists the cause as a problem, if the variables name no usable collector. */
export async function openOutputSink(failures: ExportFailures, log: Logger): Promise<OutputSink | undefined> {
  const names = chooseExporters(failures);
  if (mayUseTls(process.env)) trustHostAuthorities();
  // The connection describes each answer just before it returns it. Only the caller knows which tasks that concerns.
  let cause: string | undefined;
  const noteCause = (_subject: unknown, latest: string | undefined): void => void (cause = latest);
  const connection = { signal: "logs", subject: SUBJECT, retriesWhenBusy: false, failures: { set: noteCause, noteLoss: noteCause } } as const;
  const { collector } = await createExporters(logExporters, { ...connection, names, options: {}, log });
  if (cause !== undefined) failures.set(SUBJECT, cause);
  if (collector === undefined) return undefined;
  return {
    send: (lines) => new Promise((resolve) => collector.export(recordsOf(lines), (result) => resolve(deliveryOf(result, lines.length, cause ?? "")))),
    setProblem: (problem) => failures.set(SUBJECT, problem),
    // An export may hang, and the next agent repeats it.
    [Symbol.asyncDispose]: async () => void collector.shutdown().catch(() => {}),
  };
}

/** OTEL_LOGS_EXPORTER concerns only the agent's own log. */
function chooseExporters(failures: ExportFailures): readonly Exporter[] {
  const { logs, failures: causes } = readConfiguration({ ...process.env, OTEL_LOGS_EXPORTER: "otlp" });
  if (logs.length > 0 && connectionVariable(process.env, "logs", "ENDPOINT") !== undefined) return logs;
  failures.set(SUBJECT, causes.get("logs") ?? "the agent has no collector (set OTEL_EXPORTER_OTLP_ENDPOINT, or remove logs from task-telemetry)");
  return [];
}

/** Only a refusal of the data itself is final. Any other failure can be repaired, and the lines wait for that. */
function deliveryOf({ code, error, rejection }: DetailedResult, count: number, cause: string): Delivery {
  if (code === ExportResultCode.SUCCESS) return { kind: "accepted", refused: Math.min(rejection?.count ?? 0, count), cause };
  if (isTooLarge(error)) return { kind: "tooLarge", cause };
  if (isDataRefused(error) && !lacksTls(error)) return { kind: "invalid", cause };
  return { kind: "failed", isAnswered: !isConnectionFailure(error), pauseMs: requestedPauseMs(error), cause };
}

function recordsOf(lines: readonly OutputLine[]): ReadableLogRecord[] {
  const resources = new Map<object, Resource>();
  const hrTimeObserved = hrTimeOf(Date.now(), 0);
  return lines.map(({ resource, stream, text, timeMs, sequence }) => {
    if (!resources.has(resource)) resources.set(resource, resourceFromAttributes(resource));
    return {
      resource: resources.get(resource)!,
      instrumentationScope: SCOPE,
      hrTime: hrTimeOf(timeMs, sequence),
      hrTimeObserved,
      body: text,
      ...jsonLineFields(text),
      attributes: STREAM_ATTRIBUTES[stream],
      droppedAttributesCount: 0,
    };
  });
}

function hrTimeOf(ms: number, addedNs: number): HrTime {
  const ns = (ms % 1_000) * 1e6 + addedNs;
  return [Math.floor(ms / 1_000) + Math.floor(ns / 1e9), ns % 1e9];
}

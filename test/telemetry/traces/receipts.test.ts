import { ExportResultCode, type ExportResult } from "@opentelemetry/core";
import type { ReadableSpan } from "@opentelemetry/sdk-trace";
import test from "ava";
import { Receipts } from "../../../src/telemetry/traces/receipts.ts";

test("5.7 received means that the collector has taken all that had ended by then", async (t) => {
  let answer: (result: ExportResult) => void = () => {};
  const receipts = new Receipts({ export: (_spans, done) => void (answer = done), shutdown: async () => {} });
  await receipts.received();
  const spans = Array.from({ length: 3 }, () => ({}) as ReadableSpan);
  for (const span of spans) receipts.ended(span);
  const order: string[] = [];
  const all = receipts.received().then(() => order.push("received"));
  const send = (sent: ReadableSpan[], code: ExportResultCode): void => {
    receipts.export(sent, () => order.push(`${sent.length} sent`));
    answer({ code });
  };
  send(spans.slice(0, 2), ExportResultCode.SUCCESS);
  send(spans.slice(2), ExportResultCode.FAILED);
  await Promise.resolve();
  const later = {} as ReadableSpan;
  receipts.ended(later);
  t.deepEqual(order, ["2 sent", "1 sent"]);
  send([later], ExportResultCode.SUCCESS);
  await all;
  t.deepEqual(order, ["2 sent", "1 sent", "1 sent", "received"]);
});

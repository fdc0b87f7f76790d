import { ExportResultCode } from "@opentelemetry/core";
import test from "ava";
import { Redelivery } from "../../../src/telemetry/traces/redelivery.ts";

test("5.7 a failover's span is sent again only after its export has failed", async (t) => {
  const exports = [];
  const redelivery = new Redelivery({
    export: (spans, done) => exports.push({ names: spans.map(({ name }) => name), done }),
    shutdown: async () => {},
  });
  const spans = [{ name: "mesarch.failover" }, { name: "mesarch.accept" }];
  for (const span of spans) redelivery.ended(span);
  redelivery.export(spans, () => {});
  // A shutdown retries without waiting for the timer.
  await redelivery.shutdown();
  t.is(exports.length, 1);
  exports[0].done({ code: ExportResultCode.FAILED });
  await redelivery.shutdown();
  exports[1].done({ code: ExportResultCode.SUCCESS });
  await redelivery.shutdown();
  t.deepEqual(
    exports.map(({ names }) => names),
    [["mesarch.failover", "mesarch.accept"], ["mesarch.failover"]],
  );
});

import { emptyResource } from "@opentelemetry/resources";
import { AggregationTemporality } from "@opentelemetry/sdk-metrics";
import test from "ava";
import { declarations } from "../../../src/telemetry/metrics/instruments.ts";
import { ObservedMetric } from "../../../src/telemetry/metrics/metrics.ts";
import { ObservedProducer } from "../../../src/telemetry/metrics/observed-producer.ts";

/** Each reading has the values of one collection, by service. Returns what each collection exports, in the same form. */
async function exported(declaration, readings, temporality = AggregationTemporality.CUMULATIVE) {
  const metric = new ObservedMetric(declaration);
  const [key] = Object.keys(declaration.keys);
  const producer = new ObservedProducer({ resource: emptyResource(), scope: { name: "test" }, metrics: [metric], temporality });
  const result = [];
  for (const reading of readings) {
    const stop = metric.observe((report) => Object.entries(reading).forEach(([name, value]) => report(value, { [key]: name })));
    const points = (await producer.collect()).resourceMetrics.scopeMetrics[0].metrics[0]?.dataPoints ?? [];
    result.push(Object.fromEntries(points.map(({ attributes, value }) => [attributes[key], value])));
    stop();
  }
  return result;
}

test("an ended series of a gauge or a total is not exported again", async (t) => {
  const readings = [{ a: 1, b: 5 }, { b: 7 }, {}, { a: 2 }];
  for (const declaration of [declarations.serviceReady, declarations.serviceRestarts]) t.deepEqual(await exported(declaration, readings), readings);
});

test("a series of an updowncounter ends with one 0", async (t) => {
  t.deepEqual(await exported(declarations.ingressActive, [{ a: 3 }, {}, {}, { a: 2 }]), [{ a: 3 }, { a: 0 }, {}, { a: 2 }]);
});

test("a master that starts as a standby ends the series that it may have left as a crashed leader", async (t) => {
  t.deepEqual(await exported(declarations.frameworks, [{}, {}]), [{ connected: 0, disconnected: 0 }, {}]);
});

test("with delta temporality a total exports its increases, also after a reset, and an updowncounter its value", async (t) => {
  const readings = [{ a: 3 }, { a: 5 }, { a: 1 }];
  t.deepEqual(await exported(declarations.serviceRestarts, readings, AggregationTemporality.DELTA), [{ a: 3 }, { a: 2 }, { a: 1 }]);
  t.deepEqual(await exported(declarations.ingressActive, readings, AggregationTemporality.DELTA), readings);
});

test("a new series is exported however many others exist or have ended", async (t) => {
  const many = (prefix) => Object.fromEntries(Array.from({ length: 2_500 }, (_, i) => [`${prefix}${i}`, 1]));
  t.deepEqual(await exported(declarations.serviceReady, [many("old"), many("new")]), [many("old"), many("new")]);
});

test("the series of a problem ends with one 0, because a collector would keep showing it", async (t) => {
  t.deepEqual(await exported(declarations.problems, [{ disk: 1 }, {}, {}]), [{ disk: 1 }, { disk: 0 }, {}]);
});

test("a state of health or of a rollout ends without a 0, which rules that test for its series would count", async (t) => {
  for (const name of ["serviceHealth", "serviceRollout", "jobHealth"])
    t.deepEqual(await exported(declarations[name], [{ web: 1 }, {}]), [{ web: 1 }, {}]);
});

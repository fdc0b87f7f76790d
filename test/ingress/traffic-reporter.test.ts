/** An ingress's reports about the traffic of services. */
import test from "ava";
import { reportTraffic } from "../../src/ingress/traffic-reporter.ts";
import { ManualClock } from "../support/time/manual-clock.ts";

/** A round has the service's totals and its owner. Returns the rates of requests and errors in each report. */
async function reportsOf(rounds) {
  const clock = new ManualClock();
  const stop = new AbortController();
  const reports = [];
  const ingress = { status: () => ({ host: "a" }), currentTraffic: async () => new Map() };
  const call = async ({ body }) => {
    reports.push(body.services.flatMap((rates) => [rates.requestsPerSecond, rates.errorsPerSecond]));
    return { body: { intervalMs: 5_000 } };
  };
  const done = reportTraffic({ ingress, client: { call }, clock, onError: console.error }, stop.signal);
  for (const { owner = "ann", isUnreadable, isRouted = true, ...totals } of rounds) {
    await new Promise(setImmediate);
    ingress.table = { services: new Map(isRouted ? [["/web", { owner }]] : []) };
    ingress.currentTraffic = async () => (isUnreadable ? undefined : new Map([["/web", totals]]));
    clock.advance(5_000);
  }
  await new Promise(setImmediate);
  stop.abort();
  await done;
  return reports;
}

test("failed responses and failed connections are errors, and a request that is both counts once", async (t) => {
  t.deepEqual(await reportsOf([{ stot: 50, hrsp_5xx: 10, econ: 5 }]), [[10, 2]]);
  t.deepEqual(await reportsOf([{ stot: 50, econ: 5, eresp: 10 }]), [[10, 3]]);
});

test("an idle service is left out, and an unreadable HAProxy gives no report", async (t) => {
  t.deepEqual(await reportsOf([{ stot: 0 }, { isUnreadable: true }, { stot: 100 }]), [[], [100 / 15, 0]]);
});

test("the traffic of an earlier owner does not count, and totals may start again", async (t) => {
  t.deepEqual((await reportsOf([{ stot: 500 }, { stot: 505, owner: "bob" }])).at(-1), [1, 0]);
  t.deepEqual((await reportsOf([{ stot: 500 }, { stot: 10, owner: "bob" }])).at(-1), [2, 0]);
});

test("the earlier requests of the only service do not count again when its route returns", async (t) => {
  t.deepEqual((await reportsOf([{ stot: 9_000 }, { stot: 9_000, isRouted: false }, { stot: 9_005 }])).at(-1), [1, 0]);
});

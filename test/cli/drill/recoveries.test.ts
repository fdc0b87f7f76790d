/** Tests a drill's report of the volumes that are recovered while it watches a services framework. */
import test from "ava";
import { Application } from "../../../src/cli/drill/application.ts";
import { drillScreen } from "../../../src/cli/drill/show.ts";
import { decodeReport, encodeReport } from "../../../src/core/model/stored-drill-report.ts";
import { CopyCluster } from "../../frameworks/services/machine/volumes/copies/copy-cluster.ts";
import { sampleReport } from "../../support/fakes/drill-report.ts";
import { eventually } from "../../support/time/eventually.ts";

function watch(cluster: CopyCluster, maxDataLossMs?: number, isConnected: boolean = true): Promise<Application> {
  const api = { call: async () => ({ body: [cluster.service()] }) };
  const context = { operator: { findFramework: async () => ({ isConnected }) }, note: () => {}, signal: new AbortController().signal };
  return Application.watch({ api, maxDataLossMs, recovery: { ms: 0, longestMs: 0 } }, { ...context, now: () => performance.now() });
}

test("the verdict names a volume that was recovered from its copy and the interval that it lost, which can miss an objective", async (t) => {
  const cluster = CopyCluster.running({ durability: { everySeconds: 10, onHostLoss: "recover", leaseSeconds: 10 } });
  await using application = await watch(cluster, 1_000);
  await application.beginRound();
  cluster.powerOff(cluster.writerHost);
  cluster.run(300_000);
  await eventually("the recovery", () => application.facts.recoveries);
  const { from, until } = cluster.view().transfer.lost;
  const report = decodeReport(encodeReport(sampleReport("x", [{}], application.facts)));
  t.like(report, { verdict: "missed", recoveries: [{ service: "/web", index: 0, volumes: ["data"], lost_ms: until - from }] });
  const interval = `from ${new Date(from).toISOString()} until ${new Date(until).toISOString()}`;
  t.regex(
    drillScreen(report),
    new RegExp(`^Verdict +missed \\(/web #0 \\(data\\) was recovered from a copy, .*${interval}; objective 1.00s\\)$`, "m"),
  );
  for (const max_data_loss_ms of [undefined, until - from]) {
    const screen = drillScreen(sampleReport("x", [{}], { ...application.facts, max_data_loss_ms }));
    t.regex(screen, new RegExp(`^Verdict +held \\(/web #0 .*${interval}\\)$`, "m"));
  }

  await using later = await watch(cluster);
  await later.beginRound();
  t.is(later.facts.recoveries, undefined, "a recovery from before the drill is not its result");
});

test("a drill does not begin if it cannot check its objective for lost data", async (t) => {
  await t.throwsAsync(watch(CopyCluster.running(), 1_000, false), { message: /--max-data-loss cannot be checked/ });
});

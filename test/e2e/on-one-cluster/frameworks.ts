/** Framework failover, reconnection, and removal after the failover timeout. */
import test from "ava";
import { FrameworkFailedOverError, FrameworkRemovedError } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { shared } from "./cluster.ts";
import { services } from "../traffic.ts";

test.serial("a second scheduler takes over a framework with its tasks and updates, and the first is notified (10.1, I20)", async (t) => {
  const cluster = shared();
  await using first = await cluster.scheduler();
  const running = await services(cluster, first, 2);
  await using second = await cluster.scheduler({ id: first.id });
  t.true((await first.ended) instanceof FrameworkFailedOverError);
  await second.session.reconcile();
  await second.untilAll(running, "TASK_RUNNING");
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  cluster.witnesses.end(running[0]!, 3);
  await second.until(running[0]!, "TASK_FAILED");
  t.deepEqual(second.failedCalls, []);
  await second.session.teardown();
  await cluster.witnesses.ended(running);
});

test.serial("across a leader failover, a disconnected framework is removed only after its failover timeout (10.5, 11.1, I20, I21)", async (t) => {
  const cluster = shared();
  const timeoutSeconds = 4;
  const brief = await cluster.scheduler({ failoverTimeoutSeconds: 3_600 });
  const long = await cluster.scheduler({ failoverTimeoutSeconds: timeoutSeconds });
  const surviving = await services(cluster, brief, 2);
  const lost = await services(cluster, long, 2);
  await brief.close();
  cluster.witnesses.end(surviving[0]!);
  await cluster.witnesses.ended([surviving[0]!]);
  const left = performance.now();
  await long.close();
  // The disconnection must be durable before the leader dies. Otherwise it is attributed to the failover (10.5).
  await eventually("the disconnection is durable", async () => {
    for await (const { key, json } of cluster.operator.registry({ kinds: ["f"] }))
      if (key.endsWith(long.id)) return /disconnectedAt|removedAt/.test(json);
    return false;
  });
  await cluster.kill(await cluster.leader());

  await using back = await cluster.scheduler({ id: brief.id });
  await back.until(surviving[0]!, "TASK_FINISHED");
  // The cluster clock pauses while there is no leader, and is written every 5 s.
  await cluster.witnesses.ended(lost);
  const disconnectedSeconds = (performance.now() - left) / 1_000;
  t.true(disconnectedSeconds >= timeoutSeconds, `ended after ${disconnectedSeconds} s`);
  const error = await t.throwsAsync(cluster.scheduler({ id: long.id }));
  t.true(error instanceof FrameworkRemovedError, String(error));
  t.deepEqual(await cluster.witnesses.disturbed(surviving.slice(1)), []);
});

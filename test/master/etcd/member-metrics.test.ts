import { once } from "node:events";
import { createServer } from "node:http";
import test from "ava";
import { readMemberMetrics } from "../../../src/master/etcd/member-metrics.ts";
import { QuotaReader } from "../../../src/master/etcd/size.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const PAGE = `# TYPE etcd_server_quota_backend_bytes gauge
etcd_server_quota_backend_bytes 2.147483648e+09
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 7
go_goroutines 80
`;

async function startMember(t, respond): Promise<string> {
  const server = createServer((_, response) => respond(response)).listen(0, "127.0.0.1");
  t.teardown(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

test("the quota and the fsync latency are read from a member's metrics", async (t) => {
  const address = await startMember(t, (response) => response.end(PAGE));
  t.deepEqual(Object.fromEntries(await readMemberMetrics(address, undefined, WAIT_TIMEOUT_MS)), {
    etcd_server_quota_backend_bytes: 2 ** 31,
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"}': 7,
  });
  t.is(await new QuotaReader(() => undefined).read(address, WAIT_TIMEOUT_MS), 2 ** 31);
});

test("metrics of more than 4 MiB are rejected", async (t) => {
  const address = await startMember(t, (response) => response.write(Buffer.alloc(4 * 1024 * 1024 + 1)));
  await t.throwsAsync(readMemberMetrics(address, undefined, WAIT_TIMEOUT_MS), { code: "exhausted" });
});

test("metrics that stop in the middle time out", async (t) => {
  const address = await startMember(t, (response) => response.write(PAGE));
  await t.throwsAsync(readMemberMetrics(address, undefined, 50), { message: /aborted/ });
});

import test from "ava";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { parseTraffic, trafficOf } from "../../../../src/agent/containers/statistics/traffic.ts";
import { skip } from "../../../support/prerequisites.ts";

test("traffic is summed over all interfaces except loopback", (t) => {
  const text = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo: 9000 90 0 0 0 0 0 0 9000 90 0 0 0 0 0 0
  eth0:18446744073709551000  10 1 2 0 0 0 7    3000 30 3 4 0 0 0 0
  eth1:     500       5    0    0    0     0          0         0      700       7    0    0    0     0       0          0
`;
  t.deepEqual(parseTraffic(text), {
    netRxBytes: 18446744073709551500n,
    netRxPackets: 15n,
    netRxErrors: 1n,
    netRxDropped: 2n,
    netTxBytes: 3700n,
    netTxPackets: 37n,
    netTxErrors: 3n,
    netTxDropped: 4n,
  });
});

test("a process on the host's network reports no traffic", async (t) => {
  t.deepEqual(trafficOf(process.pid), {});
  const child = spawn("unshare", ["--net", "sh", "-c", "echo ready; read -r end"], { stdio: ["pipe", "pipe", "ignore"] });
  const [output] = await Promise.race([once(child.stdout, "data"), once(child, "exit").then(() => []), once(child, "error").then(() => [])]);
  if (output === undefined) return skip(t, "network namespaces");
  t.like(trafficOf(child.pid!), { netRxBytes: 0n, netTxPackets: 0n });
  child.stdin.end();
  await once(child, "exit");
  t.deepEqual(trafficOf(child.pid!), {});
});

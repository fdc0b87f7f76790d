import { lookup } from "node:dns/promises";
import test from "ava";
import { agentHosts } from "../../../src/cli/dev/agent-hosts.ts";

test("each agent has its own loopback address, which is also its host name", async (t) => {
  const expected = ["127.0.0.1", "127.0.0.2", "127.0.0.3"].map((ip) => ({ ip, hostname: ip }));
  t.deepEqual(await agentHosts(3, async () => true), expected);
});

test("on a host with only 127.0.0.1, all agents have different names that resolve to it", async (t) => {
  const hosts = await agentHosts(50, async () => false);
  t.is(new Set(hosts.map(({ hostname }) => hostname)).size, 50);
  for (const { ip, hostname } of hosts) t.deepEqual([ip, (await lookup(hostname, 4)).address], ["127.0.0.1", "127.0.0.1"]);
});

/** Mesos clients subscribe again after a closed connection, and take a complete response for the end of their work (Mesos 18). */
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { RawClient } from "../../api/http/raw-client.ts";
import { eventually } from "../../support/time/eventually.ts";
import { leadershipEndings } from "../../support/clusters/leadership-endings.ts";
import { TestScheduler } from "../../support/test-scheduler.ts";
import { sharedCluster } from "../shared-cluster.ts";

const LAST_CHUNK = "\r\n0\r\n\r\n";
const httpPorts = await freePorts(2);
const shared = sharedCluster({ masters: 2, agents: 1, etcd: { members: 1 }, httpPorts });

async function open(path: string, call: object): Promise<RawClient> {
  const client = new RawClient(httpPorts[shared().masters.indexOf(await shared().leader())]!);
  const body = JSON.stringify({ type: "SUBSCRIBE", ...call });
  client.send(`POST ${path} HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  await client.until("HEARTBEAT");
  return client;
}

function subscribe(name: string): Promise<RawClient> {
  const id = { value: name };
  return open("/api/v1/scheduler", { framework_id: id, subscribe: { framework_info: { id, name, user: "", failover_timeout: 600 } } });
}

test.serial("a stream ends with the last chunk when its framework fails over or is removed", async (t) => {
  using replaced = await subscribe("replaced");
  using removed = await subscribe("replaced");
  t.regex(await replaced.until(LAST_CHUNK), /Framework failed over/);
  await shared().operator.teardownFramework("replaced");
  t.true((await removed.until(LAST_CHUNK)).endsWith(LAST_CHUNK));
});

for (const [index, [name, end]] of Object.entries(leadershipEndings).entries()) {
  test.serial(`after ${name}, scheduler and operator streams close without the last chunk, and the SDK continues`, async (t) => {
    const cluster = shared();
    await using sdk = await TestScheduler.start(httpPorts.map((port) => `http://127.0.0.1:${port}`));
    using scheduler = await subscribe(`raw-${index}`);
    using operator = await open("/api/v1", {});

    await end(cluster, await cluster.leader());
    for (const client of [scheduler, operator]) {
      await eventually("the end of the stream", () => client.closed || client.text.endsWith(LAST_CHUNK));
      t.regex(client.text, /\}\r\n$/, "it ends after a whole event");
    }

    await sdk.launch([cluster.witnesses.task(`task-${index}`)]);
    await sdk.until(`task-${index}`, "TASK_RUNNING");
    t.true(sdk.events.items.some(({ type }) => type === "leaderChanged"));
    t.deepEqual(sdk.failedCalls, []);
  });
}

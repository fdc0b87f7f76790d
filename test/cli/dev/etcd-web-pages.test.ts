/** Sends a local etcd the requests that a browser would send for a page of another site. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { findEtcd } from "../../../src/cli/dev/etcd-binary.ts";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { etcdEnv, etcdFlags } from "../../../src/cli/dev/etcd-flags.ts";
import { EtcdMember } from "../../../src/cli/dev/etcd-member.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { EtcdGateway } from "../../support/clusters/etcd-gateway.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

function send(port: number, path: string, headers = {}, body?: string): Promise<any> {
  return new Promise((resolve) => {
    request({ host: "127.0.0.1", port, path, method: body === undefined ? "GET" : "POST", headers, agent: false }, (response) =>
      resolve({ isServed: response.resume().statusCode! < 300, allowedOrigin: response.headers["access-control-allow-origin"] }),
    )
      .on("error", () => resolve({ isServed: false }))
      .end(body);
  });
}

test.serial("a web page can neither write nor read a local etcd, on either port", async (t) => {
  await using etcd = await EtcdCluster.start({ members: 1, startTimeoutMs: WAIT_TIMEOUT_MS });
  const [client, peer] = etcd.ports;
  const [crossSite, rebound] = [{ Origin: "http://other.example" }, { Host: "other.example" }];
  for (const path of ["/v3/kv/put", "/v3beta/kv/put", "/v3/kv/range", "/v2/keys/page"]) {
    t.like(await send(client, path, crossSite, JSON.stringify({ key: btoa("page") })), { isServed: false }, path);
  }
  t.is(await new EtcdGateway(etcd).get("page"), undefined);
  t.deepEqual(await send(client, "/metrics", crossSite), { isServed: true, allowedOrigin: undefined });
  t.like(await send(client, "/metrics", rebound), { isServed: false });
  t.like(await send(peer, "/members", rebound), { isServed: false });
  t.is(await etcd.leader(), 0);
});

for (const members of [1, 3]) {
  test.serial(`an etcd of size ${members} whose peers had no TLS keeps its data, and closes their ports to web pages`, async (t) => {
    await using stack = new AsyncDisposableStack();
    const dataDir = await mkdtemp(join(tmpdir(), "mesarch-etcd-peers-"));
    stack.defer(() => rm(dataDir, { recursive: true }));
    const [binary, free] = [await findEtcd(), await freePorts(2 * members)];
    const ports = Array.from({ length: members }, (_, i) => ({ client: free[2 * i], peer: free[2 * i + 1] }));
    await writeFile(join(dataDir, "ports.json"), JSON.stringify(ports));
    const urls = ports.map(({ client, peer }, i) => ({ name: `etcd-${i}`, client: `http://127.0.0.1:${client}`, peer: `http://127.0.0.1:${peer}` }));
    const earlier = urls.map((own) => {
      const args = etcdFlags(own, urls, join(dataDir, own.name)).filter((flag) => flag !== "--peer-auto-tls");
      return new EtcdMember(own.client, { binary: binary.path, name: own.name, args, env: etcdEnv(binary), logFile: join(dataDir, "log") });
    });
    for (const member of earlier) stack.adopt(member, () => member.stop()).start();
    for (const member of earlier) await eventually(member.name, () => member.healthy());
    const client = new EtcdGateway({ endpoints: [urls[0].client] } as any);
    await eventually("a write", () => client.put("key", Buffer.from("value")).then(() => true));
    t.like(await send(ports[0].peer, "/members"), { isServed: true });
    await Promise.all(earlier.map((member) => member.stop()));

    const etcd = stack.use(await EtcdCluster.start({ members, dataDir, startTimeoutMs: WAIT_TIMEOUT_MS }));
    t.is(String(await eventually("a read", () => client.get("key"))), "value");
    for (const port of [...free, ...etcd.ports]) t.like(await send(port, "/members"), { isServed: false });
  });
}

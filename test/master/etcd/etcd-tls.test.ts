import test from "ava";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer as createTcpServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer, type TLSSocket } from "node:tls";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { connectStore, type EtcdStore } from "../../../src/master/etcd/store.ts";
import { Master, never, rows, type StoreWorld } from "../../contracts/store-world.ts";
import { selfSigned } from "../../support/self-signed.ts";

test("etcd is reached over TLS, with a client certificate", async (t) => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await EtcdCluster.start({ members: 1, quotaBackendBytes: 64 * 1024 * 1024 }));
  const directory = await mkdtemp(join(tmpdir(), "mesarch-tls-"));
  stack.defer(() => rm(directory, { recursive: true }));
  const [certificate, key] = await selfSigned(directory);

  // A TLS door before a plain etcd: it asks for the client's certificate as etcd would.
  const sockets = new Set<TLSSocket>();
  const options = { cert: certificate, key, ca: certificate, requestCert: true, rejectUnauthorized: true, ALPNProtocols: ["h2", "http/1.1"] };
  const door = createServer(options, (client) => {
    const target = connect(Number(new URL(cluster.endpoints[0]!).port), "127.0.0.1");
    sockets.add(client);
    client.on("error", () => {}).on("close", () => target.destroy());
    target.on("error", () => {}).on("close", () => client.destroy());
    client.pipe(target).pipe(client);
  });
  await new Promise<void>((done) => door.listen(0, "127.0.0.1", done));
  stack.defer(async () => {
    sockets.forEach((socket) => socket.destroy());
    await new Promise((done) => door.close(done));
  });

  const endpoints = [`https://localhost:${(door.address() as AddressInfo).port}`];
  const tls = { ca: certificate, certificate, key };
  const world = { connect: () => stack.use(connectStore({ endpoints, tls })) };
  const master = await Master.join(world as unknown as StoreWorld, "a");
  await master.commit(...rows(2, "v"));
  const { usedBytes, quotaBytes } = await master.store.size(never());
  t.true(usedBytes > 0);
  t.is(quotaBytes, 64 * 1024 * 1024, "13.3");

  // The door takes only certificates of another authority from now on, as after a rotation.
  const [renewed, renewedKey] = await selfSigned(directory);
  door.setSecureContext({ ...options, cert: renewed, key: renewedKey, ca: renewed });
  sockets.forEach((socket) => socket.destroy());
  await t.throwsAsync(master.store.candidates(never()), { name: "StoreUnavailable" });
  (master.store as EtcdStore).renewTls({ ca: renewed, certificate: renewed, key: renewedKey });
  await master.commit(...rows(2, "renewed"));

  const stranger = stack.use(connectStore({ endpoints, tls: { ca: renewed }, readPatienceMs: 300 }));
  await t.throwsAsync(stranger.candidates(never()), { name: "StoreUnavailable" });
});

test("3.22 a connection whose handshake hangs is closed and replaced", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-tls-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const [ca] = await selfSigned(directory);
  await using silent = createTcpServer((socket) => socket.on("error", () => {}).resume());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  await using _store = connectStore({ endpoints: [`https://127.0.0.1:${(silent.address() as AddressInfo).port}`], tls: { ca } });
  const [first] = await once(silent, "connection");
  const [[second]] = await Promise.all([once(silent, "connection"), once(first, "close")]);
  t.false(second.destroyed);
  second.destroy();
});

/** A master that reaches etcd through `etcd grpc-proxy`. */
import { join } from "node:path";
import test from "ava";
import { findEtcd } from "../../../src/cli/dev/etcd-binary.ts";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { etcdEnv } from "../../../src/cli/dev/etcd-flags.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";
import { connectStore } from "../../../src/master/etcd/store.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

/** The proxy shares one renewal loop among the streams of a lease, so a response can take a third of the TTL. */
const TTL_SECONDS = 45;

test("2.7 a lease is renewed through etcd's gRPC proxy", async (t) => {
  await using stack = new AsyncDisposableStack();
  const etcd = stack.use(await EtcdCluster.start({ members: 1 }));
  const binary = await findEtcd();
  const [port] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const proxy = stack.adopt(new LocalProcess(), async (child) => void (await child.end("SIGKILL")));
  proxy.spawn({
    command: [
      binary.path,
      "grpc-proxy",
      "start",
      `--endpoints=${new URL(etcd.endpoints[0]!).host}`,
      `--listen-addr=${address}`,
      `--advertise-client-url=${address}`,
    ],
    env: etcdEnv(binary),
    cwd: etcd.directory,
    logFile: join(etcd.directory, "proxy.log"),
  });
  const store = stack.use(connectStore({ endpoints: [`http://${address}`], readPatienceMs: WAIT_TIMEOUT_MS }));
  const signal = AbortSignal.timeout(WAIT_TIMEOUT_MS);

  t.is(await store.grantLease(TTL_SECONDS, signal), TTL_SECONDS);
  t.true(await store.keepAlive(signal));
  t.true(await store.keepAlive(signal));
});

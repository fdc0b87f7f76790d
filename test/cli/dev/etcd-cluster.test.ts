import test from "ava";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { findEtcd } from "../../../src/cli/dev/etcd-binary.ts";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { connectStore } from "../../../src/master/etcd/store.ts";
import { HttpProxy } from "../../support/fakes/http-proxy.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const soon = (): AbortSignal => AbortSignal.timeout(WAIT_TIMEOUT_MS);

test("an etcd that is missing is explained", async (t) => {
  await t.throwsAsync(findEtcd(undefined, { PATH: "" }, []), { message: /apt-get install etcd-server[^]*brew install etcd[^]*MESARCH_ETCD/ });
  await t.throwsAsync(findEtcd(process.execPath), { message: /does not look like etcd/ });
  t.regex((await findEtcd()).version, /^3\.\d+\.\d+/);
});

test("an etcd that is too old for masters is not started", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-etcd-old-"));
  try {
    const program = join(directory, "etcd");
    await writeFile(program, "#!/bin/sh\necho 'etcd Version: 3.5.6'\n", { mode: 0o755 });
    await t.throwsAsync(findEtcd(program), { message: /etcd is etcd 3\.5\.6: .*3\.5\.7 or newer of 3\.5/ });
  } finally {
    await rm(directory, { recursive: true });
  }
});

test("a kept data directory brings the same cluster back, even if a power loss has emptied its certificate", async (t) => {
  const dataDir = await mkdtemp(join(tmpdir(), "mesarch-etcd-kept-"));
  try {
    const endpoints: string[][] = [];
    const metas: string[] = [];
    for (const meta of ["first", "second"]) {
      if (meta === "second") await writeFile(join(dataDir, "etcd-0/fixtures/peer/cert.pem"), "");
      await using cluster = await EtcdCluster.start({ members: 1, dataDir });
      await using store = connectStore({ endpoints: cluster.endpoints });
      endpoints.push([...cluster.endpoints]);
      metas.push(Buffer.from((await store.bootstrap(Buffer.from(meta), Buffer.from(""), soon())).meta).toString());
    }
    t.deepEqual(endpoints[0], endpoints[1]);
    t.deepEqual(metas, ["first", "first"]);
    t.is(typeof (await readFile(join(dataDir, "etcd-0.log"), "utf8")), "string");
    await t.throwsAsync(EtcdCluster.start({ members: 3, dataDir }), { message: /is for 1 members, not 3/ });
  } finally {
    await rm(dataDir, { recursive: true });
  }
});

test("a local etcd starts although NODE_USE_ENV_PROXY is set", async (t) => {
  await using proxy = await HttpProxy.start();
  const module = JSON.stringify(import.meta.resolve("../../../src/cli/dev/etcd-cluster.ts"));
  const program = `const { EtcdCluster } = await import(${module}); await using _ = await EtcdCluster.start({ members: 1 });`;
  const env = { ...process.env, NODE_USE_ENV_PROXY: "1", http_proxy: `http://${proxy.address}`, no_proxy: "", NO_PROXY: "" };
  await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], { env });
  t.deepEqual(proxy.requests, []);
});

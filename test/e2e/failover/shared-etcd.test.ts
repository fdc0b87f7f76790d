/**
 * Runs the guides' certificates, role and commands against a shared etcd with users. Each test continues from the
 * previous one. `scripts/test --etcd VERSION` runs them on other releases of etcd.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { masterFlags } from "../../../src/cli/dev/daemon-flags.ts";
import { findEtcd } from "../../../src/cli/dev/etcd-binary.ts";
import { etcdEnv } from "../../../src/cli/dev/etcd-flags.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";
import { restoreSnapshot } from "../../../src/cli/snapshot/restore.ts";
import { saveSnapshot } from "../../../src/cli/snapshot/save.ts";
import { readSnapshot } from "../../../src/cli/snapshot/snapshot-file.ts";
import { StoreRefused } from "../../../src/core/interfaces/store-errors.ts";
import { connectForRestore } from "../../../src/master/etcd/restore.ts";
import { connectStore } from "../../../src/master/etcd/store.ts";
import { runCliWithEnv } from "../../support/cli-in-process.ts";
import { MesarchProcess } from "../../support/clusters/mesarch-process.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { HttpProxy } from "../../support/fakes/http-proxy.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { services } from "../traffic.ts";

const Tools = { missing: missingProgram("etcdctl", "openssl") };
const step = (title: string, body: (t) => Promise<void>) => test.serial.skipIf(Tools.missing)(`${title} (needs etcdctl and openssl)`, body);
const page = (name: string): string => readFileSync(join(import.meta.dirname, `../../../docs/${name}.md`), "utf8");
const block = (name: string, words: string): string => [...page(name).matchAll(/^```sh\n(.*?)^```/gms)].find(([text]) => text.includes(words))[1];
const flagOfGuide = (pattern: RegExp): string => pattern.exec(page("cluster/security"))[0];

const stack = new AsyncDisposableStack();
let directory: string, url: string, cluster: ProcessCluster, proxy: HttpProxy, variables: Record<string, string>;
const file = (name: string): string => join(directory, name);
const access = (user = "localhost/master") => ({
  endpoints: [url],
  tls: { ca: readFileSync(file("ca.pem")), certificate: readFileSync(file(`${user}.pem`)), key: readFileSync(file(`${user}.key`)) },
});
const cli = (...args: string[]) => runCliWithEnv({ ...variables, MESARCH_MASTERS: cluster.addresses.join(",") }, ...args);
const revision = (): number => JSON.parse(asRoot("etcdctl get other/key -w json")).header.revision;

function asRoot(script: string): string {
  const tls = { ETCDCTL_CACERT: file("ca.pem"), ETCDCTL_CERT: file("root.pem"), ETCDCTL_KEY: file("root.key") };
  const env = { PATH: process.env["PATH"], ETCDCTL_ENDPOINTS: url, ETCDCTL_COMMAND_TIMEOUT: "30s", ETCDCTL_DIAL_TIMEOUT: "30s", ...tls };
  return execFileSync("sh", ["-euc", script], { cwd: directory, env, encoding: "utf8", stdio: "pipe" }).trim();
}

/** Runs the `mesarch` commands of a block of the guide, and returns their output. */
async function follow(words: string, path: string): Promise<string> {
  let output = "";
  for (const [line] of block("recover/cluster-state", words).matchAll(/(?<=^mesarch )[^#\n]+/gm)) {
    const { code, out, err } = await cli(...line.trim().replace("FILE", path).split(" "));
    if (code !== 0) throw new Error(`${line}: ${err}`);
    output += out + err;
  }
  return output;
}

async function startEtcd(): Promise<void> {
  const [binary, [client, peer]] = [await findEtcd(), await freePorts(2)];
  url = `https://localhost:${client}`;
  const script = block("cluster/manual-setup", "openssl req").replace("h1.example h2.example h3.example", "localhost");
  asRoot(`${script}\nissue root root extendedKeyUsage=clientAuth`);
  const etcd = new LocalProcess();
  const flags = [
    `--listen-client-urls=https://127.0.0.1:${client}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
    ...["--cert-file=localhost/member.pem", "--key-file=localhost/member.key", "--trusted-ca-file=ca.pem", "--client-cert-auth"],
    flagOfGuide(/--auto-compaction-retention=\w+/),
  ];
  etcd.spawn({ command: [binary.path, ...flags], env: etcdEnv(binary), cwd: directory, logFile: file("etcd.log") });
  stack.defer(async () => void (await etcd.end("SIGKILL")));
  await eventually("etcd", () => asRoot("etcdctl put other/key first"));
  asRoot(block("cluster/security", "etcdctl auth enable"));
}

test.before(async () => {
  if (Tools.missing) return;
  directory = stack.adopt(mkdtempSync(join(tmpdir(), "shared-etcd-")), (path) => rmSync(path, { recursive: true }));
  await startEtcd();
  variables = {
    MESARCH_ETCD_ENDPOINTS: url,
    MESARCH_ETCD_CA: file("ca.pem"),
    MESARCH_ETCD_CERT: file("localhost/master.pem"),
    MESARCH_ETCD_KEY: file("localhost/master.key"),
  };
  proxy = stack.use(await HttpProxy.start());
  const proxies = Object.fromEntries(["http_proxy", "https_proxy", "grpc_proxy"].map((name) => [name, `http://${proxy.address}`]));
  cluster = stack.use(
    await ProcessCluster.start({
      masters: 2,
      agents: 1,
      // The masters do not use this member.
      etcd: { members: 1 },
      masterFlags: [`--etcd-endpoints=${url}`, `--backup-dir=${file("backups")}`, flagOfGuide(/--no-etcd-compaction/)],
      env: { ...variables, ...proxies, no_proxy: "", NO_PROXY: "", NODE_USE_ENV_PROXY: "1" },
    }),
  );
});

test.after.always(() => stack.disposeAsync());

step("13.2: with the guide's role, tasks survive a failover, a backup and an interrupted restore, and other keys are untouched", async (t) => {
  await using scheduler = await cluster.scheduler();
  const early = await services(cluster, scheduler, 1);
  const first = await cluster.leader();
  await cluster.kill(first);
  const afterFailover = await services(cluster, scheduler, 1);
  first.start();
  await cluster.whole();

  t.regex(await follow("snapshot inspect FILE", file("saved.db")), /^Contents: +only this cluster's keys[^]*^tasks +2 /m);
  t.false(readFileSync(file("saved.db")).includes("other/key"));
  await eventually("the backups of both masters", async () => /^Backups +of etcd: m1 \w+ ago, m2 \w+ ago/m.test((await cli("status")).out));
  for (const path of globSync(file("backups/auto.*"))) t.is((await readSnapshot(path, "mesarch/")).scope, "cluster");
  const before = await cluster.operator.status();
  t.true(before.storeUsedBytes > 0 && before.storeQuotaBytes > 0);

  const late = await services(cluster, scheduler, 1);
  asRoot("etcdctl put other/key second; etcdctl put mesarch0 next; etcdctl put mesarch previous");
  t.regex((await cli("snapshot", "restore", file("saved.db"), "--yes")).err, /a master is running/);
  for (const master of cluster.masters) await master.end("SIGTERM", WAIT_TIMEOUT_MS);
  await eventually("no candidates", () => asRoot("etcdctl get --prefix mesarch/cand/ --keys-only") === "");
  t.regex(await follow("snapshot restore FILE --yes", file("saved.db")), /the current state is saved in/);

  await using port = connectForRestore(access());
  const interrupted = { ...port, putRows: () => Promise.reject(new Error("the connection broke")) };
  const options = { saveCurrent: async () => {}, progress: () => {}, nowSeconds: 0 };
  await t.throwsAsync(restoreSnapshot(interrupted, await readSnapshot(file("saved.db"), "mesarch/"), options), { message: /has not finished/ });
  t.is((await first.start().exited).code, 4);
  t.regex((await cli("snapshot", "save", file("half.db"))).err, /there is no complete state to save/);
  await follow("snapshot restore FILE --yes", file("saved.db"));

  for (const master of cluster.masters) master.start();
  await cluster.whole();
  t.true((await cluster.operator.status()).epoch.generation > before.epoch.generation);
  const ids = [...early, ...afterFailover, ...late, ...(await services(cluster, scheduler, 1))];
  t.deepEqual((await cluster.operator.tasks()).tasks.map(({ record }) => record.info.taskId.value).sort(), ids.toSorted());
  for (const id of ids) t.deepEqual([cluster.witnesses.starts(id).length, cluster.witnesses.runs(id)], [1, true], id);
  const values = ["other/key", "other/key --rev 2", "mesarch0", "mesarch"].map((key) => asRoot(`etcdctl get ${key} --print-value-only`));
  t.deepEqual(values, ["second", "first", "next", "previous"]);
  await eventually("a status without warnings", async () => (await cli("status")).code === 0);
  t.deepEqual(proxy.requests, []);
});

step("13.2: the keys of a backup are from one revision, even if they change or etcd is compacted meanwhile", async (t) => {
  const write = (value: string): string => `etcdctl put mesarch/inner/a ${value}; etcdctl put mesarch/inner/z ${value}`;
  asRoot(`etcdctl put mesarch/inner/meta ''; ${write("old")}`);
  const save = async (name: string, meanwhile: () => void) => {
    const progress = (activity: string, done: number): void => void (activity === "saving" && done === 1 && meanwhile());
    const { rows } = await saveSnapshot({ ...access(), prefix: "mesarch/inner/" }, file(name), {
      progress,
      signal: AbortSignal.timeout(WAIT_TIMEOUT_MS),
    });
    return [String(rows.get("a")), String(rows.get("z"))];
  };
  const compact = (value: string): void => void (asRoot(write(value)), asRoot(`etcdctl compact ${revision()}`));
  // The masters would report these keys as foreign.
  await cluster.kill(...cluster.masters);
  t.deepEqual(await save("changed.db", () => asRoot(write("new"))), ["old", "old"]);
  const values = ["newest"];
  t.deepEqual(await save("compacted.db", () => values.splice(0).forEach(compact)), ["newest", "newest"]);
  await t.throwsAsync(
    save("never.db", () => compact("again")),
    { message: /compacted during each of 3 attempts/ },
  );
  t.deepEqual(globSync(file("never.db*")), []);
});

step("a damaged file of keys is refused, and root still gets etcd's own snapshot", async (t) => {
  const good = readFileSync(file("saved.db"));
  const overlong = Buffer.from(good.subarray(0, -32)).fill(0xff, 15, 23);
  for (const [bytes, message] of [
    [good.subarray(0, 20), /is truncated/],
    [good.subarray(0, -1), /is truncated or corrupt/],
    [Buffer.concat([overlong, createHash("sha256").update(overlong).digest()]), /a row extends beyond the end/],
  ]) {
    writeFileSync(file("bad.db"), bytes);
    await t.throwsAsync(readSnapshot(file("bad.db"), "mesarch/"), { code: "invalid", message });
  }
  t.regex((await cli("snapshot", "inspect", file("saved.db"), "--etcd-prefix=other/")).err, /Try --etcd-prefix mesarch\//);
  const asOwner = [`--etcd-cert=${file("root.pem")}`, `--etcd-key=${file("root.key")}`];
  t.is(JSON.parse((await cli("snapshot", "save", file("full.db"), "-o", "json", ...asOwner)).out).scope, "etcd");
  t.regex(asRoot("etcdctl snapshot status full.db"), /^\w+, \d+, \d+, /);
});

step("13.3: the role shows how far etcd is compacted, and what it does not allow is reported as a refusal", async (t) => {
  await using store = connectStore(access());
  const signal = AbortSignal.timeout(WAIT_TIMEOUT_MS);
  asRoot("etcdctl put other/key third");
  const target = revision();
  // Older releases let every user compact.
  await store.compact(target, signal).catch((error) => (t.true(error instanceof StoreRefused), asRoot(`etcdctl compact ${target}`)));
  asRoot("etcdctl put other/key fourth");
  t.is(await store.oldestRevision(1, signal), target);

  for (const [args, message] of [
    [["snapshot", "save", file("other.db"), "--etcd-prefix=other/"], /grant-permission ROLE readwrite --prefix other\//],
    [["registry", "restore", "--yes", "--etcd-prefix=other/"], /no permission for the keys below other\//],
    [["host", "compact-etcd"], /allows this only to its root/],
  ]) {
    const { code, err } = await cli(...args);
    t.is(code, 4, err);
    t.regex(err, message);
  }
  const [port] = await freePorts(1);
  const master = new MesarchProcess([...masterFlags("m9", port), "--no-warm-up", "--etcd-prefix=other/"], variables).start();
  t.teardown(async () => void (await master.end("SIGKILL")));
  await master.logged(/^etcd refuses this master .*permission denied/);
  t.regex((await runCliWithEnv({ MESARCH_MASTERS: `127.0.0.1:${port}` }, "status", "--timeout=2s")).err, /etcd refuses this master/);
  asRoot("etcdctl role grant-permission mesarch readwrite --prefix other/");
  await master.logged("leading");
});

step("without a quorum, only --stale saves the cluster's keys", async (t) => {
  const [port] = await freePorts(1);
  // This member never starts.
  asRoot(`etcdctl member add second --peer-urls=http://127.0.0.1:${port}`);
  await eventually("the loss of the quorum", async () => (await cli("snapshot", "save", file("fresh.db"), "--force")).code === 2);
  t.like(JSON.parse((await cli("snapshot", "save", file("stale.db"), "--stale", "-o", "json")).out), { scope: "cluster", format: 4 });
});

/** `mesarch snapshot` against a real etcd. Each test has its own prefix. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import test from "ava";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { batches, restoreSnapshot } from "../../../src/cli/snapshot/restore.ts";
import { readSnapshot } from "../../../src/cli/snapshot/snapshot-file.ts";
import { RESTORING_FORMAT } from "../../../src/core/registry/formats.ts";
import { openEtcd } from "../../../src/master/etcd/endpoint.ts";
import { connectForRestore } from "../../../src/master/etcd/restore.ts";
import { HeadRecord, MetaRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { runCliInProcess } from "../../support/cli-in-process.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { MesarchProcess, thriftyMaster } from "../../support/clusters/mesarch-process.ts";

let cluster: EtcdCluster;
let etcd: ReturnType<typeof openEtcd>;
test.before(async () => {
  cluster = await EtcdCluster.start({ members: 1 });
  etcd = openEtcd(cluster.endpoints[0], undefined);
});
test.after.always(async () => (etcd.close(), await cluster[Symbol.asyncDispose]()));

const EPOCH = { generation: 1, revision: 77 };
const file = (name: string): string => join(cluster.directory, name);
const flags = (name: string): string[] => [`--etcd-endpoints=${cluster.endpoints[0]}`, `--etcd-prefix=${name}/`];
const snapshot = (name: string, ...args: string[]) => runCliInProcess([], "snapshot", ...args, ...flags(name));
const inspect = (name: string, path: string, ...args: string[]) =>
  runCliInProcess([], "snapshot", "inspect", path, `--etcd-prefix=${name}/`, ...args);
const putMeta = (name: string, meta: object) => etcd.put(`${name}/meta`).value(Buffer.from(MetaRecord.encode(MetaRecord.fromPartial(meta)).finish()));
const metaOf = async (name: string) => MetaRecord.decode(await etcd.get(`${name}/meta`).buffer());
const digest = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

/** The digests of all values but `meta`, by key. */
async function contents(name: string): Promise<Record<string, string>> {
  const { kvs } = await etcd.getAll().prefix(`${name}/`).exec();
  return Object.fromEntries(kvs.map(({ key, value }) => [String(key).slice(name.length + 1), digest(value)]).filter(([key]) => key !== "meta"));
}

/** Creates a registry with two agents and `tasks` other rows, and saves it. Returns the file. */
async function saved(name: string, tasks = 0): Promise<string> {
  await putMeta(name, { clusterId: `cluster-${name}`, generation: 1, format: 1 });
  await etcd.put(`${name}/head`).value(Buffer.from(HeadRecord.encode(HeadRecord.fromPartial({ epoch: EPOCH, wallMs: 0 })).finish()));
  const rows = ["a/1", "a/2", ...Array.from({ length: tasks }, (_, index) => `t/${index}`)].map((key) => [key, Buffer.from(key.repeat(30))]);
  for (const batch of batches(rows))
    await etcd.kv.txn({ success: batch.map(([key, value]) => ({ request_put: { key: Buffer.from(`${name}/${key}`), value } })) });
  const { code, err } = await snapshot(name, "save", file(name));
  if (code !== 0) throw new Error(err);
  return file(name);
}

test.serial("a snapshot has the current rows after updates, deletions and a compaction, and only its owner can read it", async (t) => {
  const path = await saved("rows", 3_000);
  t.is(statSync(path).mode & 0o777, 0o600);
  await etcd.delete().prefix("rows/t/1");
  const { header } = await etcd.put("rows/t/10").value("again");
  await etcd.kv.compact({ revision: header.revision, physical: true });
  await etcd.delete().prefix("rows/t/20");
  for (const [key, value] of [
    ["t/5", "changed"],
    ["k/s/größe", "x".repeat(900_000)],
    ["k/s/empty", ""],
  ])
    await etcd.put(`rows/${key}`).value(value);
  const expected = await contents("rows");
  await etcd.put("rows/cand/m1").value("a master");

  t.like(await snapshot("rows", "save", path), { code: 1, err: `error: ${path} already exists\nChoose another name, or add --force.\n` });
  t.is((await snapshot("rows", "save", path, "--force")).code, 0);
  const { rows } = await readSnapshot(path, "rows/");
  t.deepEqual(Object.fromEntries([...rows].map(([key, value]) => [key, digest(value)])), expected);
  const summary = JSON.parse((await inspect("rows", path, "-o", "json")).out);
  t.like(summary, { kind: "Snapshot", clusterId: "cluster-rows", lastWrite: "1970-01-01T00:00:00.000Z", bytes: statSync(path).size });
  t.like(summary.tables, [
    { name: "agents", rows: 2 },
    { name: "tasks", rows: 3_000 - 1_111 + 1 - 111 },
    { name: "storeEntries", rows: 2 },
  ]);
});

test.serial("a damaged file is refused with its cause, and changes nothing", async (t) => {
  const good = readFileSync(await saved("damaged"));
  const flipped = Buffer.from(good);
  flipped[good.length >> 1] ^= 1;
  const zeroed = Buffer.from(good.subarray(0, -32)).fill(0, 2 * good.readUInt32LE(24));
  const cases = [
    [Buffer.alloc(0), /is empty/],
    [Buffer.from("a note"), /is not a snapshot of etcd/],
    [gzipSync(good), /is compressed/],
    [good.subarray(0, 8_192), /is truncated: it has 8192 of \d+ bytes/],
    [good.subarray(0, -1), /is truncated/],
    [good.subarray(0, -32), /has no checksum/],
    [Buffer.concat([good, Buffer.from("\n")]), /is corrupt: it has \d+ bytes instead of/],
    [flipped, /is corrupt: its checksum does not match/],
    [Buffer.concat([zeroed, Buffer.from(digest(zeroed), "hex")]), /is corrupt: page \d+ has an invalid header/],
  ];
  for (const [bytes, message] of cases) {
    writeFileSync(file("bad"), bytes);
    const { code, err } = await snapshot("damaged", "restore", file("bad"), "--yes");
    t.is(code, 4);
    t.regex(err, message);
  }
  t.is((await metaOf("damaged")).generation, 1);
  t.regex((await inspect("damaged", file("missing"))).err, /no such file/);
  t.regex((await inspect("other", file("damaged"))).err, /no registry with the prefix other\/\nTry --etcd-prefix .*damaged\//);
});

test.serial("--force replaces a damaged file, but not the backup of a cluster that etcd has lost", async (t) => {
  const path = await saved("lost");
  await putMeta("lost", { clusterId: "new", generation: 1, format: 1 });
  const { code, err } = await snapshot("lost", "save", path, "--force");
  t.is(code, 1);
  t.regex(err, /is a snapshot of cluster cluster-lost, but etcd contains cluster new/);
  t.is((await readSnapshot(path, "lost/")).meta.clusterId, "cluster-lost");
  writeFileSync(path, "damaged");
  t.is((await snapshot("lost", "save", path, "--force")).code, 0);
});

test.serial("a save that fails leaves no file", async (t) => {
  t.is((await snapshot("nothing", "save", file("nothing"))).code, 3);
  t.deepEqual(
    readdirSync(cluster.directory).filter((name) => name.startsWith("nothing")),
    [],
  );
  t.regex((await snapshot("rows", "save", file("no/folder"))).err, /no\/folder cannot be written: there is no such file/);
});

test.serial("13.2: a restore needs confirmation, raises the generation, spares other prefixes, and can be undone", async (t) => {
  const path = await saved("undo", 300);
  const old = await contents("undo");
  await etcd.delete().prefix("undo/t/2");
  await etcd.put("undo/t/new").value("since the backup");
  await etcd.put("undo2/key").value("of another application");
  await putMeta("undo", { clusterId: "cluster-undo", generation: 9e9, format: 1 });
  const current = await contents("undo");

  t.regex((await snapshot("undo", "restore", path)).err, /not confirmed: .* would be replaced by the state of cluster cluster-undo from 1970/);
  t.regex((await snapshot("undo", "restore", path, "--yes", `--save-current=${file("no/folder")}`)).err, /cannot be written/);
  t.deepEqual(await contents("undo"), current);

  const { out, err } = await snapshot("undo", "restore", path, "--yes");
  t.is(out, "generation 9000000001; start the masters now\n");
  t.deepEqual(await contents("undo"), old);
  t.like(await metaOf("undo"), { clusterId: "cluster-undo", format: 1, lastEpochBefore: EPOCH });
  t.is(await etcd.get("undo2/key").string(), "of another application");

  t.is((await snapshot("undo", "restore", /saved in (\S+)/.exec(err)[1], "--yes")).code, 0);
  t.deepEqual(await contents("undo"), current);
});

test.serial("13.2: another cluster with agents is replaced only if it is named, and a newer format is not restored", async (t) => {
  const path = await saved("named");
  await putMeta("named", { clusterId: "another", generation: 1, format: 99 });
  t.regex((await snapshot("named", "restore", path, "--yes")).err, /etcd contains cluster another, which has 2 agents\n.*--discard another/);
  t.is((await snapshot("named", "restore", path, "--yes", "--discard=another", `--save-current=${file("newer")}`)).code, 0);
  t.is((await metaOf("named")).clusterId, "cluster-named");
  t.regex((await snapshot("named", "restore", file("newer"), "--yes")).err, /the snapshot has format 99/);
});

const options = { saveCurrent: async () => {}, progress: () => {}, nowSeconds: 0, leaseWaitMs: 0 };
const portOf = (name: string) => connectForRestore({ endpoints: cluster.endpoints, prefix: `${name}/` });

test.serial("13.2: a restore refuses while a master runs, also if that starts at the last moment", async (t) => {
  const backup = await readSnapshot(await saved("running"), "running/");
  await using port = portOf("running");
  const startMaster = async () => void (await etcd.put("running/cand/m1").value("a master"));
  await t.throwsAsync(restoreSnapshot(port, backup, { ...options, saveCurrent: startMaster }), { message: "a master is running" });
  await t.throwsAsync(restoreSnapshot(port, backup, { ...options, saveCurrent: async () => t.fail() }), { message: "a master is running" });
  t.is((await metaOf("running")).generation, 1);
});

test.serial("13.2: after an interrupted restore no master starts, until the restore is repeated", async (t) => {
  const path = await saved("cut");
  const backup = await readSnapshot(path, "cut/");
  const old = await contents("cut");
  await using port = portOf("cut");
  const broken = { ...port, putRows: () => Promise.reject(new Error("the connection broke")) };
  await t.throwsAsync(restoreSnapshot(broken, backup, options), { message: /has not finished/ });
  t.is((await metaOf("cut")).format, RESTORING_FORMAT);

  const master = new MesarchProcess(["master", "--ip=127.0.0.1", "--grpc-port=0", "--http-port=0", ...thriftyMaster, ...flags("cut")], {}).start();
  t.teardown(async () => void (await master.end("SIGKILL")));
  t.is((await master.exited).code, 4);
  t.regex(master.stderr.items.join("\n"), /restore of a snapshot into etcd has not finished/);
  t.regex((await runCliInProcess([], "registry", "restore", "--yes", ...flags("cut"))).err, /Run mesarch snapshot restore again/);
  t.regex((await snapshot("cut", "save", path, "--force")).err, /has not finished, so there is no complete state to save/);
  // etcdctl saves such a state.
  const half = { ...backup, meta: await metaOf("cut") };
  await t.throwsAsync(restoreSnapshot(port, half, options), { message: /saved during an unfinished restore/ });

  t.is((await snapshot("cut", "restore", path, "--yes", `--save-current=${file("unneeded")}`)).code, 0);
  t.deepEqual(await contents("cut"), old);
  t.false(existsSync(file("unneeded")));
});

test.serial("13.2: of two concurrent restores, the earlier one writes nothing more", async (t) => {
  const small = await readSnapshot(await saved("race"), "race/");
  const expected = await contents("race");
  await using port = portOf("race");
  const overtaken = { ...port, putRows: async (...args) => (await restoreSnapshot(port, small, options), port.putRows(...args)) };
  const large = { ...small, rows: new Map([["t/extra", Buffer.from("of the earlier restore")]]) };
  await t.throwsAsync(restoreSnapshot(overtaken, large, options), { message: /has not finished/ });
  t.deepEqual(await contents("race"), expected);
  t.is((await metaOf("race")).format, 1);
});

test.serial("rows are batched within etcd's limits on operations and bytes", (t) => {
  const sizes = (count: number, bytes: number): number[] =>
    [...batches(Array.from({ length: count }, () => ["k", Buffer.alloc(bytes)]))].map(({ length }) => length);
  t.deepEqual(sizes(300, 10), [127, 127, 46]);
  t.deepEqual(sizes(5, 400_000), [2, 2, 1]);
  t.deepEqual(sizes(2, 1_200_000), [1, 1]);
});

const Etcdctl = { missing: missingProgram("etcdctl") };

test.serial.skipIf(Etcdctl.missing)("a file of etcdctl snapshot save can be read (needs etcdctl)", async (t) => {
  await saved("etcdctl");
  t.is(spawnSync("etcdctl", [`--endpoints=${cluster.endpoints[0]}`, "snapshot", "save", file("theirs")]).status, 0);
  t.regex((await inspect("etcdctl", file("theirs"))).out, /Cluster: +cluster-etcdctl/);
});

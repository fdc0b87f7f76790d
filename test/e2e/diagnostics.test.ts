/** `mesarch doctor` and `mesarch debug bundle` on a secured cluster of real processes. */
import { execFile } from "node:child_process";
import { mkdir, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { userInfo } from "node:os";
import { promisify } from "node:util";
import test from "ava";
import { Etcd3 } from "etcd3";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { commandTask } from "../../src/sdk/index.ts";
import { eventually } from "../support/time/eventually.ts";
import { tenantCluster } from "../support/clusters/tenant-cluster.ts";

const SECRET = "hunter2-secret";
const user = process.getuid() === 0 ? "nobody" : userInfo().username;
let site, local;

const run = (principal, ...args) => site.cluster.command(...args, ...local, `--identity=${site.file(principal)}`);
const tar = async (...args) => (await promisify(execFile)("tar", args, { maxBuffer: 2 ** 26 })).stdout;

async function doctor(...args) {
  const { code, out, err } = await run("ann", "doctor", "-o", "json", ...args);
  if (out === "") throw new Error(err);
  const lines = JSON.parse(out).items.map(({ section, status, check, message }) => `${section} ${status} ${check}: ${message}`);
  return { code, text: lines.join("\n") };
}

test.before(async () => {
  site = await tenantCluster({ clusterOptions: { httpPorts: await freePorts(1) }, passwords: [{ principal: "bob", secret: SECRET }] });
  const { file, cluster, agent } = site;
  await mkdir(file("data"));
  await writeFile(file("master.yaml"), `etcd-endpoints: ${cluster.etcd.endpoints.join(",")}\nlog-file: ${file("master.log")}\n`);
  await writeFile(file("agent.yaml"), `work-dir: ${agent.workDirectory}\n`);
  local = [`--master-config=${file("master.yaml")}`, `--agent-config=${file("agent.yaml")}`, `--directories=${file("data")}`];
});

test.after.always(() => site?.[Symbol.asyncDispose]());

test.serial("doctor measures the host, etcd and every daemon, and leaves no file behind", async (t) => {
  // A probe may time out on a busy machine.
  const { code, text } = await eventually("both daemons to respond", async () => {
    const result = await doctor();
    if (!/clocks: .* on 2 daemons/.test(result.text) || !/etcd-space: .* of \d/.test(result.text)) throw new Error(result.text);
    return result;
  });
  t.is(code, 5);
  for (const pattern of [
    /^host ok config: .*master.yaml is valid$/m,
    /^host \w+ disk-sync: .*data: 90 % of \d+ syncs/m,
    /^host ok certificates: .*identity.pem$/m,
    /^etcd warning etcd-members: etcd has 1 voting member/m,
    /^etcd \w+ etcd-space: .* uses .* of \d+GiB$/m,
    /^cluster warning masters: the cluster has 1 master/m,
    /^cluster ok versions: all daemons run \d/m,
    /^cluster ok certificates: .*master m1, agent a1$/m,
  ]) {
    t.regex(text, pattern);
  }
  t.deepEqual(await readdir(site.file("data")), []);
  t.regex((await run("ann", "doctor")).out, /^ {2}warning {2}masters +the cluster has 1 master.*\n +Run three masters/m);
});

test.serial("a bundle has the cluster's state and the logs, and no secret", async (t) => {
  const { cluster, file } = site;
  const scheduler = await cluster.scheduler({
    name: "web",
    identity: await site.login("framework", "web", `--user=${user}`),
    labels: { key: SECRET },
  });
  await scheduler.launch([commandTask({ id: "job", user, command: `echo ${SECRET}; sleep 600`, env: { KEY: SECRET }, labels: { key: SECRET } })]);
  await scheduler.until("job", "TASK_RUNNING");
  const token = await readFile(file("join"), "utf8");
  await writeFile(file("master.log"), `{"msg":"cannot fetch https://ann:${SECRET}@files/a with ${token}"}\n`);

  const { code, err } = await eventually("both daemons to respond", async () => {
    await rm(file("bundle.tar.gz"), { force: true });
    const result = await run("ann", "debug", "bundle", file("bundle.tar.gz"));
    if (/left out (masters|agents)/.test(result.err)) throw new Error(result.err);
    return result;
  });
  t.is(code, 0, err);
  t.is((await stat(file("bundle.tar.gz"))).mode & 0o777, 0o600);
  const names = await tar("-tzf", file("bundle.tar.gz"));
  for (const name of ["manifest.json", "doctor.json", "leaders.json", "masters/0-m1/flags.json", "agents/1-a1/metrics.txt"])
    t.true(names.includes(name), err);
  const content = await tar("-xzOf", file("bundle.tar.gz"));
  for (const text of ['"id": "job"', '"name": "web"', "cannot fetch https://files/a with (hidden)"]) t.true(content.includes(text), text);
  for (const secret of [SECRET, token, "PRIVATE KEY", await readFile(file("key"), "utf8")]) t.false(content.includes(secret));

  t.like(await run("ann", "debug", "bundle", file("bundle.tar.gz")), { code: 1 });
  t.is(await tar("-tzf", file("bundle.tar.gz")), names, "an existing file is kept");
});

test.serial("a bundle contains only what its caller may read", async (t) => {
  await site.login("framework", "other");
  const { code, err } = await run("other", "debug", "bundle", site.file("other.tar.gz"), "--no-logs");
  t.is(code, 0, err);
  t.notRegex(await tar("-xzOf", site.file("other.tar.gz")), /"id": "job"|cannot fetch/);
});

test.serial("doctor finds a full etcd while no master runs", async (t) => {
  await site.cluster.kill(...site.cluster.masters);
  const etcd = new Etcd3({ hosts: [...site.cluster.etcd.endpoints] });
  t.teardown(() => etcd.close());
  await etcd.maintenance.alarm({ action: "Activate", alarm: "Nospace", memberID: 1 });
  // A query of etcd may time out on a busy machine.
  const { code, text } = await eventually("etcd to report its alarm", async () => {
    const result = await doctor("--timeout=200ms");
    if (!result.text.includes("is full")) throw new Error(result.text);
    return result;
  });
  t.is(code, 5);
  t.regex(text, /^etcd failure etcd-space: .* is full/m);
  t.regex(text, /^cluster failure cluster: /m);
});

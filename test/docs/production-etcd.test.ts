/** Runs the etcd setup of docs/cluster/manual-setup.md with one member on loopback. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import test from "ava";
import { masterFlags } from "../../src/cli/dev/daemon-flags.ts";
import { findEtcd } from "../../src/cli/dev/etcd-binary.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { loadIdentity } from "../../src/security/identity-file.ts";
import { runCliInProcess } from "../support/cli-in-process.ts";
import { eventually } from "../support/time/eventually.ts";
import { MesarchProcess, thriftyMaster } from "../support/clusters/mesarch-process.ts";

const page = readFileSync(join(import.meta.dirname, "../../docs/cluster/manual-setup.md"), "utf8");
const NO_CERTIFICATE = /^this master connects to etcd without a client certificate/;

test("the etcd of the manual setup serves a master, and rejects clients without a certificate of its CA", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "production-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const [clientPort, peerPort, masterPort, otherPort] = (await freePorts(4)) as [number, number, number, number];
  const block = (words: string): string =>
    [...page.matchAll(/^```\w+\n(.*?)^```/gms)]
      .find(([text]) => text.includes(words))![1]!
      .replaceAll(/(, ?| )(h\d=)?(https:\/\/)?h[23]\.example(:\d+)?/g, "")
      .replaceAll("h1.example", "localhost")
      .replaceAll("0.0.0.0", "127.0.0.1")
      .replaceAll(":2379", `:${clientPort}`)
      .replaceAll(":2380", `:${peerPort}`)
      .replaceAll(/(?<=[ =])\/etc\//g, `${directory}/etc/`)
      .replaceAll("-o etcd", `-o ${userInfo().uid}`);
  const file = (name: string): string => join(directory, name);
  execFileSync("sh", ["-euc", block("openssl req")], { cwd: directory, stdio: "pipe" });
  execFileSync("sh", ["-euc", block("install -d")], { cwd: file("localhost"), stdio: "pipe" });
  for (const key of ["etc/etcd/tls/member.key", "etc/mesarch-etcd/master.key"]) t.is(statSync(file(key)).mode & 0o777, 0o600);

  const variables = block("ETCD_NAME=").trim().split("\n");
  const env = Object.fromEntries(variables.map((line) => /^(\w+)=(.*)$/.exec(line)!.slice(1)));
  const etcd = spawn((await findEtcd()).path, [`--data-dir=${file("data")}`], { env, stdio: "ignore" });
  const etcdExited = once(etcd, "exit");
  t.teardown(async () => void (etcd.kill("SIGKILL"), await etcdExited));

  const masters = [`127.0.0.1:${masterPort}`];
  const run = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await runCliInProcess(masters, ...args);
    if (code !== 0) throw new Error(err);
    return out.trim();
  };
  const authorityKey = `--authority-key=${file("mesarch.key")}`;
  await run("authority", "key", file("mesarch.key"));
  const startMaster = (port: number, ...flags: string[]): MesarchProcess => {
    const master = new MesarchProcess([...masterFlags(`m${port}`, port), ...thriftyMaster, "--http-port=0", authorityKey, ...flags], {}).start();
    t.teardown(async () => void (await master.end("SIGKILL")));
    return master;
  };
  const config = block("etcd-endpoints:");
  writeFileSync(file("mesarch.yaml"), config);
  const master = startMaster(masterPort, `--config=${file("mesarch.yaml")}`);
  await master.logged("leading");
  t.false(master.log.some(({ msg }) => NO_CERTIFICATE.test(msg)));

  const etcdFlags = [...config.matchAll(/^(etcd-\w+): \[?([^\]\n]+)/gm)].map(([, name, value]) => `--${name}=${value}`);
  const login = async (kind: string, name: string): Promise<{ key: string; cert: string }> => {
    // The first leader creates the authority.
    const token = await eventually("a token", () => run("token", "create", kind, name, authorityKey, ...etcdFlags));
    await eventually("a login", async () => (await runCliInProcess(masters, "login", `--identity=${file(name)}`, token)).code === 0);
    const { key, chain } = loadIdentity(file(name))!;
    return { key, cert: chain };
  };
  await login("admin", "ann");
  // A short stall of etcd is a warning, for which the command fails.
  t.regex(await eventually("a status without warnings", () => run("status", `--identity=${file("ann")}`)), new RegExp(`Leader +m${masterPort}`));

  const read = (name: string): string => readFileSync(file(name), "utf8");
  const isServed = (port: number, credentials: object): Promise<boolean> =>
    new Promise((resolve) => {
      const options = { host: "127.0.0.1", servername: "localhost", port, path: "/version", agent: false, ca: read("ca.pem"), ...credentials };
      get(options, (response) => resolve(response.resume().statusCode === 200)).on("error", () => resolve(false));
    });
  const member = { key: read("localhost/member.key"), cert: read("localhost/member.pem") };
  const clients = [member, {}, await login("framework", "ads"), await login("agent", "a1")];
  for (const port of [clientPort, peerPort])
    t.deepEqual(await Promise.all(clients.map((credentials) => isServed(port, credentials))), [true, false, false, false]);

  await startMaster(otherPort, "--require-security", ...etcdFlags.slice(0, 2)).logged(NO_CERTIFICATE);
});

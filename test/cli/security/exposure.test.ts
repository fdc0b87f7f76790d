import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { runCli } from "../../../src/cli/program.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

const COMMANDS = { master: ["master"], agent: ["agent"], services: ["service", "serve"], cron: ["cron", "serve"], ingress: ["ingress"] };
/** An option that makes `config validate` read the file as that daemon's. */
const OWN_OPTION = {
  master: "name: m1",
  agent: "grpc-port: 7\ngc-delay: 1h",
  services: "dns-port: 53",
  cron: "launch-rate: 5",
  ingress: "health-port: 9",
};
const TLS = { "tls-cert": "/c", "tls-key": "/k", "tls-ca": "/ca" };
const REFUSAL = /has no certificate[^]*mesarch setup[^]*--no-require-security/;

type Options = Record<string, string | boolean>;
/** The effective `ip` and `require-security`, or the reason of the refusal. */
type Outcome = string | RegExp;

const ofAll: [Options, Outcome][] = [
  [{}, "127.0.0.1 false"],
  [{ ip: "127.0.0.2", "advertise-host": "h1.example" }, "127.0.0.2 false"],
  [{ ip: "0:0:0:0:0:0:0:1" }, "0:0:0:0:0:0:0:1 false"],
  [{ ip: "LOCALHOST" }, "LOCALHOST false"],
  [{ ip: "0.0.0.0" }, /ip is 0\.0\.0\.0/],
  [{ ip: "::" }, /ip is ::/],
  [{ ip: "127.0.0.1.example" }, /ip is 127\.0\.0\.1\.example/],
  [{ "advertise-host": "192.0.2.1" }, /advertise-host is 192\.0\.2\.1/],
  [{ "advertise-host": "127.0.0.3" }, "127.0.0.3 false"],
  [{ "require-security": false }, "0.0.0.0 false"],
  [{ "require-security": false, ip: "192.0.2.1" }, "192.0.2.1 false"],
];
const ofFrameworks: [Options, Outcome][] = [
  ...ofAll,
  [{ masters: "m1" }, /masters names m1/],
  [{ masters: "m1", ip: "127.0.0.1" }, "127.0.0.1 false"],
  [{ masters: "m1", identity: "/identity" }, "0.0.0.0 true"],
  [{ identity: "/identity", "require-security": false }, "0.0.0.0 false"],
  [{ "require-security": true }, /require-security is set/],
];
const CASES: Record<keyof typeof COMMANDS, [Options, Outcome][]> = {
  master: [
    ...ofAll,
    [{ "authority-key": "/key" }, "0.0.0.0 true"],
    [{ "authority-key": "/key", ip: "127.0.0.1" }, "127.0.0.1 true"],
    [{ "authority-key": "/key", "require-security": false }, "0.0.0.0 false"],
    [TLS, "0.0.0.0 true"],
    [{ credentials: "/passwords" }, /passwords or JWT keys/],
    [{ credentials: "/passwords", ip: "127.0.0.1" }, "127.0.0.1 false"],
    [{ "etcd-endpoints": "http://127.0.0.1:2379,http://e2:2379" }, /etcd-endpoints names e2/],
    [{ "etcd-endpoints": "http://[::1]:2379" }, "127.0.0.1 false"],
    [{ zk: "zk://ann:hunter2@z1/mesos" }, /zk names z1\b/],
    [{ cloud: "aws" }, /cloud makes it advertise/],
  ],
  agent: [
    ...ofAll,
    [{ "join-token": "/token", masters: "m1" }, "0.0.0.0 true"],
    [TLS, "0.0.0.0 true"],
    [{ "http-credentials": "/passwords" }, /passwords or JWT keys/],
    [{ masters: "localhost,m2" }, /masters names m2/],
    [{ masters: "m1", hostname: "192.0.2.1", ip: "127.0.0.1" }, "127.0.0.1 false"],
    [{ hostname: "a1" }, "127.0.0.1 false"],
    [{ hostname: "192.0.2.1" }, /hostname names 192\.0\.2\.1/],
    [{ "detected-address": "192.0.2.1" }, /detected-address names 192\.0\.2\.1/],
    [{ cloud: "gce" }, /cloud makes it advertise/],
  ],
  services: ofFrameworks,
  cron: ofFrameworks,
  ingress: [
    [{ masters: "m1", "advertise-host": "192.0.2.1", "metrics-port": "9100" }, ":: false"],
    [{ "metrics-ip": "0.0.0.0" }, ":: false"],
    [{ "metrics-ip": "0.0.0.0", "metrics-port": "9100" }, /metrics-ip is 0\.0\.0\.0/],
    [{ "metrics-ip": "0.0.0.0", "metrics-port": "9100", "require-security": false }, ":: false"],
    [{ "metrics-ip": "0.0.0.0", "metrics-port": "9100", identity: "/identity" }, ":: true"],
  ],
};

function folderOf(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), "mesarch-exposure-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function run(args: string[], env: Record<string, string> = {}): Promise<{ code: number; err: string; shown: string }> {
  const io = memoryIo(env);
  const code = await runCli(args, io);
  return { code, err: io.err(), shown: ["ip", "require-security"].map((name) => new RegExp(`^${name} = (\\S+)`, "m").exec(io.out())?.[1]).join(" ") };
}

for (const [daemon, cases] of Object.entries(CASES)) {
  test(`flags, variables, a file and config validate agree on whom the ${daemon} daemon serves`, async (t) => {
    const folder = folderOf(t);
    const [file, command] = [join(folder, "mesarch.yaml"), [...COMMANDS[daemon], "--show-config"]];
    for (const [options, expected] of cases) {
      const entries = Object.entries({ ...options, ...(daemon === "agent" && { "work-dir": folder }) });
      writeFileSync(file, [OWN_OPTION[daemon], ...entries.map(([name, value]) => `${name}: "${value}"`)].join("\n"));
      const flags = entries.map(([name, value]) => (value === false ? `--no-${name}` : `--${name}=${value}`));
      const env = Object.fromEntries(entries.map(([name, value]) => [`MESARCH_${name.toUpperCase().replaceAll("-", "_")}`, String(value)]));
      const starts = [await run([...command, ...flags]), await run(command, env), await run([...command, `--config=${file}`])];
      const title = flags.join(" ");
      for (const { code, err } of [...starts, await run(["config", "validate", file])]) {
        t.is(code, typeof expected === "string" ? 0 : 64, `${title}: ${err}`);
        if (expected instanceof RegExp) for (const pattern of [expected, REFUSAL]) t.regex(err, pattern, title);
      }
      if (typeof expected === "string") for (const { shown } of starts) t.is(shown, expected, title);
    }
  });
}

test("an agent that has joined requires credentials without its token", async (t) => {
  const folder = folderOf(t);
  writeFileSync(join(folder, "identity.pem"), "");
  t.is((await run(["agent", "--show-config", "--masters=m1", `--work-dir=${folder}`])).shown, "0.0.0.0 true");
});

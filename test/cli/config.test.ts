import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { runCli } from "../../src/cli/program.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";

async function validate(t: ExecutionContext, content: string): Promise<{ code: number; out: string; err: string }> {
  const folder = mkdtempSync(join(tmpdir(), "mesarch-validate-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "mesarch.yaml");
  writeFileSync(file, content);
  // Variables of this host are not the file's.
  const io = memoryIo({ MESARCH_NAME: "other" });
  const code = await runCli(["config", "validate", file], io);
  return { code, out: io.out(), err: io.err() };
}

test("config validate says what a file means to whom", async (t) => {
  const master = await validate(t, "name: 007\nagent-ping-timeout: 1m30s\nlog-level: WARNING\n");
  t.is(master.code, 0);
  t.regex(master.out, /^mesarch master:\n {2}name = 007\n {2}agent-ping-timeout = 90s\n {2}log-level = warn\n {2}defaults for the \d+ other options\n$/);
  const shared = await validate(t, "name: m1\nip: 127.0.0.1\nresources: { mem: 8GiB }\netcd: { endpoints: 'https://e1:2379', ca: /nowhere/ca.pem }\n");
  t.regex(shared.out, /^mesarch master:\n[^]*on this host: etcd-ca: \/nowhere\/ca\.pem[^]*^mesarch agent:\n {2}ip = 127.0.0.1\n {2}resources = mem:8192\n/m);
});

test("config validate lists all that is wrong, once, and ends with 64", async (t) => {
  const { code, out, err } = await validate(t, "name: m 1\nresources: memory:1\nlog-level: loud\nnaem: x\n");
  t.is(code, 64);
  t.is(out, "");
  t.regex(err, /has 4 problems/);
  for (const name of ["name", "resources", "log-level", "naem"]) t.is(err.match(new RegExp(`^ {2}${name}: `, "gm"))?.length, 1, name);
});

test("config validate reads what options name or say: JSON in the file is part of it, other files are a matter of the host", async (t) => {
  const wrong = await validate(t, "name: m1\nacls: { run_tasks: 1 }\nrate-limits: { limits: [{ principal: ads, qps: -1 }] }\n");
  t.is(wrong.code, 64);
  t.regex(wrong.err, /^ {2}acls: run_tasks: must be a list/m);
  t.regex(wrong.err, /^ {2}rate-limits: limits\[0\]\.qps: must be a number greater than 0/m);
  const elsewhere = await validate(t, "name: m1\nacls: /nowhere/acls.json\ncredentials: /nowhere/passwords\nauthority-key: /nowhere/key\n");
  t.is(elsewhere.code, 0, elsewhere.err);
  for (const option of ["acls", "credentials", "authority-key"]) t.regex(elsewhere.out, new RegExp(`^ {2}on this host: ${option}: /nowhere/`, "m"));
  t.is((await validate(t, "name: m1\nacls: { permissive: false }\n")).code, 0);
});

test("config validate notes each missing file of an agent", async (t) => {
  const options = ["docker-config", "join-token", "resources", "jwt-keys"];
  const { code, out } = await validate(t, `${options.map((option) => `${option}: /nowhere/file\n`).join("")}jwt-issuer: sso\n`);
  t.is(code, 0);
  for (const option of options) t.regex(out, new RegExp(`on this host: ${option}: /nowhere/file cannot be read`));
});
test("one file can configure all four daemons", async (t) => {
  const content = "name: m1\nmasters: [m1:6050]\nwork-dir: /tmp\ndns-port: 53\nlaunch-rate: 5\nrequire-security: false\n";
  const { code, out, err } = await validate(t, content);
  t.is(code, 0, err);
  t.deepEqual(out.match(/^mesarch .*/gm), ["mesarch master:", "mesarch agent:", "mesarch service serve:", "mesarch cron serve:"]);
  t.regex(out, /^mesarch service serve:\n {2}masters = m1:6050\n {2}require-security = false\n {2}dns-port = 53\n/m);
});

test("config validate checks the options of the frameworks, and only if the file has one of their own", async (t) => {
  const headings = async (content: string) => (await validate(t, content)).out.match(/^mesarch .*/gm);
  t.deepEqual(await headings("masters: [localhost]\napi-port: 80\n"), ["mesarch service serve:", "mesarch cron serve:"]);
  t.deepEqual(await headings("masters: [localhost]\n"), ["mesarch agent:"]);
  const wrong = await validate(t, "launch-rate: 0\ntoken: /etc/token\n");
  t.is(wrong.code, 64);
  t.regex(wrong.err, /launch-rate: 0 is not between[^]*token needs identity/);
});

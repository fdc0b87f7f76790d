import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { agentOptions } from "../../../src/cli/config/agent-options.ts";
import { compile, type Compiled } from "../../../src/cli/config/compile.ts";
import { readConfigFile } from "../../../src/cli/config/file.ts";
import { masterOptions } from "../../../src/cli/config/master-options.ts";

function file(t: ExecutionContext, name: string, content: string | Uint8Array): string {
  const folder = mkdtempSync(join(tmpdir(), "mesarch-file-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

async function master(t: ExecutionContext, name: string, content: string | Uint8Array): Promise<Compiled<typeof masterOptions>["values"]> {
  return compile(masterOptions, { file: await readConfigFile(file(t, name, content)) }).values;
}

test("texts of a file are what is written there, not what a format makes of them", async (t) => {
  for (const name of ["007", "1_000", "0x1F", "1e3", "12345678901234567890", "yes", "null-1"]) t.is((await master(t, "m.yaml", `name: ${name}\n`)).name, name);
  t.is((await master(t, "m.json", '{"name": 12345678901234567890}')).name, "12345678901234567890");
  t.is((await master(t, "m.toml", "name = 12345678901234567890")).name, "12345678901234567890");
  await t.throwsAsync(master(t, "m.toml", "name = 1.10"), { message: /name: 1\.1 may have lost digits: put it in quotes/ });
});

test("a file may come from any editor", async (t) => {
  const text = "# first of three\nname: m1\n";
  const bigEndian = Buffer.from(`\ufeff${text}`, "utf16le").swap16();
  const saved = [`\ufeff${text}`, Buffer.from(`\ufeff${text}`, "utf16le"), bigEndian, text.replaceAll("\n", "\r\n"), text.replaceAll("\n", "\r"), "\u00a0name:\u00a0m1"];
  for (const content of saved) t.is((await master(t, "m.yaml", content)).name, "m1");
  t.is((await master(t, "m.json", '{\n\t// first of three\n\t"name": "m1", /* and */\n\t"etcd-prefix": "//a/"\n}')).etcdPrefix, "//a/");
  await t.throwsAsync(master(t, "m.yaml", Buffer.from("ip: '::'\nname: Zürich\n", "latin1")), { message: /not encoded in UTF-8: line 2/ });
  await t.throwsAsync(master(t, "m.yaml", Buffer.from(text, "utf16le")), { message: /line 1 .* UTF-16 without a byte order mark/ });
});

test("what cannot be parsed is said with its line, in words of ours", async (t) => {
  for (const [name, content, message] of [
    ["m.yaml", "name: m1\nname: m2", /line 2: the option is set twice/],
    ["m.yaml", "name: {{ name }}", /line 1: .*template/],
    ["m.yaml", "\tname: m1", /line 1: .*tab/],
    ["m.yaml", "name: m1\n\u00a0ip: 0.0.0.0", /line \d: .*no-break spaces/],
    ["m.yaml", "name: *m1", /alias/],
    ["m.toml", "ip = '::'\nname = m1", /line 2: "name = m1" is not valid TOML from character 8 on/],
  ] as const) {
    await t.throwsAsync(master(t, name, content), { message }, content);
  }
});

test("sections, lists and maps are read as what they stand for", async (t) => {
  const values = await master(t, "m.toml", 'weights = { ads = 2, web = 1.5 }\n[etcd]\nendpoints = ["http://e1:1", "http://e2:1"]\nprefix = "x/"\n');
  t.deepEqual(values.etcdEndpoints, ["http://e1:1", "http://e2:1"]);
  t.is(values.etcdPrefix, "x/");
  t.deepEqual(values.weights, ["ads=2", "web=1.5"]);
  t.deepEqual((await master(t, "m.yaml", "weights:\n- ads: 2\n- web=1.5\n")).weights, ["ads=2", "web=1.5"]);
});

test("an option in a section that is not its own is refused with its place", async (t) => {
  await t.throwsAsync(master(t, "m.toml", "[election]\nlease-ttl = '7s'\n"), { message: /did you mean lease-ttl, outside of any section\?/ });
});

test("a master and an agent may share a file; what neither knows is refused", async (t) => {
  const shared = await readConfigFile(file(t, "m.yaml", "name: m1\nwork-dir: /srv/w\nlog-level: WARN\n"));
  t.is(compile(masterOptions, { file: shared }).values.logLevel, "warn");
  t.is(compile(agentOptions, { file: shared }).values.workDir, "/srv/w");
  await t.throwsAsync(master(t, "m.yaml", "work-dri: /srv/w"), { message: /work-dri: unknown option/ });
});

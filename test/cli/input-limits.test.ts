/** Each reader of a user's file has a limit, and each list of errors is bounded. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { crontabAdvice } from "../../src/cli/cron/crontab.ts";
import { loadFileOption, loadJsonOption } from "../../src/cli/daemons/json-option.ts";
import { imagesInDockerfile } from "../../src/cli/images/dockerfile.ts";
import { runCli } from "../../src/cli/program.ts";
import { readClientTls } from "../../src/cli/security/client-tls.ts";
import { clusterCa } from "../../src/cli/security/cluster-ca.ts";
import { readAuthorityKey } from "../../src/cli/security/master-security.ts";
import { loadIdentity } from "../../src/security/identity-file.ts";
import { readBounded, readBoundedSync } from "../../src/util/files/read-bounded.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";
import { translate } from "./compose/project.ts";

const ENDLESS = "/dev/zero";
const listOf = <T>(count: number, item: (index: number) => T): T[] => Array.from({ length: count }, (_, index) => item(index));
const project = (keys: object): string => JSON.stringify({ services: { web: { image: "shop", ...keys } } });

function file(t: ExecutionContext, name: string, content: string): string {
  const folder = mkdtempSync(join(tmpdir(), "mesarch-limits-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

async function errorOf(...args: string[]): Promise<string> {
  const io = memoryIo();
  return `${await runCli(args, io)} ${io.err()}`;
}

test("a file is read up to its limit, and refused beyond it", async (t) => {
  const content = listOf(30_000, String).join();
  const path = file(t, "numbers", content);
  for (const read of [readBounded, async (...args) => readBoundedSync(...args)]) {
    t.is(String(await read(path, content.length)), content);
    await t.throwsAsync(read(path, content.length - 1), { message: /larger than/ });
  }
});

test("an endless file is refused wherever a file can be named", async (t) => {
  const message = /\/dev\/zero.*larger than 8 ?MiB/;
  t.regex(await errorOf("master", "--config", ENDLESS), /^64 .*larger than 1 ?MiB/);
  t.regex(await errorOf("agent", "--show-config", "--resources", `file://${ENDLESS}`), message);
  t.regex(await errorOf("maintenance", "set", ENDLESS, "--masters=127.0.0.1:1"), message);
  for (const read of [() => loadFileOption("acls", ENDLESS), () => clusterCa(ENDLESS), () => readAuthorityKey(ENDLESS)]) {
    await t.throwsAsync(read, { message });
  }
  t.regex((await readClientTls("etcd", { ca: ENDLESS })).problems[0], message);
  t.throws(() => loadIdentity(ENDLESS), { message });
});

test("a file that a daemon reads again is parsed again only if its text has changed", async (t) => {
  const path = file(t, "sso.yaml", "rules: [a]");
  const load = () => loadJsonOption("sso", path, (value) => ({ ok: true, value }));
  t.is(await load(), await load());
  writeFileSync(path, "rules: [b]");
  t.deepEqual(await load(), { rules: ["b"] });
});

test("a configuration with thousands of unknown options gets a short error", async (t) => {
  const error = await errorOf("master", "--config", file(t, "master.yaml", listOf(2_000, (index) => `key${index}: 1\n`).join("")));
  t.regex(error, /has 2000 problems:\n {2}key0: unknown option[^]*\n {2}and 1900 more\n/);
  t.true(error.split("\n").length < 110);
});

test("variables cannot expand a file of definitions without a bound", async (t) => {
  const path = file(t, "web.json", JSON.stringify({ id: "web", cmd: "${var.A}".repeat(400) }));
  t.regex(await errorOf("service", "convert", path, `--var=A=${"x".repeat(100_000)}`), /^4 .*web\.json:1:\d+: the files expand to more than 32 MiB/);
});

test("a file is read once, however many services extend it", (t) => {
  const services = (keys: (name: string) => object): Buffer =>
    Buffer.from(JSON.stringify({ services: Object.fromEntries(listOf(20, (index) => [`s${index}`, keys(`s${index}`)])) }));
  const reads: string[] = [];
  const read = (path: string) => (reads.push(path), path === "common.yaml" ? { kind: "file", content: services((image) => ({ image })) } : undefined);
  const { apps } = translate({ "compose.yaml": services((service) => ({ extends: { file: "common.yaml", service } })) }, { read });
  t.like(apps, { s0: { container: { docker: { image: "s0" } } }, s19: { container: { docker: { image: "s19" } } } });
  t.deepEqual(reads, [".env", "common.yaml"]);
});

test("a file that two included projects extend gets the variables of each", (t) => {
  const part = (name: string) => ({
    [`${name}/part.yaml`]: `services: { ${name}: { extends: { file: ../common.yaml, service: base } } }`,
    [`${name}/.env`]: `TAG=${name}`,
  });
  const common = "services: { base: { image: 'shop:${TAG}' } }";
  const { apps } = translate({ "compose.yaml": "include: [a/part.yaml, b/part.yaml]", "common.yaml": common, ...part("a"), ...part("b") });
  t.deepEqual([apps.a.container.docker.image, apps.b.container.docker.image], ["shop:a", "shop:b"]);
});

test("a long list of a Compose service is refused before its entries are read", (t) => {
  for (const key of ["volumes", "extra_hosts", "ports", "sysctls", "depends_on", "networks"]) {
    const message = new RegExp(`^\\S+ services\\.web\\.${key}: has more than 1024 entries\\. Remove some entries\\.$`);
    t.throws(() => translate(project({ [key]: listOf(1_025, (index) => `wrong${index}`) })), { message });
  }
});

test("a wrong env file ends the translation early, and only its first errors are listed", (t) => {
  const { message } = t.throws(() => translate({ "compose.yaml": project({ env_file: "seed.sql" }), "seed.sql": "insert into t;\n".repeat(5_000) }));
  const lines = message.split("\n");
  t.deepEqual([lines[0], lines.length, lines.at(-1)], ["there are at least 1000 problems:", 102, "  and 900 more"]);
  t.regex(lines[1], /seed\.sql:1:1: the line does not begin with a variable's name/);
});

test("a frequent warning is abridged, and hides no other", (t) => {
  const { warnings } = translate({ "compose.yaml": project({ volumes: ["/srv:/srv"] }), ".env": "A=$UNSET\n".repeat(5_000) });
  t.is(warnings.filter((line) => line.includes("UNSET")).length, 101);
  t.regex(warnings.at(-1), /^\.env:101:1: .*\(and 4899 more of this kind\)$/);
  t.true(warnings.some((line) => line.includes("/srv is a path on whichever host")));
});

test("the translation of a crontab is bounded, and names the line at which it ends", (t) => {
  const { script, notes } = crontabAdvice("crontab", Buffer.from(`A=${"x".repeat(100_000)}\n${"* * * * * date\n".repeat(100)}`));
  t.is(script.match(/^mesarch cron add/gm).length, 10);
  t.regex(notes.join(), /The lines from 12 on are left out/);
});

test("arguments that double each other do not stop the search for a Dockerfile's images", (t) => {
  const text = `ARG A=x\n${"ARG A=$A$A\n".repeat(40)}ARG BASE=debian\nFROM $BASE`;
  t.like(imagesInDockerfile(text, new Map()), [{ name: "debian" }]);
});

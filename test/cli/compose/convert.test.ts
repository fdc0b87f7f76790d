/** `mesarch service convert`, which reads files and variables as `apply` does. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { jobsOfFile } from "../../../src/cli/cron/job-files.ts";
import { readDefinitionFiles } from "../../../src/cli/services/definition-files.ts";
import { runCliWithEnv } from "../../support/cli-in-process.ts";

/** Arguments that name one of the files are replaced with its path. */
async function convert(t, files: Record<string, string>, ...args: string[]) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-convert-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const paths = args.map((each) => (each in files ? join(directory, each) : each));
  const result = await runCliWithEnv({ A: "shell", B: "shell" }, "service", "convert", "-o", "json", ...paths);
  return { ...result, json: result.code === 0 ? JSON.parse(result.out) : undefined };
}

const WEB = "id: web\ninstances: ${var.N}\ncmd: run ${var.A} $A ${A} {{A}} $${var.A}\nenv: { V: 1.10 }";

test("variables fill in only their own placeholders, and their values stay text", async (t) => {
  const { json } = await convert(t, { web: WEB, vars: "N=3\nA=file" }, "web", "--env-file", "vars", "--var", 'A="\nuser: ${var.N}');
  t.deepEqual(json, { id: "web", instances: "3", cmd: 'run "\nuser: $${var.N} $A ${A} {{A}} $${var.A}', env: { V: "1.10" } });
});

test("a placeholder that cannot be filled in is refused, also without any option for variables", async (t) => {
  for (const [text, message] of [
    ["env: { A: '${var.A}' }", /the variable A has no value.*--var A=VALUE/],
    ["env: { A: '${var.A:-b}' }", /placeholder is malformed/],
    ["env: { A: '${ var.A }' }", /placeholder is malformed/],
    ["env: { '${var.A}': b }", /cannot be part of a name/],
  ]) {
    const { code, err } = await convert(t, { web: `id: web\ncmd: run\n${text}`, ".env": "A=dot" }, "web");
    t.not(code, 0);
    t.regex(err, message);
  }
});

test("an escaped placeholder is sent as text without any option, and convert escapes it again", async (t) => {
  const text = "id: web\ncmd: run $${var.A}";
  const { document, original } = await readDefinitionFiles(["-"], {}, { env: {}, stdin: { read: () => [Buffer.from(text)] } });
  t.deepEqual([document.cmd, original], ["run ${var.A}", undefined]);
  t.is((await convert(t, { web: text }, "web")).json.cmd, "run $${var.A}");
});

test("the command line refuses the mistakes that a framework of release 0.9.0 would accept", async (t) => {
  t.regex((await convert(t, { web: "id: web\ncmd: run\nhealthcheck: []" }, "web")).err, /line 3, column 1: healthcheck: is unknown[^]*healthChecks/);
  t.regex((await convert(t, { web: "id: web\ncmd: run\nroutes: [{ host: a b }]" }, "web")).err, /routes\[0\].host: is not a valid host/);
});

test("cron apply refuses a placeholder and an unknown field", (t) => {
  const read = (text: string) => jobsOfFile("jobs.yaml", Buffer.from(`name: a\n${text}`));
  t.throws(() => read("command: run ${var.A}"), { message: /line 2, column 10: this command fills in no variables/ });
  t.throws(() => read("command: run\ncolour: red"), { message: /colour: is unknown/ });
  t.is(read("command: run $${var.A}\nx-colour: red").jobs[0].spec.command, "run ${var.A}");
});

test("a missing, unused or unfit variable is an error", async (t) => {
  const errorOf = async (...flags: string[]) => (await convert(t, { web: WEB }, "web", "--var=A", ...flags)).err;
  t.regex(await errorOf(), /web:2:12: the variable N has no value/);
  t.regex(await errorOf("--var=N=many"), /web:2:12: instances: must be a number/);
  t.regex(await errorOf("--var=N=1", "--var=TAG=2"), /does not use the variable TAG\nWrite \$\{var.TAG\}/);
});

test("in a Compose file, --var comes before the environment, and --env-file replaces .env", async (t) => {
  const files = { app: "services: { web: { image: a, command: $A $B $C $D } }", ".env": "D=dot", vars: "B=file\nC=file" };
  const { json } = await convert(t, files, "app", "--var=A=flag", "--env-file", "vars", "-p", "shop");
  t.deepEqual([json.id, json.apps[0].args], ["/shop", ["flag", "shell", "file"]]);
});

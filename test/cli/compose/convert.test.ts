/** `mesarch service convert`, which reads files and variables as `apply` does. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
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
  t.deepEqual(json, { id: "web", instances: "3", cmd: 'run "\nuser: ${var.N} $A ${A} {{A}} ${var.A}', env: { V: "1.10" } });
});

test("without variables, a definition is unchanged", async (t) => {
  const { json, err } = await convert(t, { web: WEB, ".env": "A=dot" }, "web");
  t.is(json.cmd, "run ${var.A} $A ${A} {{A}} $${var.A}");
  t.regex(err, /warning: \$\{var.A\} is not filled in/);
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

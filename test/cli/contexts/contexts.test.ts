import { lstatSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { connectionOptions } from "../../../src/cli/config/client-options.ts";
import { compile } from "../../../src/cli/config/compile.ts";
import { applyContext, otherClusterWarning } from "../../../src/cli/contexts/apply-context.ts";
import { runCli } from "../../../src/cli/program.ts";
import { newUserIdentity, userIdentity } from "../../../src/cli/security/user-identity.ts";
import { Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

function user(t) {
  const HOME = mkdtempSync(join(tmpdir(), "mesarch-contexts-"));
  t.teardown(() => rmSync(HOME, { recursive: true }));
  const folder = join(HOME, ".config/mesarch");
  mkdirSync(folder, { recursive: true });
  const run = async (line: string, env = {}) => {
    const io = memoryIo({ HOME, ...env });
    return { code: await runCli(line.split(" "), io), out: io.out(), err: io.err() };
  };
  const connection = async (flags = {}, env = {}) => (await applyContext(compile(connectionOptions, { flags, env }), { HOME, ...env })).values;
  return { HOME, folder, file: join(folder, "contexts.yaml"), run, connection };
}

test("a flag precedes a variable, and a variable the current context", async (t) => {
  const { run, connection } = user(t);
  t.like(await connection(), { masters: ["127.0.0.1:6050"], context: undefined, identity: undefined });
  await run("context set a --masters a --identity /a.pem --use");
  await run("context set b --masters b --identity /b.pem");
  const [a, b] = ["a", "b"].map((name) => ({ context: name, masters: [`${name}:6050`], identity: `/${name}.pem` }));
  const none = { context: undefined, masters: ["x:6050"], identity: undefined };
  const cases = [
    [{}, {}, a],
    [{}, { MESARCH_CONTEXT: "b" }, b],
    [{}, { MESARCH_MASTERS: "x" }, none],
    [{ masters: "x" }, {}, none],
    [{ masters: "x" }, { MESARCH_CONTEXT: "b" }, none],
    [{ context: "b" }, { MESARCH_CONTEXT: "a", MESARCH_MASTERS: "x", MESARCH_IDENTITY: "/x.pem" }, b],
    [{ context: "b", identity: "/x.pem" }, {}, { ...b, identity: "/x.pem" }],
    [{}, { MESARCH_IDENTITY: "/x.pem" }, { ...a, identity: "/x.pem" }],
  ];
  for (const [flags, env, expected] of cases) t.like(await connection(flags, env), expected, JSON.stringify([flags, env]));
  t.like(await run("status --context a --masters x"), { code: 64 });
  t.regex((await run("status", { MESARCH_CONTEXT: "a", MESARCH_MASTERS: "x" })).err, /MESARCH_CONTEXT and environment MESARCH_MASTERS both name/);
  t.like(await run("status --context prod"), { code: 3 });
});

test("the development cluster warns if a login or a context sends commands elsewhere", async (t) => {
  const { HOME, folder, run } = user(t);
  const warning = () => otherClusterWarning(["127.0.0.1:6050"], { HOME });
  t.is(await warning(), undefined);
  writeFileSync(join(folder, "identity.pem"), "");
  writeFileSync(join(folder, "identity.pem.masters"), "prod:6050\n");
  t.regex(await warning(), /your last login sends commands to prod:6050[^]*export MESARCH_MASTERS=127.0.0.1:6050/);
  await run("context set staging --masters staging --use");
  t.regex(await warning(), /the context staging sends commands to staging:6050/);
  await run("context set local --masters 127.0.0.1 --use");
  t.is(await warning(), undefined);
});

test("a context has its own identity, and never uses or overwrites the default one", async (t) => {
  const { HOME, folder, run, connection } = user(t);
  writeFileSync(join(folder, "identity.pem"), "");
  await run("context set a --masters a --use");
  const { identity, context } = await connection();
  t.is(userIdentity(identity, { HOME }), undefined);
  const path = newUserIdentity(identity, { HOME }, context);
  t.is(path, join(folder, "identities/a.pem"));
  writeFileSync(path, "");
  t.is(userIdentity((await connection()).identity, { HOME }), path);
  t.is(userIdentity((await connection({ masters: "x" })).identity, { HOME }), join(folder, "identity.pem"));
});

test("commands reach the cluster of the context that is in use", async (t) => {
  const { run } = user(t);
  await using one = await FakeMaster.start("m1");
  await using two = await FakeMaster.start("m2");
  for (const master of [one, two]) {
    master.lead(5);
    master.onOperator = () => ({ $case: "status", value: Status.fromPartial({ leader: master.name }) });
    t.like(await run(`context set ${master.name} --masters ${master.address}`), { code: 0 });
  }
  t.like(await run("context current"), { code: 3 });
  t.regex((await run("context use m2", { MESARCH_MASTERS: "x" })).err, /MESARCH_MASTERS is set/);
  t.regex((await run("status")).out, /^Leader +m2/m);
  t.regex((await run("--context m1 status")).out, /^Leader +m1/m);
  t.like(await run("context current", { MESARCH_CONTEXT: "m1" }), { out: "m1\n" });
  t.like(JSON.parse((await run("context list -o json")).out).items, [
    { name: "m1", current: false },
    { masters: [two.address], current: true },
  ]);
  await run("context remove m2");
  t.like(await run("context current"), { code: 3 });
  await run("context use m1");
  await run("context unset");
  t.like(JSON.parse((await run("context list -o json")).out), { items: [{ name: "m1", current: false }] });
});

test("a file as an editor saves it works, and stays a symbolic link", async (t) => {
  const { HOME, folder, file, run, connection } = user(t);
  writeFileSync(file, "\ufeffcurrent: 1\r\ncontexts:\r\n  1:\r\n    masters: a, b:7\r\n    identity: one.pem\r\n");
  renameSync(file, join(HOME, "dotfile"));
  symlinkSync(join(HOME, "dotfile"), file);
  t.like(await run("context set constructor --masters c"), { code: 0 });
  t.like(await connection(), { context: "1", masters: ["a:6050", "b:7"], identity: join(folder, "one.pem") });
  t.true(lstatSync(file).isSymbolicLink());
});

test("a damaged file is named, is not overwritten, and does not affect --masters", async (t) => {
  const { file, run, connection } = user(t);
  const text = "contexts:\n  a:\n    master: a\n";
  writeFileSync(file, text);
  for (const line of ["status", "context set b --masters b"])
    t.regex((await run(line)).err, /contexts.yaml: context a: unknown key "master" \(did you mean masters/);
  t.is(readFileSync(file, "utf8"), text);
  t.like(await connection({ masters: "x" }), { masters: ["x:6050"] });
});

test("a name cannot be a path", async (t) => {
  t.regex((await user(t).run("context set ../x --masters a")).err, /not a valid name/);
});

import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { readSandboxCredentials } from "../../../src/agent/images/sandbox-credentials.ts";
import { run } from "./image-world.ts";
import { dockerConfig } from "./registry-fixtures.ts";

const config = dockerConfig({ host: "ann:secret" });
const otherUser = { uid: 4242, gid: 4242, groups: [] };

async function makeSandbox(t: ExecutionContext): Promise<string> {
  const sandbox = await mkdtemp(join(tmpdir(), "mesarch-sandbox-"));
  t.teardown(() => rm(sandbox, { recursive: true }));
  await chmod(sandbox, 0o755);
  return sandbox;
}

test(".docker/config.json comes before .dockercfg, and only its entries are taken", async (t) => {
  const sandbox = await makeSandbox(t);
  t.deepEqual(await readSandboxCredentials(sandbox, undefined), {});
  await writeFile(join(sandbox, ".dockercfg"), JSON.stringify({ old: { auth: btoa("bob:x") } }));
  t.deepEqual(await readSandboxCredentials(sandbox, undefined), { credentials: dockerConfig({ old: "bob:x" }) });
  await mkdir(join(sandbox, ".docker"));
  await writeFile(join(sandbox, ".docker/config.json"), dockerConfig({ host: "ann:secret" }, { credsStore: "desktop" }));
  t.deepEqual(await readSandboxCredentials(sandbox, undefined), { credentials: config });
});

test("the file is read with the rights of the task's user", async (t) => {
  const sandbox = await makeSandbox(t);
  await writeFile(join(sandbox, ".dockercfg"), config, { mode: 0o600 });
  t.regex((await readSandboxCredentials(sandbox, otherUser)).warning!, /permission denied/);
  await chmod(join(sandbox, ".dockercfg"), 0o644);
  t.deepEqual(await readSandboxCredentials(sandbox, otherUser), { credentials: config });
});

test("links, pipes, oversized and malformed files give a warning and no credentials", async (t) => {
  const elsewhere = await makeSandbox(t);
  await writeFile(join(elsewhere, "config.json"), config);
  const cases: [RegExp, (sandbox: string) => Promise<unknown>][] = [
    [/\.docker is a symbolic link$/, (sandbox) => symlink(elsewhere, join(sandbox, ".docker"))],
    [/\.dockercfg is a symbolic link$/, (sandbox) => symlink(join(elsewhere, "config.json"), join(sandbox, ".dockercfg"))],
    [/not a regular file$/, (sandbox) => run("mkfifo", [join(sandbox, ".dockercfg")])],
    [/larger than 256 KiB$/, (sandbox) => writeFile(join(sandbox, ".dockercfg"), config.padEnd(300_000))],
    [/not in the format of Docker's config.json$/, (sandbox) => writeFile(join(sandbox, ".dockercfg"), "secret")],
    [/helpers are not run/, (sandbox) => writeFile(join(sandbox, ".dockercfg"), '{"credsStore": "desktop"}')],
  ];
  for (const [expected, prepare] of cases) {
    const sandbox = await makeSandbox(t);
    await prepare(sandbox);
    const { credentials, warning = "" } = await readSandboxCredentials(sandbox, undefined);
    t.is(credentials, undefined);
    t.regex(warning, expected);
  }
});

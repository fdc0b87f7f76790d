/** The ingress's options, and hosts without a usable HAProxy. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { devIngress } from "../../src/cli/dev/dev-ingress.ts";
import { Host } from "../../src/cli/host/host.ts";
import { withUsableIngress } from "../../src/cli/host/ingress.ts";
import { hostPaths } from "../../src/cli/host/layout.ts";
import { findHaproxy } from "../../src/ingress/haproxy/program.ts";
import { runCliWithEnv } from "../support/cli-in-process.ts";

function scratch(t): string {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-ingress-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("an HAProxy older than 2.6 is refused", async (t) => {
  const withVersion = (version) => {
    const path = join(scratch(t), "haproxy");
    writeFileSync(path, `#!/bin/sh\necho HAProxy version ${version}\n`, { mode: 0o755 });
    return findHaproxy(path);
  };
  await t.throwsAsync(withVersion("2.4.24"), { message: /is not HAProxy 2.6 or newer/ });
  await t.notThrowsAsync(withVersion("3.0.11"));
});

test("without HAProxy, dev and setup leave the ingress out, and explain how to get it", async (t) => {
  const paths = hostPaths(scratch(t));
  const absent = join(paths.root, "haproxy");
  const notes = [];
  const note = (line) => notes.push(line);
  t.is(await devIngress({ basePort: 1, env: { MESARCH_HAPROXY: absent }, note }, [], []), undefined);
  t.regex(notes[0], /HAProxy is not installed.*apt-get install haproxy/);

  mkdirSync(paths.configDirectory, { recursive: true });
  writeFileSync(paths.config("ingress"), `haproxy: ${absent}\n`);
  const host = await withUsableIngress(new Host({ init: "none", daemons: ["master", "ingress"] }, paths, { note }));
  t.deepEqual(host.record.daemons, ["master"]);
  t.regex(notes[1], /apt-get install haproxy.*mesarch host add-ingress/);
});

test("options that HAProxy could misread are refused", async (t) => {
  const codeOf = async (...flags) => (await runCliWithEnv({}, "ingress", "--show-config", ...flags)).code;
  t.is(await codeOf("--ip=::", "--trusted-proxies=10.0.0.0/8,fd00::/64", "--access-log=[::1]:514", "--http-port=0", "--https-port=0"), 0);
  for (const flag of ["--ip=name", "--trusted-proxies=10.0.0.0/33", "--access-log=/dev/log x", "--http-port=443", "--response-timeout=1000h"]) {
    t.is(await codeOf(flag), 64, flag);
  }
});

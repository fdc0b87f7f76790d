/** An agent's join token and certificate. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import test from "ava";
import { readToken } from "../../../src/cli/security/join-token.ts";
import { agentSecurity } from "../../../src/cli/security/agent-security.ts";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { agentOptions } from "../../../src/cli/config/agent-options.ts";
import { compile } from "../../../src/cli/config/compile.ts";
import { saveIdentity } from "../../../src/security/identity-file.ts";
import { issueCertificate } from "../../support/issue-certificate.ts";

test("a join token can be given inline, or in a file by an absolute or relative path", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "token-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "token");
  writeFileSync(path, "a.b.c\n");
  for (const given of [path, relative(".", path)]) t.is(await readToken(given), "a.b.c", given);
  writeFileSync(path, "# soon\n");
  await t.throwsAsync(readToken(path), { message: /has no value/ });
  t.is(await readToken("a.b.c"), "a.b.c");
  await t.throwsAsync(readToken(join(folder, "none")), { message: /join-token: .*none cannot be read/ });
});

test("an agent that has already joined starts without its token file", async (t) => {
  const workDir = mkdtempSync(join(tmpdir(), "agent-"));
  t.teardown(() => rmSync(workDir, { recursive: true }));
  const { values } = compile(agentOptions, { flags: { workDir, joinToken: join(workDir, "none") } });
  const reloadContext = { log: { info: () => {}, warn: () => {} }, onHangup: () => {} };
  await t.throwsAsync(agentSecurity(values, reloadContext), { message: /none cannot be read/ });
  const { key, cert: chain, ca: authorities } = await issueCertificate({ kind: "agent", principal: "a1" });
  await saveIdentity(workPaths(workDir).identity, { key, chain, authorities });
  using security = await agentSecurity(values, reloadContext);
  t.is(security?.material?.()?.cert, chain);
});

test("an agent reports a warning when its certificate expires soon", async (t) => {
  const workDir = mkdtempSync(join(tmpdir(), "agent-"));
  t.teardown(() => rmSync(workDir, { recursive: true }));
  const { key, cert, ca } = await issueCertificate({ kind: "agent", principal: "a1" }, Date.now() - 27 * 86_400_000);
  const files = { tlsKey: key, tlsCert: cert, tlsCa: ca };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(workDir, name), text);
  const flags = Object.fromEntries(Object.keys(files).map((name) => [name, join(workDir, name)]));
  const reloadContext = { log: { info: () => {}, warn: () => {} }, onHangup: () => {} };
  using security = await agentSecurity(compile(agentOptions, { flags: { workDir, ...flags } }).values, reloadContext);
  t.regex(security!.doubts!().join(), /^the certificate of --tls-cert expires at /);
});

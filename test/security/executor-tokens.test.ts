import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { ExecutorTokens } from "../../src/security/executor-tokens.ts";

const claims = { fid: "f", eid: "e", cid: "c" };

test("executor tokens stay valid after an agent restart", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-tokens-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "executor-key");
  t.is(await ExecutorTokens.open(path, false), undefined, "no key is created if authentication is not required");
  const token = (await ExecutorTokens.open(path, true))!.tokenOf(claims);
  t.is(statSync(path).mode & 0o777, 0o600);
  // An existing key is loaded even if authentication is not required.
  const next = await ExecutorTokens.open(path, false);
  t.deepEqual(next!.grantOf(`Bearer ${token}`), { kind: "executor", principal: "c", frameworkId: "f" });
  writeFileSync(path, "damaged");
  await t.throwsAsync(ExecutorTokens.open(path, true), { message: /is not a valid signing key/ });
});

test("a token with altered claims, another key or another algorithm is rejected", (t) => {
  const tokens = new ExecutorTokens(Buffer.alloc(32, 1));
  const [head, , signature] = tokens.tokenOf(claims).split(".");
  const encoded = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  for (const token of [
    `${head}.${encoded({ ...claims, cid: "d" })}.${signature}`,
    `${encoded({ alg: "none" })}.${encoded(claims)}.`,
    new ExecutorTokens(Buffer.alloc(32, 2)).tokenOf(claims),
    "",
    "a.b.c",
  ]) {
    t.is(tokens.grantOf(`Bearer ${token}`), undefined, token);
  }
  t.is(tokens.grantOf(undefined), undefined);
});

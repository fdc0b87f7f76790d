/** Operator-provided certificates. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { backgroundClock } from "../../../src/util/async/clock.ts";
import { masterSecurity } from "../../../src/cli/security/master-security.ts";
import { compile } from "../../../src/cli/config/compile.ts";
import { masterOptions } from "../../../src/cli/config/master-options.ts";
import { Authority } from "../../../src/security/authority.ts";
import { makeRequest } from "../../../src/security/certificates.ts";

const DAY_MS = 24 * 60 * 60 * 1000;

test("a certificate that expires soon causes a warning in the log and for operators", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "tls-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const now = Date.now();
  const authority = await Authority.open(await Authority.next(undefined, "a key file", now), "a key file");
  const { key, request } = await makeRequest();
  // Certificates are valid for 30 days.
  const issued = (days: number): Promise<string> => authority.issue(request, { kind: "master", principal: "m1" }, [], now - days * DAY_MS);
  const [tlsCert, tlsKey, tlsCa] = ["cert", "key", "ca"].map((name) => join(folder, name)) as [string, string, string];
  writeFileSync(tlsKey, key);
  writeFileSync(tlsCa, authority.trusted);
  const { values } = compile(masterOptions, { flags: { name: "m1", tlsCert, tlsKey, tlsCa } });
  for (const [days, expectedWarnings] of [
    [10, 0],
    [27, 1],
  ] as const) {
    writeFileSync(tlsCert, await issued(days));
    const warnings: string[] = [];
    const log = { info: () => {}, warn: (message: string) => void warnings.push(message) };
    using security = await masterSecurity(values, {}, { log, onHangup: () => {}, clock: { ...backgroundClock, after: () => () => {} } });
    t.is(warnings.length, expectedWarnings, `after ${days} days`);
    t.deepEqual(security!.doubts!(), warnings);
    for (const warning of warnings) t.regex(warning, /^the certificate of --tls-cert expires at /);
  }
});

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { isTrustedAsAgent } from "../../src/security/trusted-as-agent.ts";
import type { TlsMaterial } from "../../src/core/interfaces/server-security.ts";
import { openSecurePort } from "../../src/api/transport/secure-port.ts";
import { issueCertificate, newAuthority } from "../support/issue-certificate.ts";

const DAY = 24 * 3_600_000;
const agent = { kind: "agent", principal: "a" } as const;

/** Whether a client that trusts `ca` accepts an agent that presents this certificate. */
async function isTrusted(t: ExecutionContext, presented: TlsMaterial, { ca }: Pick<TlsMaterial, "ca"> = presented): Promise<boolean> {
  const tls = { material: () => presented, isOptional: false };
  const listen = { host: "127.0.0.1", port: 0 };
  const { port, close } = await openSecurePort({
    listen,
    tls,
    protocol: "http/1.1",
    maxConnections: 9,
    onSocket: () => {},
    onPlainRefused: () => {},
  });
  t.teardown(close);
  return isTrustedAsAgent({ host: listen.host, port }, ca);
}

/** Issues a certificate from an external CA, as an operator might supply. */
function fromExternalCa(t: ExecutionContext, usage: string): TlsMaterial {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-own-ca-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const path = (name: string): string => join(directory, name);
  const openssl = (line: string): void => void execFileSync("openssl", line.split(" "), { cwd: directory, stdio: "ignore" });
  openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ca -days 2 -keyout ca.key -out ca.pem");
  openssl("req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a/OU=agent -keyout key.pem -out asked.pem");
  writeFileSync(path("usage"), `extendedKeyUsage=${usage}\n`);
  openssl("x509 -req -in asked.pem -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 -extfile usage -out cert.pem");
  const [key, cert, ca] = ["key.pem", "cert.pem", "ca.pem"].map((name) => readFileSync(path(name), "utf8")) as [string, string, string];
  return { key, cert, ca };
}

test("an agent's certificate is accepted only while it is valid, and only by clients that trust its CA", async (t) => {
  const [now, presented] = [Date.now(), await issueCertificate(agent)];
  t.true(await isTrusted(t, presented));
  t.false(await isTrusted(t, await issueCertificate(agent, now - 40 * DAY)), "it has expired");
  t.false(await isTrusted(t, await issueCertificate({ kind: "master", principal: "m" })), "it belongs to a master");
  t.false(await isTrusted(t, presented, await issueCertificate(agent, now, await newAuthority())), "the client trusts another CA");
  t.false(await isTrustedAsAgent({ host: "127.0.0.1", port: 1 }, presented.ca), "the connection is refused");
});

test("executors do not accept an agent whose certificate allows only client authentication", async (t) => {
  t.true(await isTrusted(t, fromExternalCa(t, "clientAuth,serverAuth")));
  t.false(await isTrusted(t, fromExternalCa(t, "clientAuth")));
});

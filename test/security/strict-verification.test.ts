/** Certificates pass `openssl verify -x509_strict`, which applies the same checks as Python 3.13. */
import "reflect-metadata";
import { spawnSync } from "node:child_process";
import { webcrypto } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as x509 from "@peculiar/x509";
import test from "ava";
import { systemClock } from "../../src/util/async/clock.ts";
import { serveIdentities } from "../../src/api/grpc/identity-service.ts";
import { openServer } from "../../src/api/grpc/listen.ts";
import { authentication } from "../../src/security/authentication.ts";
import { Authority, certificatesOf, TokenReader } from "../../src/security/authority.ts";
import { makeRequest } from "../../src/security/certificates.ts";
import { ClusterAuthority } from "../../src/security/cluster-authority.ts";
import { enrolByToken } from "../../src/security/enrolment.ts";
import { saveIdentity } from "../../src/security/identity-file.ts";
import { StoredIdentity } from "../../src/security/stored-identity.ts";
import { seal } from "../../src/security/sealed.ts";
import { runCliInProcess } from "../support/cli-in-process.ts";

const KEY_FILE = "a key file";
const DAY = 86_400_000;
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const directory = mkdtempSync(join(tmpdir(), "strict-"));
test.after.always(() => rmSync(directory, { recursive: true }));

/** Returns "OK", or the first error. */
function verifyStrictly(chain: string, authorities: string): string {
  writeFileSync(join(directory, "chain"), chain);
  writeFileSync(join(directory, "ca"), authorities);
  const args = ["verify", "-x509_strict", "-CAfile", "ca", "-untrusted", "chain", "chain"];
  const { status, stdout, stderr } = spawnSync("openssl", args, { cwd: directory, encoding: "utf8" });
  return status === 0 ? "OK" : (/lookup: ?(.*)/.exec(stderr + stdout)?.[1] ?? stderr);
}

/** A CA and an agent's identity as release aa42bfb4 created them, without key identifiers. */
async function releasedAuthority() {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const common = {
    issuer: "CN=mesarch authority 1",
    signingKey: keys.privateKey,
    signingAlgorithm: ALGORITHM,
    notBefore: new Date(Date.now() - DAY),
  };
  const root = await x509.X509CertificateGenerator.create({
    ...common,
    subject: common.issuer,
    publicKey: keys.publicKey,
    extensions: [new x509.BasicConstraintsExtension(true, undefined, true), new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true)],
  });
  const { key, request } = await makeRequest();
  const leaf = await x509.X509CertificateGenerator.create({
    ...common,
    subject: "CN=a1, OU=agent",
    publicKey: new x509.Pkcs10CertificateRequest(request).publicKey,
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: "url", value: "mesarch:agent/a1" }])],
  });
  const sealedKey = await seal(new Uint8Array(await webcrypto.subtle.exportKey("pkcs8", keys.privateKey)), KEY_FILE);
  const record = { issuers: [{ certificate: new Uint8Array(root.rawData), sealedKey }], tokenGeneration: 0 };
  return { record, agent: { key, chain: leaf.toString("pem"), authorities: root.toString("pem") } };
}

test("certificates of every kind verify strictly, against the CA before and after a replacement", async (t) => {
  const { request } = await makeRequest();
  for (const record of [await Authority.next(undefined, KEY_FILE, Date.now()), (await releasedAuthority()).record]) {
    const before = await Authority.open(record as never, KEY_FILE);
    const after = await Authority.open(await Authority.next(record as never, KEY_FILE, Date.now()), KEY_FILE);
    for (const kind of ["master", "agent", "framework"] as const)
      for (const issuer of [before, after]) {
        const chain = await issuer.issue(request, { kind, principal: "x" }, ["127.0.0.1"], Date.now());
        for (const verifier of [before, after]) t.is(verifyStrictly(chain, await verifier.trustedBy("viewer")), "OK");
      }
  }
});

test("with a CA of aa42bfb4, agents renew immediately, and old certificates, CA files and tokens stay valid", async (t) => {
  const { record, agent } = await releasedAuthority();
  const log = { info: () => {}, warn: () => {} };
  using authority = new ClusterAuthority({ keyFile: KEY_FILE, master: "m1", hosts: ["127.0.0.1"], policy: {}, clock: systemClock, log });
  authority.attach({ current: () => record as never, isLeading: true, write: async (next) => void Object.assign(record, next) });
  authority.check();
  await authority.ready;
  const callerOf = authentication({ isRequired: true, tokens: [(token) => authority.read(token)] });
  const server = await openServer("127.0.0.1:0", { tls: { material: () => authority.material(), isOptional: false }, callerOf }, (grpc) =>
    serveIdentities(grpc, authority),
  );
  t.teardown(() => server.close());
  const masters = [`127.0.0.1:${server.port}`];
  t.regex(verifyStrictly(agent.chain, agent.authorities), /Missing Authority Key Identifier/);

  const [agentFile, userFile] = [join(directory, "agent.pem"), join(directory, "user.pem")];
  await saveIdentity(agentFile, agent);
  const kept = new StoredIdentity({ path: agentFile, masters: () => masters, needsKeyIdentifiers: true });
  await kept.settled();
  const token = await authority.createToken({ kind: "admin", principal: "ann" }, "mesarch:viewer/eva", DAY);
  for (const authorities of [agent.authorities, kept.identity!.authorities])
    t.like(await new TokenReader(certificatesOf(authorities)).read(token, Date.now()), { principal: "eva" });

  const user = await enrolByToken(masters, token);
  await saveIdentity(userFile, { ...user, authorities: agent.authorities });
  const { code, out: caFile } = await runCliInProcess(masters, "authority", "certificate", `--identity=${userFile}`);
  t.is(code, 0);
  for (const chain of [authority.material()!.cert, kept.identity!.chain, user.chain]) t.is(verifyStrictly(chain, caFile), "OK");
});

/** The built-in CA: TLS with its certificates, authentication with its tokens, and CA rotation. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type TLSSocket } from "node:tls";
import test from "ava";
import { Authority, certificatesOf, claimsOf, TokenReader } from "../../src/security/authority.ts";
import { expectServer, grantOf } from "../../src/security/certificate-grants.ts";
import { makeRequest } from "../../src/security/certificates.ts";
import { type Identity, identityText, readIdentity } from "../../src/security/own-identity.ts";
import type { Grant } from "../../src/core/model/access/caller.ts";

const KEY_FILE = "a file of many random digits";
const DAY = 86_400_000;

async function identityOf(authority: Authority, grant: Grant, hosts = ["localhost", "127.0.0.1"]): Promise<Identity> {
  const { key, request } = await makeRequest();
  const read = readIdentity(identityText({ key, chain: await authority.issue(request, grant, hosts, Date.now()), authorities: authority.trusted }));
  if (!read.ok) throw new Error(read.error);
  return read.value;
}

/** Performs a mutual TLS handshake. Resolves to the client's grant as the server sees it, or to the error message. */
async function handshake(master: Identity, client: Identity): Promise<Grant | string | undefined> {
  const server = createServer({ key: master.key, cert: master.chain, ca: master.authorities, requestCert: true, rejectUnauthorized: true });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  const socket = connect({
    host: "127.0.0.1",
    port,
    key: client.key,
    cert: client.chain,
    ca: client.authorities,
    checkServerIdentity: expectServer("master"),
  });
  const seen = Promise.race([
    once(server, "secureConnection").then(([each]) => grantOf((each as TLSSocket).getPeerCertificate())),
    once(server, "tlsClientError").then(([error]) => (error as Error).message),
    new Promise<string>((resolve) => socket.once("error", (error) => resolve(error.message))),
  ]);
  try {
    return await seen;
  } finally {
    socket.destroy();
    server.close();
  }
}

test("a certificate identifies its owner, and a master accepts only certificates of a CA that it trusts", async (t) => {
  const record = await Authority.next(undefined, KEY_FILE, Date.now());
  const authority = await Authority.open(record, KEY_FILE);
  const master = await identityOf(authority, { kind: "master", principal: "m1" });
  const agent = { kind: "agent", principal: "h1", roles: ["ads"] } as const;
  const client = await identityOf(authority, agent);
  t.deepEqual(await handshake(master, client), agent);
  t.regex(String(await handshake(client, master)), /kind master was expected/);
  const otherCa = await Authority.open(await Authority.next(undefined, KEY_FILE, Date.now()), KEY_FILE);
  t.is(typeof (await handshake(master, await identityOf(otherCa, agent))), "string");
  await t.throwsAsync(Authority.open(record, "another file"), { message: /does not unlock the CA/ });
});

test("a grant keeps its limits with special characters in the principal, and no other name is mistaken for a grant", async (t) => {
  const authority = await Authority.open(await Authority.next(undefined, KEY_FILE, Date.now()), KEY_FILE);
  const master = await identityOf(authority, { kind: "master", principal: "m1" });
  for (const principal of ["o'brien", 'a "b", c', "ü\\n", "x, URI:mesarch:admin/x"]) {
    const limited = { kind: "framework", principal, roles: ["it's"], users: ["web"] } as const;
    const client = await identityOf(authority, limited);
    t.deepEqual(client.grant, limited);
    t.deepEqual(await handshake(master, client), limited);
  }
  t.is(grantOf({ subjectaltname: 'DNS:"x, URI:mesarch:admin/eve", IP Address:127.0.0.1' }), undefined);
});

test("a principal that looks like an escaped distinguished name gets a certificate with that name", async (t) => {
  const authority = await Authority.open(await Authority.next(undefined, KEY_FILE, Date.now()), KEY_FILE);
  const master = await identityOf(authority, { kind: "master", principal: "m1" });
  for (const principal of ["CORP\\dave", "CORP\\12345", "#1", '"quoted"']) {
    const client = await identityOf(authority, { kind: "admin", principal });
    t.deepEqual(await handshake(master, client), { kind: "admin", principal });
    t.is(new X509Certificate(client.chain).toLegacyObject().subject.CN, principal);
  }
  const cutInsideCharacter = { kind: "admin", principal: `${"a".repeat(63)}😀` } as const;
  t.deepEqual(await handshake(master, await identityOf(authority, cutInsideCharacter)), cutInsideCharacter);
});

test("a master whose host name is not ASCII gets a certificate for its other names", async (t) => {
  const authority = await Authority.open(await Authority.next(undefined, KEY_FILE, Date.now()), KEY_FILE);
  const master = await identityOf(authority, { kind: "master", principal: "m1" }, ["münchen", "localhost", "127.0.0.1"]);
  t.is(new X509Certificate(master.chain).subjectAltName, "URI:mesarch:master/m1, DNS:localhost, IP Address:127.0.0.1");
});

test("during CA rotation, handshakes succeed for every combination of old and new certificates", async (t) => {
  const first = await Authority.next(undefined, KEY_FILE, Date.now());
  const [old, next] = [await Authority.open(first, KEY_FILE), await Authority.open(await Authority.next(first, KEY_FILE, Date.now()), KEY_FILE)];
  const agent = { kind: "agent", principal: "h1" } as const;
  const [oldAgent, newAgent] = [await identityOf(old, agent), await identityOf(next, agent)];
  const newMaster = await identityOf(next, { kind: "master", principal: "m1" });
  const oldMaster = await identityOf(old, { kind: "master", principal: "m2" });
  for (const [master, client] of [
    [newMaster, oldAgent],
    [newMaster, newAgent],
    [oldMaster, newAgent],
    [oldMaster, oldAgent],
  ] as const) {
    t.deepEqual(await handshake(master, client), agent);
  }
  // A client that enrolled after the first CA was dropped trusts only the second.
  const alone = { ...newAgent, authorities: certificatesOf(newAgent.authorities).at(-1)!.toString() };
  t.deepEqual(await handshake(newMaster, alone), agent);
});

test("a token identifies its bearer until it expires or is revoked", async (t) => {
  const record = await Authority.next(undefined, KEY_FILE, Date.now());
  const authority = await Authority.open(record, KEY_FILE);
  const grant = { kind: "framework", principal: "ads", roles: ["ads"], users: ["web"] } as const;
  const now = Date.now();
  const token = await authority.token(grant, DAY, now);
  const reader = new TokenReader(certificatesOf(authority.trusted));
  t.deepEqual(await reader.read(token, now), grant);
  t.is(await reader.read("a.b.c", now), undefined);
  await t.throwsAsync(reader.read(token, now + 2 * DAY), { message: /has expired/ });
  await t.throwsAsync(new TokenReader(certificatesOf(authority.trusted), 1).read(token, now), { message: /revoked/ });
  const [head, body, seal] = token.split(".") as [string, string, string];
  const forged = Buffer.from(Buffer.from(body, "base64url").toString().replace("framework/ads", "admin/ads")).toString("base64url");
  t.is(claimsOf(`${head}.${forged}.${seal}`)?.grant.startsWith("mesarch:admin/ads"), true);
  await t.throwsAsync(reader.read(`${head}.${forged}.${seal}`, now), { message: /not valid/ });
});

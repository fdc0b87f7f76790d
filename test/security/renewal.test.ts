/** Certificate renewal, CA rotation and clock skew. */
import { X509Certificate } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ChannelCredentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { Command } from "commander";
import { systemClock } from "../../src/util/async/clock.ts";
import { ManualClock } from "../support/time/manual-clock.ts";
import { clientCommand, withClient } from "../../src/cli/client.ts";
import { Exit } from "../../src/cli/exit-codes.ts";
import { openServer } from "../../src/api/grpc/listen.ts";
import { serveIdentities } from "../../src/api/grpc/identity-service.ts";
import { Authority } from "../../src/security/authority.ts";
import { authentication } from "../../src/security/authentication.ts";
import { identityCredentials } from "../../src/security/channel-credentials.ts";
import { makeRequest } from "../../src/security/certificates.ts";
import { ClusterAuthority } from "../../src/security/cluster-authority.ts";
import { enrolByToken, renew } from "../../src/security/enrolment.ts";
import { loadIdentity, saveIdentity } from "../../src/security/identity-file.ts";
import { StoredIdentity } from "../../src/security/stored-identity.ts";
import type { Identity } from "../../src/security/own-identity.ts";
import { type Grant, ITSELF } from "../../src/core/model/access/caller.ts";
import { ChangeAuthorityRequest_Change as Change, IdentityServiceClient } from "../../src/wire/gen/mesarch/v1/identity.ts";
import type { Authorities } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { Collector } from "../support/collector.ts";
import { eventually } from "../support/time/eventually.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";
import { certificateInfo } from "../../src/security/credential-info.ts";
import { WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";

const DAY = 86_400_000;
const ADMIN = { kind: "admin", principal: "ann" } as const;
const quiet = { info: () => {}, warn: () => {} };

const KEY_FILE = "a key file";
/** Created once, because key derivation is deliberately slow. */
let defaultRecord: Promise<Authorities> | undefined;

/** The identity service of a master. Its clock can be set back, to issue old certificates. */
class AuthorityDouble {
  behindMs = 0;
  record: Authorities | undefined;
  readonly authority: ClusterAuthority;
  address = "";

  private constructor(keyFile: string) {
    const clock = { ...systemClock, wall: () => Date.now() - this.behindMs };
    this.authority = new ClusterAuthority({ keyFile, mayReset: true, master: "m1", hosts: ["127.0.0.1"], policy: {}, clock, log: quiet });
    this.authority.attach({ current: () => this.record, isLeading: true, write: async (next) => void (this.record = next) });
  }

  static async open(t: ExecutionContext, keyFile = KEY_FILE, record?: Authorities): Promise<AuthorityDouble> {
    const master = new AuthorityDouble(keyFile);
    master.record = record ?? (await (defaultRecord ??= Authority.next(undefined, KEY_FILE, Date.now())));
    await master.look();
    const { authority } = master;
    const security = {
      tls: { material: () => authority.material(), isOptional: false },
      callerOf: authentication({ isRequired: true, tokens: [(token) => authority.read(token)] }),
    };
    const grpcServer = await openServer("127.0.0.1:0", security, (server) => serveIdentities(server, authority));
    t.teardown(() => (grpcServer.close(), authority[Symbol.dispose]()));
    master.address = `127.0.0.1:${grpcServer.port}`;
    return master;
  }

  async look(): Promise<void> {
    this.authority.check();
    await this.authority.ready;
  }

  change(change: Change): Promise<void> {
    return this.authority.change(ADMIN, change, true);
  }

  /** Returns an identity that was issued `days` days ago. */
  async identity(grant: Grant, days = 0): Promise<Identity> {
    const token = await this.authority.createToken(ADMIN, `mesarch:${grant.kind}/${grant.principal}`, DAY);
    this.behindMs = days * DAY;
    try {
      return await enrolByToken([this.address], token);
    } finally {
      this.behindMs = 0;
    }
  }
}

function materialOf({ key, chain: cert, authorities: ca }: Identity) {
  return { key, cert, ca };
}

/** Makes an authenticated call. Resolves to "done" or to the error message. */
function callWithCredentials(address: string, credentials: ChannelCredentials): Promise<string> {
  const client = new IdentityServiceClient(address, credentials);
  return new Promise<string>((resolve) => {
    client.createToken(
      { grant: "mesarch:viewer/v", lifeMs: DAY },
      new Metadata(),
      { deadline: Date.now() + WAIT_TIMEOUT_MS },
      (error: ServiceError | null) => resolve(error?.details ?? "done"),
    );
  }).finally(() => client.close());
}

const callAs = (master: AuthorityDouble, identity: Identity): Promise<string> => {
  const material = materialOf(identity);
  return callWithCredentials(master.address, identityCredentials({ material: () => material, server: "master" }));
};

async function folder(t: ExecutionContext): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "mesarch-identity-"));
  t.teardown(() => rm(path, { recursive: true, force: true }));
  return path;
}

test("a certificate is renewed for the same key after two thirds of its lifetime, and calls keep working", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  const old = await master.identity(ADMIN, 25);
  await saveIdentity(path, old);
  t.is(await callAs(master, old), "done");
  const stored = new StoredIdentity({ path, masters: () => [master.address] });
  await stored.settled();
  t.not(stored.material()!.cert, old.chain);
  t.is(stored.identity!.key, old.key);
  t.true(stored.identity!.until > old.until);
  t.true((await readFile(path, "utf8")).includes(stored.identity!.chain.slice(0, 200)));
  t.is(await callWithCredentials(master.address, identityCredentials({ material: () => stored.material(), server: "master" })), "done");
});

test.serial("a command waits until the certificate of its user is renewed, whatever its exit code is", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  const old = await master.identity(ADMIN, 25);
  await saveIdentity(path, old);
  const command = clientCommand(new Command("status")).action(() => {});
  command.parse([`--masters=${master.address}`, `--identity=${path}`], { from: "user" });
  await t.throwsAsync(
    withClient(command, memoryIo(), async () => {
      throw new Exit(5);
    }),
    { instanceOf: Exit },
  );
  t.true(loadIdentity(path)!.until > old.until);
});

test("an expired certificate is rejected with the reason, and a token replaces it under the same name", async (t) => {
  const master = await AuthorityDouble.open(t);
  const expired = await master.identity({ kind: "agent", principal: "" }, 40);
  t.regex(await callAs(master, expired), /has expired/);
  const path = join(await folder(t), "identity.pem");
  await saveIdentity(path, expired);
  const token = await master.authority.createToken(ADMIN, "mesarch:agent/", DAY);
  const stored = new StoredIdentity({ path, token, masters: () => [master.address] });
  await stored.settled();
  t.true(stored.identity!.until > Date.now());
  t.is(stored.identity!.grant!.principal, expired.grant!.principal);
  t.regex(stored.identity!.grant!.principal, /^[0-9a-f]{20}$/);
});

test("no call fails during CA rotation, and certificates of the old CA are rejected once it is forgotten", async (t) => {
  const master = await AuthorityDouble.open(t);
  const before = await master.identity(ADMIN);
  await master.change(Change.CHANGE_REPLACE);
  const after = await master.identity(ADMIN);
  t.is(await callAs(master, before), "done");
  t.is(await callAs(master, after), "done");
  await master.change(Change.CHANGE_FORGET_EARLIER);
  t.is(await callAs(master, await master.identity(ADMIN)), "done");
  t.not(await callAs(master, before), "done");
});

test("1.10: a join token of a forgotten CA does not keep an agent from renewing its certificate", async (t) => {
  const master = await AuthorityDouble.open(t);
  const token = await master.authority.createToken(ADMIN, "mesarch:agent/", DAY);
  const stored = new StoredIdentity({ path: join(await folder(t), "identity.pem"), token, masters: () => [master.address] });
  await stored.settled();
  for (const change of [Change.CHANGE_REPLACE, Change.CHANGE_FORGET_EARLIER, Change.CHANGE_REPLACE]) {
    const before = stored.held();
    await master.change(change);
    await stored.renewOnRequest(before, master.address);
    t.notDeepEqual(stored.held(), before);
  }
});

test("revoked tokens are rejected, and only authenticated admins may create tokens", async (t) => {
  const master = await AuthorityDouble.open(t);
  const token = await master.authority.createToken(ADMIN, "mesarch:viewer/v", DAY);
  const callerOf = authentication({ isRequired: true, tokens: [(given) => master.authority.read(given)] });
  const presented = { certificate: undefined, distrust: undefined, authorization: `Bearer ${token}` };
  const { recheck } = await callerOf(presented);
  await master.change(Change.CHANGE_REVOKE_TOKENS);
  t.regex((await eventually("an open stream's check fails", recheck!)).message, /revoked/);
  await t.throwsAsync(async () => callerOf(presented), { message: /revoked/ }, "even if the token was just cached");
  await t.throwsAsync(enrolByToken([master.address], token), { message: /revoked/ });
  for (const caller of [{ principal: "" }, { principal: "o", kind: "operator" as const }]) {
    await t.throwsAsync(master.authority.createToken(caller, "mesarch:admin/me", DAY), { message: /admin|may not/ });
  }
  await t.throwsAsync(master.authority.enroll(ITSELF, new Uint8Array(), ""), { message: /token or a certificate/ });
});

test("1.8: a renewal for another key keeps the identity, also of a certificate that an older master issued", async (t) => {
  const master = await AuthorityDouble.open(t);
  const infoOf = (pem: string) => certificateInfo(new X509Certificate(pem).toLegacyObject());
  const older = await (await Authority.open(master.record!, KEY_FILE)).issue((await makeRequest()).request, ADMIN, [], Date.now());
  for (const credential of [infoOf(older), infoOf((await master.identity(ADMIN)).chain)]) {
    const { certificates } = await master.authority.enroll({ ...ADMIN, credential }, (await makeRequest()).request, "");
    t.like(infoOf(certificates), { id: credential.id, stamp: 0 });
    t.deepEqual(infoOf(certificates).parents, credential.parents);
  }
});

test("a token lifetime of zero or of more than 3650 days is rejected", async (t) => {
  const master = await AuthorityDouble.open(t);
  for (const life of [0, 3_651 * DAY]) {
    await t.throwsAsync(master.authority.createToken(ADMIN, "mesarch:viewer/v", life), { code: "invalid", message: /3650 days/ });
  }
});

test("a long-running process renews its certificate even if the identity file is missing or unwritable", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  // It is due after 20 days.
  await saveIdentity(path, await master.identity(ADMIN, 19));
  const clock = new ManualClock(0, Date.now());
  const stored = new StoredIdentity({ path, masters: () => [master.address], clock });
  await stored.settled();
  const before = stored.material();
  await rm(path);
  t.is(stored.material(), before);
  await mkdir(path);
  clock.setWall(Date.now() + 2 * DAY);
  clock.advance(60 * 60_000);
  await stored.settled();
  const renewed = stored.material();
  t.not(renewed, before);
  t.is(await callWithCredentials(master.address, identityCredentials({ material: () => renewed, server: "master" })), "done");
});

test("an identity file that another process rewrites is reloaded, unless it is invalid", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  const [first, second] = [await master.identity(ADMIN), await master.identity({ kind: "viewer", principal: "v" })];
  await saveIdentity(path, first);
  const stored = new StoredIdentity({ path });
  const before = stored.material();
  await saveIdentity(path, first);
  t.is(stored.material(), before);
  await writeFile(path, "no identity");
  t.is(stored.material(), before);
  await saveIdentity(path, second);
  t.is(stored.material()!.cert, second.chain);
  t.throws(() => new StoredIdentity({ path: `${path}.none` }), { code: "invalid", message: /there is no identity/ });
});

test("enrolment and renewal skip a master that cannot issue certificates", async (t) => {
  const master = await AuthorityDouble.open(t);
  const security = { tls: { material: () => master.authority.material(), isOptional: false }, callerOf: authentication({ isRequired: true }) };
  const other = await openServer("127.0.0.1:0", security, (server) => serveIdentities(server, undefined));
  t.teardown(() => other.close());
  const masters = [`127.0.0.1:${other.port}`, master.address];
  const token = await master.authority.createToken(ADMIN, "mesarch:viewer/v", DAY);
  t.is((await renew(masters, await enrolByToken(masters, token))).grant?.principal, "v");
  await t.throwsAsync(enrolByToken(masters.slice(0, 1), token), { code: "unauthenticated" });
});

test("an agent with a full disk uses its renewed certificate, and saves it once there is space", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  const old = await master.identity(ADMIN, 25);
  await saveIdentity(path, old);
  const clock = new ManualClock(0, Date.now());
  const warnings = new Collector<string>();
  const stored = new StoredIdentity({ path, masters: () => [master.address], clock, log: { info: () => {}, warn: warnings.add } });
  // A directory at the path makes saving fail.
  rmSync(path);
  mkdirSync(path);
  await warnings.until("a warning", ({ length }) => length === 1);
  t.regex(warnings.items[0]!, /cannot save the new certificate: the identity cannot be written/);
  t.not(stored.material()!.cert, old.chain);
  await rm(path, { recursive: true });
  clock.advance(60 * 60_000);
  await stored.settled();
  t.true((await readFile(path, "utf8")).includes(stored.identity!.chain.slice(0, 200)));
});

test("a flood of certificate requests from one principal does not block other principals", async (t) => {
  const { authority } = await AuthorityDouble.open(t);
  const { request } = await makeRequest();
  const outcomes = Array.from({ length: 30 }, () => authority.enroll({ kind: "framework", principal: "ads" }, request, ""));
  const other = authority.enroll({ kind: "agent", principal: "h1" }, request, "");
  const settled = await Promise.allSettled(outcomes);
  t.is(settled.filter(({ status }) => status === "fulfilled").length, 20);
  t.regex(String((settled.at(-1) as PromiseRejectedResult).reason), /too many concurrent certificate requests/);
  t.regex((await other).certificates, /CERTIFICATE/);
  await t.notThrowsAsync(authority.enroll({ kind: "framework", principal: "ads" }, request, ""));
});

test("a master with the wrong key file logs one warning, however often it retries", async (t) => {
  const record = await Authority.next(undefined, "a key file", Date.now());
  const clock = new ManualClock(0, Date.now());
  const warnings = new Collector<string>();
  using authority = new ClusterAuthority({
    keyFile: "another",
    master: "m2",
    hosts: [],
    policy: {},
    clock,
    log: { info: () => {}, warn: warnings.add },
  });
  let checks = 0;
  authority.attach({ current: () => ((checks += 1), record), isLeading: false, write: async () => {} });
  authority.check();
  await eventually("a fourth check has started, so the third has finished", () => {
    clock.advance(1_000);
    return checks >= 4;
  });
  t.deepEqual(warnings.items, ["this master has no certificate: the key file does not unlock the CA of this cluster"]);
});

test("a new key file resets the CA, and an agent rejoins with a token under the same name", async (t) => {
  const before = await AuthorityDouble.open(t);
  const agent = await before.identity({ kind: "agent", principal: "" });
  const admin = await before.identity(ADMIN);
  const after = await AuthorityDouble.open(t, "another key file", before.record);
  t.not(await callAs(after, admin), "done");
  t.is(await callAs(after, await after.identity(ADMIN)), "done");
  const path = join(await folder(t), "identity.pem");
  await saveIdentity(path, agent);
  const withoutToken = new StoredIdentity({ path, masters: () => [after.address] });
  await withoutToken.renewOnRequest(withoutToken.held(), after.address);
  t.is(loadIdentity(path).chain, agent.chain);
  const token = await after.authority.createToken(ADMIN, "mesarch:agent/", DAY);
  const stored = new StoredIdentity({ path, token, masters: () => [after.address] });
  await stored.settled();
  t.not(stored.identity?.authorities, agent.authorities);
  t.deepEqual(stored.identity?.grant, agent.grant);
});

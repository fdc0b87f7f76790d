/** Certificates that get old, while calls go on; an authority that is replaced; clocks that are wrong. */
import { X509Certificate } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ChannelCredentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { Command } from "commander";
import { systemClock } from "../../src/async/clock.ts";
import { ManualClock } from "../../src/async/manual-clock.ts";
import { clientCommand, withClient } from "../../src/cli/client.ts";
import { Exit } from "../../src/cli/exit-codes.ts";
import { openServer } from "../../src/grpc/listen.ts";
import { serveIdentities } from "../../src/grpc/identity-door.ts";
import { Authority } from "../../src/identity/authority.ts";
import { authentication } from "../../src/identity/authentication.ts";
import { identityCredentials } from "../../src/identity/channel-credentials.ts";
import { makeRequest } from "../../src/identity/certificates.ts";
import { ClusterAuthority } from "../../src/identity/cluster-authority.ts";
import { enrolByToken, renew } from "../../src/identity/enrolment.ts";
import { loadIdentity, saveIdentity } from "../../src/identity/identity-file.ts";
import { KeptIdentity } from "../../src/identity/kept-identity.ts";
import type { Identity } from "../../src/identity/own-identity.ts";
import { type Grant, ITSELF } from "../../src/model/caller.ts";
import { ChangeAuthorityRequest_Change as Change, IdentityServiceClient } from "../../src/wire/gen/mesarch/v1/identity.ts";
import type { Authorities } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { Collector } from "../support/collector.ts";
import { eventually } from "../support/eventually.ts";
import { memoryIo } from "../support/memory-io.ts";
import { certificateInfo } from "../../src/identity/credential-info.ts";

const DAY = 86_400_000;
const ADMIN = { kind: "admin", principal: "ann" } as const;
const quiet = { info: () => {}, warn: () => {} };

const KEY_FILE = "a key file";
/** Made once: its key is expensive on purpose. */
let usualRecord: Promise<Authorities> | undefined;

/** A master as far as identities go. Its clock may be wrong, which also makes old certificates. */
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
    master.record = record ?? (await (usualRecord ??= Authority.next(undefined, KEY_FILE, Date.now())));
    await master.look();
    const { authority } = master;
    const security = {
      tls: { material: () => authority.material(), isOptional: false },
      callerOf: authentication({ isRequired: true, tokens: [(token) => authority.read(token)] }),
    };
    const door = await openServer("127.0.0.1:0", security, (server) => serveIdentities(server, authority));
    t.teardown(() => (door.close(), authority[Symbol.dispose]()));
    master.address = `127.0.0.1:${door.port}`;
    return master;
  }

  async look(): Promise<void> {
    this.authority.look();
    await this.authority.ready;
  }

  change(change: Change): Promise<void> {
    return this.authority.change(ADMIN, change);
  }

  /** Given out that many days ago. */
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

/** "done", or why not. */
function ask(address: string, credentials: ChannelCredentials): Promise<string> {
  const client = new IdentityServiceClient(address, credentials);
  return new Promise<string>((resolve) => {
    client.createToken({ grant: "mesarch:viewer/v", lifeMs: DAY }, new Metadata(), { deadline: Date.now() + 20_000 }, (error: ServiceError | null) =>
      resolve(error?.details ?? "done"),
    );
  }).finally(() => client.close());
}

const asked = (master: AuthorityDouble, identity: Identity): Promise<string> => {
  const material = materialOf(identity);
  return ask(master.address, identityCredentials({ material: () => material, server: "master" }));
};

async function folder(t: ExecutionContext): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "mesarch-identity-"));
  t.teardown(() => rm(path, { recursive: true, force: true }));
  return path;
}

test("a certificate is renewed when two thirds of its life are over, for the same key, and calls go on", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  const old = await master.identity(ADMIN, 25);
  await saveIdentity(path, old);
  t.is(await asked(master, old), "done");
  const kept = new KeptIdentity({ path, masters: () => [master.address] });
  await kept.settled();
  t.not(kept.material()!.cert, old.chain);
  t.is(kept.identity!.key, old.key);
  t.true(kept.identity!.until > old.until);
  t.true((await readFile(path, "utf8")).includes(kept.identity!.chain.slice(0, 200)));
  t.is(await ask(master.address, identityCredentials({ material: () => kept.material(), server: "master" })), "done");
});

// A command waits for at most 3 s, which the key derivations and signatures of concurrent tests can use up.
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

test("who comes with a certificate that has expired is told so, and gets a new one with a token, as who it was", async (t) => {
  const master = await AuthorityDouble.open(t);
  const expired = await master.identity({ kind: "agent", principal: "" }, 40);
  t.regex(await asked(master, expired), /has expired/);
  const path = join(await folder(t), "identity.pem");
  await saveIdentity(path, expired);
  const token = await master.authority.createToken(ADMIN, "mesarch:agent/", DAY);
  const kept = new KeptIdentity({ path, token, masters: () => [master.address] });
  await kept.settled();
  t.true(kept.identity!.until > Date.now());
  t.is(kept.identity!.grant!.principal, expired.grant!.principal);
  t.regex(kept.identity!.grant!.principal, /^[0-9a-f]{20}$/);
});

test("an authority is replaced without a failed call, and those that only know the old one are refused once it is forgotten", async (t) => {
  const master = await AuthorityDouble.open(t);
  const before = await master.identity(ADMIN);
  await master.change(Change.CHANGE_REPLACE);
  const after = await master.identity(ADMIN);
  t.is(await asked(master, before), "done");
  t.is(await asked(master, after), "done");
  await master.change(Change.CHANGE_FORGET_EARLIER);
  t.is(await asked(master, await master.identity(ADMIN)), "done");
  t.not(await asked(master, before), "done");
});

test("tokens are void once they are revoked; only admins who have logged in may do that", async (t) => {
  const master = await AuthorityDouble.open(t);
  const token = await master.authority.createToken(ADMIN, "mesarch:viewer/v", DAY);
  const callerOf = authentication({ isRequired: true, tokens: [(given) => master.authority.read(given)] });
  const presented = { certificate: undefined, distrust: undefined, authorization: `Bearer ${token}` };
  const { recheck } = await callerOf(presented);
  await master.change(Change.CHANGE_REVOKE_TOKENS);
  t.regex((await eventually("an open stream's check fails", recheck!)).message, /revoked/);
  await t.throwsAsync(async () => callerOf(presented), { message: /revoked/ }, "also where it was read a moment ago");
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

test("a token for no time, or for ever, is not made", async (t) => {
  const master = await AuthorityDouble.open(t);
  for (const life of [0, 3_651 * DAY]) {
    await t.throwsAsync(master.authority.createToken(ADMIN, "mesarch:viewer/v", life), { code: "invalid", message: /3650 days/ });
  }
});

test("a program that runs for longer than its certificate counts has it renewed, also where its file is gone or cannot be written", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  // It is due after 20 days.
  await saveIdentity(path, await master.identity(ADMIN, 19));
  const clock = new ManualClock(0, Date.now());
  const kept = new KeptIdentity({ path, masters: () => [master.address], clock });
  await kept.settled();
  const before = kept.material();
  await rm(path);
  t.is(kept.material(), before);
  await mkdir(path);
  clock.setWall(Date.now() + 2 * DAY);
  clock.advance(60 * 60_000);
  await kept.settled();
  const renewed = kept.material();
  t.not(renewed, before);
  t.is(await ask(master.address, identityCredentials({ material: () => renewed, server: "master" })), "done");
});

test("a file that somebody else writes is read again, unless it is no identity", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  const [first, second] = [await master.identity(ADMIN), await master.identity({ kind: "viewer", principal: "v" })];
  await saveIdentity(path, first);
  const kept = new KeptIdentity({ path });
  const before = kept.material();
  await saveIdentity(path, first);
  t.is(kept.material(), before);
  await writeFile(path, "no identity");
  t.is(kept.material(), before);
  await saveIdentity(path, second);
  t.is(kept.material()!.cert, second.chain);
  t.throws(() => new KeptIdentity({ path: `${path}.none` }), { code: "invalid", message: /there is no identity/ });
});

test("a master that gives out nothing does not keep others from renewing a certificate", async (t) => {
  const master = await AuthorityDouble.open(t);
  const security = { tls: { material: () => master.authority.material(), isOptional: false }, callerOf: authentication({ isRequired: true }) };
  const other = await openServer("127.0.0.1:0", security, (server) => serveIdentities(server, undefined));
  t.teardown(() => other.close());
  const masters = [`127.0.0.1:${other.port}`, master.address];
  const token = await master.authority.createToken(ADMIN, "mesarch:viewer/v", DAY);
  t.is((await renew(masters, await enrolByToken(masters, token))).grant?.principal, "v");
  await t.throwsAsync(enrolByToken(masters.slice(0, 1), token), { code: "unauthenticated" });
});

test("an agent whose disk is full goes on with a renewed certificate, and keeps it once there is room", async (t) => {
  const master = await AuthorityDouble.open(t);
  const path = join(await folder(t), "identity.pem");
  const old = await master.identity(ADMIN, 25);
  await saveIdentity(path, old);
  const clock = new ManualClock(0, Date.now());
  const said = new Collector<string>();
  const kept = new KeptIdentity({ path, masters: () => [master.address], clock, log: { info: () => {}, warn: said.add } });
  // No file can take its place.
  rmSync(path);
  mkdirSync(path);
  await said.until("a warning", ({ length }) => length === 1);
  t.regex(said.items[0]!, /cannot save the new certificate: the identity cannot be written/);
  t.not(kept.material()!.cert, old.chain);
  await rm(path, { recursive: true });
  clock.advance(60 * 60_000);
  await kept.settled();
  t.true((await readFile(path, "utf8")).includes(kept.identity!.chain.slice(0, 200)));
});

test("one principal that asks for certificates again and again does not keep others from theirs", async (t) => {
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

test("a master with another key file says so once, however often it tries", async (t) => {
  const record = await Authority.next(undefined, "a key file", Date.now());
  const clock = new ManualClock(0, Date.now());
  const said = new Collector<string>();
  using authority = new ClusterAuthority({
    keyFile: "another",
    master: "m2",
    hosts: [],
    policy: {},
    clock,
    log: { info: () => {}, warn: said.add },
  });
  let looks = 0;
  authority.attach({ current: () => ((looks += 1), record), isLeading: false, write: async () => {} });
  authority.look();
  await eventually("three looks, and a fourth, so that the third is over", () => {
    clock.advance(1_000);
    return looks >= 4;
  });
  t.deepEqual(said.items, ["this master has no certificate: the key file does not unlock the CA of this cluster"]);
});

test("where the key file is lost another one begins a new authority; an agent joins it with a token, as who it was", async (t) => {
  const before = await AuthorityDouble.open(t);
  const agent = await before.identity({ kind: "agent", principal: "" });
  const admin = await before.identity(ADMIN);
  const after = await AuthorityDouble.open(t, "another key file", before.record);
  t.not(await asked(after, admin), "done");
  t.is(await asked(after, await after.identity(ADMIN)), "done");
  const path = join(await folder(t), "identity.pem");
  await saveIdentity(path, agent);
  const token = await after.authority.createToken(ADMIN, "mesarch:agent/", DAY);
  const kept = new KeptIdentity({ path, token, masters: () => [after.address] });
  await kept.settled();
  t.not(kept.identity?.authorities, agent.authorities);
  t.deepEqual(kept.identity?.grant, agent.grant);
});

/** Tests the access to a master's keys and to the mark of drills, and the renewal of certificates for etcd. */
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { serveIdentities } from "../../src/api/grpc/identity-service.ts";
import { openServer } from "../../src/api/grpc/listen.ts";
import { keepEtcdCertificate } from "../../src/cli/daemons/etcd-upkeep.ts";
import { ChoreFailures } from "../../src/master/reporting/chore-failures.ts";
import { authentication } from "../../src/security/authentication.ts";
import { Authority } from "../../src/security/authority.ts";
import { grantOf } from "../../src/security/certificate-grants.ts";
import { ClusterAuthority } from "../../src/security/cluster-authority.ts";
import { enrolByToken, fetchHostProtection, fetchMasterKeys, OtherClusterError } from "../../src/security/enrolment.ts";
import { issueEtcdCertificate, makeEtcdAuthority, makeEtcdKey } from "../../src/security/etcd-authority.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { eventually } from "../support/time/eventually.ts";
import { ManualClock } from "../support/time/manual-clock.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];
const KEY_FILE = "a key file";
const ADMIN = { kind: "admin", principal: "ann" } as const;
const MASTER = { kind: "master", principal: "new-master" } as const;
const ETCD = { etcdCaCertificate: "certificate", etcdCaKey: "key", etcdEndpoints: ["https://h1:6052"], etcdPrefix: "mesarch/" };
const quiet = { info: () => {}, warn: () => {} };
let record: Awaited<ReturnType<typeof Authority.next>>;
let issuer: Authority;
test.before(async () => {
  record = await Authority.next(undefined, KEY_FILE, Date.now());
  issuer = await Authority.open(record, KEY_FILE);
});

async function openMaster(t, etcdAccess = async () => ETCD) {
  const authority = new ClusterAuthority({
    keyFile: KEY_FILE,
    master: "m1",
    hosts: ["127.0.0.1"],
    policy: {},
    clock: systemClock,
    log: quiet,
    etcdAccess: etcdAccess || undefined,
  });
  authority.attach({ current: () => record, meta: () => ({ hostAccess: { isRestricted: true } }), isLeading: true, write: async () => {} });
  authority.check();
  await authority.ready;
  const security = {
    tls: { material: () => authority.material(), isOptional: false },
    callerOf: authentication({ isRequired: true, tokens: [(token) => authority.read(token)] }),
  };
  const server = await openServer("127.0.0.1:0", security, (each) => serveIdentities(each, authority));
  t.teardown(() => (server.close(), authority[Symbol.dispose]()));
  return { authority, masters: [`127.0.0.1:${server.port}`] };
}

test("only a master's token gets the cluster's keys, and it gets no certificate", async (t) => {
  const { authority, masters } = await openMaster(t);
  const token = await authority.createToken(ADMIN, "mesarch:master/new-master", HOUR);
  t.like(await fetchMasterKeys(masters, token), { ...ETCD, authorityKey: KEY_FILE });
  await t.throwsAsync(enrolByToken(masters, token), { code: "refused" });
  for (const kind of ["agent", "framework", "viewer", "operator", "admin"]) {
    await t.throwsAsync(fetchMasterKeys(masters, await authority.createToken(ADMIN, `mesarch:${kind}/x`, HOUR)), { code: "refused" });
  }
});

test("a master's certificate, an external issuer's JWT and an anonymous caller do not get the keys", async (t) => {
  const { authority } = await openMaster(t);
  const callers = [{ ...MASTER, credential: { type: "certificate" } }, { ...MASTER, isGuest: true }, { principal: "" }];
  for (const caller of callers) await t.throwsAsync(authority.joinMaster(caller), { code: "refused" });
});

test("only the token of an agent or a master shows what the cluster needs of a host", async (t) => {
  const { authority, masters } = await openMaster(t);
  const ask = async (kind) => fetchHostProtection(masters, await authority.createToken(ADMIN, `mesarch:${kind}/x`, HOUR));
  for (const kind of ["agent", "master"]) t.like(await ask(kind), { isRestricted: true, isIsolated: false, isEncrypted: false });
  await t.throwsAsync(ask("framework"), { code: "refused" });
});

test("only an agent may check its host name", async (t) => {
  const { authority } = await openMaster(t);
  t.deepEqual(await authority.checkHostName({ kind: "agent", principal: "a" }), []);
  for (const caller of [{ kind: "framework", principal: "a" }, { principal: "" }])
    await t.throwsAsync(authority.checkHostName(caller), { code: "refused" });
});

test("only an admin creates a master's token, for a day at most, and only where masters can join", async (t) => {
  const { authority } = await openMaster(t);
  await t.throwsAsync(authority.createToken({ kind: "operator", principal: "bob" }, "mesarch:master/m", HOUR), { code: "refused" });
  await t.throwsAsync(authority.createToken(ADMIN, "mesarch:master/m", DAY + 1), { message: /one day at most/ });
  const manual = await openMaster(t, null);
  await t.throwsAsync(manual.authority.createToken(ADMIN, "mesarch:master/m", HOUR), { code: "invalid" });
  await t.throwsAsync(fetchMasterKeys(manual.masters, await issuer.token(MASTER, HOUR, Date.now())), { message: /admits no new masters/ });
});

test("an expired token is refused, and a token is not sent to a master of another cluster", async (t) => {
  const { masters } = await openMaster(t);
  await t.throwsAsync(fetchMasterKeys(masters, await issuer.token(MASTER, HOUR, Date.now() - DAY)), { code: "unauthenticated", message: /expired/ });
  const other = await Authority.open(await Authority.next(undefined, KEY_FILE, Date.now()), KEY_FILE);
  await t.throwsAsync(fetchMasterKeys(masters, await other.token(MASTER, HOUR, Date.now())), {
    instanceOf: OtherClusterError,
    message: /does not belong to the cluster that issued/,
  });
});

test("a master keeps its certificate for etcd valid for twelve years, with the same names and key", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-renewal-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const clock = new ManualClock(0, Date.now());
  const authority = await makeEtcdAuthority(clock.wall());
  const subject = { name: "h1", hosts: ["h1.example", "10.0.0.1", "fd00::1"], key: makeEtcdKey() };
  const texts = {
    etcdCa: authority.certificate,
    etcdCaKey: authority.key,
    etcdKey: subject.key,
    etcdCert: await issueEtcdCertificate(authority, subject, clock.wall()),
  };
  const files = Object.fromEntries(Object.keys(texts).map((name) => [name, join(directory, name)]));
  for (const [name, text] of Object.entries(texts)) writeFileSync(files[name], text);
  const [original, ca] = [new X509Certificate(texts.etcdCert), new X509Certificate(authority.certificate)];
  const renewals: string[] = [];
  await keepEtcdCertificate(files, { info: (message) => renewals.push(message), warn: (message) => t.fail(message) }, new ChoreFailures("h1"), clock);
  for (let quarter = 0; quarter < 48; quarter += 1) {
    clock.setWall(clock.wall() + 91 * DAY);
    t.true(new X509Certificate(readFileSync(files.etcdCert)).validToDate.getTime() > clock.wall());
    clock.advance(HOUR);
    await eventually("the next check to be scheduled", () => clock.nextDue());
  }
  const last = new X509Certificate(readFileSync(files.etcdCert));
  t.is(renewals.length, 16);
  t.true(last.verify(ca.publicKey) && last.publicKey.equals(original.publicKey) && ca.validToDate > last.validToDate);
  t.deepEqual([last.subject, last.subjectAltName], [original.subject, original.subjectAltName]);
  t.is(statSync(files.etcdCert).mode & 0o777, 0o644);

  // A renewal that keeps failing is logged once, and listed until it works.
  const [chores, warnings, retries] = [new ChoreFailures("h1"), [], new ManualClock(0, clock.wall())];
  const retry = () => (retries.advance(60_000), eventually("the next attempt to be scheduled", () => retries.nextDue()));
  rmSync(files.etcdCaKey);
  await keepEtcdCertificate(files, { info: () => {}, warn: (message) => warnings.push(message) }, chores, retries);
  await retry();
  t.like(chores.list(), [{ chore: "certificate", master: "h1", cause: "there is no such file or directory (ENOENT)" }]);
  writeFileSync(files.etcdCaKey, texts.etcdCaKey);
  await retry();
  t.deepEqual([chores.list(), warnings.length], [[], 1]);
});

test("only the framework certificate that an admin obtains for the same principal may mark drills", async (t) => {
  const { authority, masters } = await openMaster(t);
  const marksDrills = async (token) => grantOf(new X509Certificate((await enrolByToken(masters, token)).chain).toLegacyObject()).marksDrills;
  t.true(await marksDrills(await authority.createDrillToken(ADMIN, "root")));
  t.true(await marksDrills(await authority.createToken(ADMIN, "mesarch:framework/ann?role=*", HOUR)));
  t.is(await marksDrills(await authority.createToken(ADMIN, "mesarch:framework/bob?drills=1", HOUR)), undefined);
});

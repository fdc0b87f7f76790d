import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { etcdAccess } from "../../../src/cli/daemons/etcd-access.ts";
import { loadTlsFiles } from "../../../src/cli/security/tls-files.ts";

const folder = mkdtempSync(join(tmpdir(), "mesarch-tls-"));
const file = (name: string): string => join(folder, name);
const openssl = (line: string): Buffer => execFileSync("openssl", line.split(" "), { cwd: folder, stdio: ["ignore", "pipe", "ignore"] });

test.before(() => {
  for (const name of ["a", "b"])
    openssl(`req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.pem -days 2 -subj /CN=${name}`);
  openssl("x509 -in a.pem -outform der -out a.der");
  openssl("ec -in a.key -aes256 -passout pass:x -out locked.key");
  writeFileSync(file("empty"), "");
  writeFileSync(file("damaged.pem"), readFileSync(file("a.pem"), "utf8").replace(/[A-Za-z0-9+/]{40}\n/, "\n"));
});

test.after.always(() => rmSync(folder, { recursive: true }));

const access = (ca: string, certificate: string, key: string) =>
  etcdAccess({ etcdEndpoints: ["https://e1:2379"], etcdPrefix: "mesarch/", etcdCa: file(ca), etcdCert: file(certificate), etcdKey: file(key) });

test("certificates and keys that are what they are given for are read", async (t) => {
  writeFileSync(file("both.pem"), `the authorities\n${readFileSync(file("a.pem"), "utf8")}${readFileSync(file("b.pem"), "utf8")}`);
  const { tls } = await access("both.pem", "a.pem", "a.key");
  t.deepEqual(tls?.key, readFileSync(file("a.key")));
});

for (const [ca, certificate, key, problems] of [
  ["a.pem", "a.key", "a.pem", [/^etcd-cert: .*a\.key .*swapped/, /^etcd-key: .*a\.pem .*swapped/]],
  ["a.der", "a.pem", "a.key", [/^etcd-ca: .*a\.der .*DER/]],
  ["none", "empty", "locked.key", [/^etcd-ca: .*none .*no such file/, /^etcd-cert: .*it is empty/, /^etcd-key: .*encrypted/]],
  ["damaged.pem", "a.pem", "a.key", [/^etcd-ca: .*damaged/]],
  ["a.pem", "a.pem", "b.key", [/^etcd-key: .*b\.key is not the key of the certificate in .*a\.pem/]],
] as const) {
  test(`refused, with option, file and cause: ${ca}, ${certificate}, ${key}`, async (t) => {
    const error = (await t.throwsAsync(access(ca, certificate, key), { code: "invalid" })) as unknown as { problems: string[] };
    t.is(error.problems.length, problems.length);
    problems.forEach((problem, i) => t.regex(error.problems[i]!, problem));
  });
}

const given = (ca: string, certificate: string, key: string) =>
  loadTlsFiles({ tlsCa: file(ca), tlsCert: file(certificate), tlsKey: file(key) }, { log: { info: () => {}, warn: () => {} }, onHangup: () => {} });

test("a process's own certificate is read by the same rules", async (t) => {
  t.is((await given("b.pem", "a.pem", "a.key"))?.().key, readFileSync(file("a.key"), "utf8"));
  for (const [ca, certificate, key, problem] of [
    ["a.pem", "a.key", "a.key", /^tls-cert: .*a\.key .*swapped/],
    ["a.der", "a.pem", "a.key", /^tls-ca: .*a\.der .*DER/],
    ["a.pem", "a.pem", "locked.key", /^tls-key: .*encrypted/],
    ["a.pem", "a.pem", "b.key", /^tls-key: .*b\.key is not the key of the certificate in .*a\.pem/],
  ] as const) {
    const error = (await t.throwsAsync(given(ca, certificate, key), { code: "invalid" })) as unknown as { problems: string[] };
    t.regex(error.problems.join("\n"), problem);
  }
});

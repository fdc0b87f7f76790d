import test from "ava";
import { execFileSync } from "node:child_process";
import { expiryWarnings, validities } from "../../../src/master/etcd/expiry.ts";

const DAY_MS = 24 * 60 * 60 * 1000;

function certificate(days: number): Buffer {
  return execFileSync(
    "openssl",
    [
      "req",
      "-x509",
      "-newkey",
      "ec",
      "-pkeyopt",
      "ec_paramgen_curve:prime256v1",
      "-nodes",
      "-keyout",
      "/dev/null",
      "-days",
      `${days}`,
      "-subj",
      "/CN=test",
    ],
    { stdio: ["ignore", "pipe", "ignore"] },
  );
}

test("a certificate causes a warning when a fifth of its lifetime is left, but at most 30 days before it expires", (t) => {
  const now = Date.now();
  const day = validities({ ca: certificate(3_650), certificate: certificate(1) });
  t.deepEqual(
    day.map(({ option }) => option),
    ["etcd-ca", "etcd-cert"],
  );
  t.deepEqual(expiryWarnings(day, now + 0.75 * DAY_MS), []);
  const [warning = "", ...others] = expiryWarnings(day, now + 0.85 * DAY_MS);
  t.regex(warning, /^the certificate of --etcd-cert expires at \d{4}-\d\d-\d\d \d\d:\d\d UTC: renew the file/);
  t.deepEqual(others, []);
  t.regex(expiryWarnings(day, now + 2 * DAY_MS)[0]!, /expired at/);
  t.is(expiryWarnings(day, now + 3_615 * DAY_MS).length, 1);
  t.is(expiryWarnings(day, now + 3_625 * DAY_MS).length, 2);
});

test("a file of authorities is valid until the last of them expires", (t) => {
  const both = Buffer.concat([certificate(1), certificate(3_650)]);
  t.deepEqual(expiryWarnings(validities({ ca: both }), Date.now() + 2 * DAY_MS), []);
  t.deepEqual(validities({ ca: Buffer.from("no certificate") }), []);
});

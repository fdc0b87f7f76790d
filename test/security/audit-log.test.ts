import { mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { openAuditLog, logDenials } from "../../src/security/audit-log.ts";
import { STRANGER } from "../../src/core/model/access/caller.ts";
import { eventually } from "../support/time/eventually.ts";

test("audit lines are JSON of bounded length, repeated denials are written once, and the file is reopened after rotation", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-audit-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "audit.log");
  let reopen = (): void => {};
  const audit = openAuditLog(path, { warn: (message) => t.fail(message) }, (callback) => void (reopen = callback));
  const record = audit({ principal: "ops", kind: "operator" }, "10.0.0.1:2");
  const lines = (file: string) =>
    eventually(
      "lines",
      () =>
        readFileSync(file, "utf8")
          .trim()
          .split("\n")
          .filter(Boolean)
          .map((line) => JSON.parse(line))
          .slice(0) || undefined,
    );
  const first = (file: string) => eventually("a line", async () => (await lines(file))[0]);
  record("TEARDOWN", { frameworkId: "f", at: 1n, _unknownFields: {} }, 200);
  const { time, ...rest } = await first(path);
  t.true(Math.abs(Date.parse(time) - Date.now()) < 60_000);
  t.deepEqual(rest, { principal: "ops", kind: "operator", from: "10.0.0.1:2", what: "TEARDOWN", on: { frameworkId: "f", at: 1 }, code: 200 });
  for (let i = 0; i < 3; i += 1) record("GET /state", undefined, 401, "authentication required");
  await eventually("one more line", async () => (await lines(path)).length === 2);
  renameSync(path, `${path}.1`);
  reopen();
  record("KILL", { id: "x".repeat(100_000) }, 403, "no".repeat(100_000));
  const { on, answer } = await first(path);
  t.true(on.length + answer.length < 5_000);
});

test("only denials go to the daemon's log, and a caller's repeated denials are logged once", (t) => {
  const [logged, audited] = [[], []];
  const audit = logDenials({ info: (message, fields) => void logged.push({ message, ...fields }) }, () => (what) => void audited.push(what));
  const ads = { principal: "ads", kind: "framework" };
  audit(ads, "10.0.0.1:2")("KILL", { id: "a" }, 200);
  for (const [port, id] of ["a", "b", "c"].entries()) audit(ads, `10.0.0.1:${port}`)("KILL", { id }, 403, "framework 'ads' may not kill this task");
  audit(ads, "10.0.0.1:2")("TEARDOWN", undefined, 403, "no");
  for (const path of ["/a", "/b"]) audit(STRANGER, "10.0.0.1:2")(`GET ${path}`, undefined, 401, "authentication required");
  const first = {
    message: "a caller was refused",
    principal: "ads",
    kind: "framework",
    from: "10.0.0.1:0",
    what: "KILL",
    why: "framework 'ads' may not kill this task",
  };
  t.deepEqual(logged[0], first);
  t.deepEqual(
    logged.map(({ what }) => what),
    ["KILL", "TEARDOWN", "GET /a"],
  );
  t.is(audited.length, 7);
});

test("an IPv4 client of an IPv6 socket is audited as IPv4, unless the operator chose that socket", (t) => {
  function audited(peer, unmapsIpv4) {
    const seen = [];
    const audit = logDenials({ info: (_, { from }) => seen.push(from) }, (_, from) => () => seen.push(from), unmapsIpv4);
    audit(STRANGER, peer)("GET /state", undefined, 401);
    return seen;
  }
  t.deepEqual(audited("::ffff:192.0.2.1:80", true), ["192.0.2.1:80", "192.0.2.1:80"]);
  t.deepEqual(audited("::ffff:192.0.2.1:80"), ["::ffff:192.0.2.1:80", "::ffff:192.0.2.1:80"]);
  t.deepEqual(audited("::ffff:1:80", true), ["::ffff:1:80", "::ffff:1:80"]);
});

/** Who changed what, in a file. */
import { mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { openAuditLog, tellRefusals } from "../../src/identity/audit-log.ts";
import { STRANGER } from "../../src/model/caller.ts";
import { eventually } from "../support/eventually.ts";

test("each line is JSON of bounded length, a refusal that is repeated is told once, and goes to the new file once the old one was moved away", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-audit-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "audit.log");
  let reopen = (): void => {};
  const audit = openAuditLog(path, { warn: (message) => t.fail(message) }, (callback) => void (reopen = callback));
  const tell = audit({ principal: "ops", kind: "operator" }, "10.0.0.1:2");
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
  tell("TEARDOWN", { frameworkId: "f", at: 1n, _unknownFields: {} }, 200);
  const { time, ...rest } = await first(path);
  t.true(Math.abs(Date.parse(time) - Date.now()) < 60_000);
  t.deepEqual(rest, { principal: "ops", kind: "operator", from: "10.0.0.1:2", what: "TEARDOWN", on: { frameworkId: "f", at: 1 }, code: 200 });
  for (let i = 0; i < 3; i += 1) tell("GET /state", undefined, 401, "who asks?");
  await eventually("one more line", async () => (await lines(path)).length === 2);
  renameSync(path, `${path}.1`);
  reopen();
  tell("KILL", { id: "x".repeat(100_000) }, 403, "no".repeat(100_000));
  const { on, answer } = await first(path);
  t.true(on.length + answer.length < 5_000);
});

test("the log tells of refusals only, and of what the same caller tries again once", (t) => {
  const [told, kept] = [[], []];
  const audit = tellRefusals({ info: (message, fields) => void told.push({ message, ...fields }) }, () => (what) => void kept.push(what));
  const ads = { principal: "ads", kind: "framework" };
  audit(ads, "10.0.0.1:2")("KILL", { id: "a" }, 200);
  for (const [port, id] of ["a", "b", "c"].entries()) audit(ads, `10.0.0.1:${port}`)("KILL", { id }, 403, "framework 'ads' may not kill this task");
  audit(ads, "10.0.0.1:2")("TEARDOWN", undefined, 403, "no");
  for (const path of ["/a", "/b"]) audit(STRANGER, "10.0.0.1:2")(`GET ${path}`, undefined, 401, "who asks?");
  const first = {
    message: "a caller was refused",
    principal: "ads",
    kind: "framework",
    from: "10.0.0.1:0",
    what: "KILL",
    why: "framework 'ads' may not kill this task",
  };
  t.deepEqual(told[0], first);
  t.deepEqual(
    told.map(({ what }) => what),
    ["KILL", "TEARDOWN", "GET /a"],
  );
  t.is(kept.length, 7);
});

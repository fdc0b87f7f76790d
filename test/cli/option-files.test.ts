import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { givenDockerConfig } from "../../src/cli/daemons/given-docker-config.ts";
import { runCli } from "../../src/cli/program.ts";
import { openAuditLog } from "../../src/security/audit-log.ts";
import { loadPolicy } from "../../src/cli/security/load-policy.ts";
import { readCredentialLines } from "../../src/security/guests.ts";
import { Collector } from "../support/collector.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";

function file(t: ExecutionContext, content: string): string {
  const folder = mkdtempSync(join(tmpdir(), "option-file-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "file.json"), content);
  return join(folder, "file.json");
}

test("an empty or truncated ACL file is refused at the start, and keeps the previous rules on reload", async (t) => {
  const rules = '{"permissive": false, "run_tasks": []}';
  const path = file(t, rules);
  const warnings = new Collector<string>();
  let reload = (): void => {};
  const log = { info: () => {}, warn: warnings.add };
  const policy = await loadPolicy({ acls: path }, { log, onHangup: (act) => (reload = act) });
  for (const text of [...Array.from(rules, (_, length) => rules.slice(0, length)), "null", "// soon\n", "# soon", "permissive:", "\ufeff \r\n"]) {
    writeFileSync(path, text);
    await t.throwsAsync(loadPolicy({ acls: path }, { log, onHangup: () => {} }), { code: "invalid" }, text);
  }
  reload();
  await warnings.until("a warning", ({ length }) => length === 1);
  t.regex(warnings.items[0]!, /previous version stays in effect.*has no value/);
  t.false(policy.acls?.permissive);
});

test("a comment in a credentials file is never a login", (t) => {
  const read = readCredentialLines("# frameworks\rads secret\r\n#web old\n// a b c\n; x");
  t.deepEqual(read.ok && [...read.value.keys()], ["ads"]);
  for (const text of ["", "#web old", "ads secret\n-- old", "/*web old*/"]) t.false(readCredentialLines(text).ok, text);
});

test("registry credentials are checked at the start, and the last usable version stays in effect", async (t) => {
  const path = file(t, '// ours\n{"auths": {"r": {}}, "credsStore": "/bin/pass",}');
  const warnings: string[] = [];
  const log = { warn: (message: string) => void warnings.push(message) };
  const read = await givenDockerConfig(path, log);
  t.regex(warnings.join(), /credential helper "\/bin\/pass" is not used/);
  writeFileSync(path, "");
  t.deepEqual(JSON.parse(await read()), { auths: { r: {} }, credsStore: "/bin/pass" });
  await t.throwsAsync(givenDockerConfig(path, log), { message: /file\.json: the file has no value/ });
});

test("--resources reads a file, which must have a value", async (t) => {
  for (const [content, shown] of [
    ['// host\n[{"name": "cpus", "type": "SCALAR", "scalar": {"value": 4}}]', /^resources = cpus:4 /m],
    ["cpus:4\r\nmem:1GiB\r\n", /^resources = cpus:4;mem:1024 /m],
    ["\n", /resources: .*has no value/],
  ] as const) {
    const io = memoryIo();
    await runCli(["agent", "--resources", `file://${file(t, content)}`, "--show-config"], io);
    t.regex(io.out() + io.err(), shown);
  }
});

test("a configuration file of comments only is accepted with a note", async (t) => {
  const io = memoryIo();
  t.is(await runCli(["agent", "--config", file(t, "// all options are flags\n"), "--resources", "cpus:4", "--show-config"], io), 0);
  t.regex(io.out(), /^resources = cpus:4 /m);
  t.regex(io.err(), /file\.json sets no options/);
});

test("other users cannot read a log file, whether it is new or existed before", (t) => {
  const path = file(t, "");
  chmodSync(path, 0o644);
  let rotate = (): void => {};
  openAuditLog(path, { warn: () => {} }, (act) => (rotate = act));
  t.is(statSync(path).mode & 0o777, 0o640);
  rmSync(path);
  rotate();
  t.is(statSync(path).mode & 0o777, 0o600);
});

/** Options that take JSON as in Mesos: inline on the command line, from a separate file, or from the configuration file. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { loadExternalAuth } from "../../../src/cli/security/external-auth.ts";
import { loadPolicy } from "../../../src/cli/security/load-policy.ts";
import { compile } from "../../../src/cli/config/compile.ts";
import { readConfigFile } from "../../../src/cli/config/file.ts";
import { masterOptions } from "../../../src/cli/config/master-options.ts";
import { denial } from "../../../src/core/authorization/policy.ts";
import { Collector } from "../../support/collector.ts";

const acls = '{\n\t"permissive": false, // nothing else\n\t"run_tasks": [{"principals":{"values":["ads"]},"users":{"type":"ANY"}}]\n}';
const expected = {
  permissive: false,
  entries: { run_tasks: [{ principals: { type: "some", values: ["ads"] }, objects: { type: "any" } }] },
};

const reloadContext = { log: { info: () => {}, warn: () => {} }, onHangup: () => {} };

test("ACLs can be given inline, as a path, as a file:// URL or in the configuration file", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "acls-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "acls.json");
  writeFileSync(path, acls);
  for (const given of [acls, path, `file://${path}`]) {
    const { values } = compile(masterOptions, { flags: { acls: given } });
    t.deepEqual((await loadPolicy(values, reloadContext)).acls, expected as never, given);
  }
  const file = join(folder, "master.yaml");
  writeFileSync(
    file,
    "acls:\n  permissive: false\n  run_tasks:\n    - principals: { values: [ads] }\n      users: { type: ANY }\nroot-submissions: no\n",
  );
  const { values } = compile(masterOptions, { file: await readConfigFile(file) });
  t.false(values.rootSubmissions);
  t.deepEqual(await loadPolicy(values, reloadContext), { acls: expected, isLeaderPublic: false } as never);
});

test("ACL and password files may have a BOM, UTF-16 or CRLF, like configuration files; Latin-1 is rejected", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "saved-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "file");
  const save = (text: string) => writeFileSync(path, Buffer.from(`\ufeff${text}`, "utf16le"));
  save(acls);
  t.deepEqual((await loadPolicy({ acls: path }, reloadContext)).acls, expected as never);
  save("ads secret\r\n");
  using guests = await loadExternalAuth({ credentials: path }, reloadContext);
  t.deepEqual([...guests!.credentials().keys()], ["ads"]);
  writeFileSync(path, Buffer.from("ads secret\nweb gehör\n", "latin1"));
  await t.throwsAsync(loadExternalAuth({ credentials: path }, reloadContext), {
    message: /credentials: .*file cannot be read: it is not encoded in UTF-8: line 2/,
  });
});

test("invalid ACLs are rejected with the option, the file and the line", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "acls-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "acls.json");
  writeFileSync(path, '{\n  "run_tasks": [],\n  "run_tasks": []\n}');
  await t.throwsAsync(loadPolicy({ acls: path }, reloadContext), { message: /acls: .*acls\.json: line 3: the option is set twice/ });
  writeFileSync(path, '{\n  "run_tasks": [\n}');
  await t.throwsAsync(loadPolicy({ acls: path }, reloadContext), { message: /acls: .*acls\.json: line \d: / });
  await t.throwsAsync(loadPolicy({ acls: '{"run_tasks": 1}' }, reloadContext), { message: /acls: run_tasks: must be a list/ });
  await t.throwsAsync(loadPolicy({ acls: join(folder, "none") }, reloadContext), { message: /acls: .*none cannot be read: / });
});

test("ACLs that change on disk take effect without a restart", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "acls-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "acls.json");
  writeFileSync(path, acls);
  const logged = new Collector<string>();
  let hangUp = (): void => {};
  const policy = await loadPolicy({ acls: path }, { log: { info: logged.add, warn: logged.add }, onHangup: (act) => (hangUp = act) });
  const mayRun = (): boolean => denial(policy, { principal: "web" }, "runTask", { user: "web" }) === undefined;
  t.false(mayRun());
  writeFileSync(path, "{}");
  hangUp();
  await logged.until("the reload message", ({ length }) => length === 1);
  t.true(mayRun());
});

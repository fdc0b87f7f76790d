import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { readPasswords } from "../../../src/cli/security/given-passwords.ts";

test("a JSON credentials file may begin with a comment", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "passwords-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "passwords");
  for (const comment of ["// logins", "/* all\nlogins */", "# logins"]) {
    writeFileSync(path, `${comment}\n{"credentials": [{"principal": "ads", "secret": "x"}]}`);
    t.deepEqual([...(await readPasswords("credentials", path)).keys()], ["ads"], comment);
  }
});

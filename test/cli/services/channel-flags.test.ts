import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { readChannelFlags } from "../../../src/cli/services/channel-flags.ts";

test("trailing spaces, line ends and the encoding of --password-file do not change the password", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-password-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const passwordFile = join(directory, "password");
  for (const content of ["a b", "a b \t\n", "a b\r", "a b\r\n\r\n", "\ufeffa b\n", Buffer.from("\ufeffa b\r\n", "utf16le")]) {
    writeFileSync(passwordFile, content);
    const channel = await readChannelFlags({ mail: "ops@example.com", smtp: "smtp://ops@mail.example", passwordFile }, {});
    t.is(channel.url, "smtp://ops:a%20b@mail.example");
  }
});

/** `mesarch authority`: manages the cluster's certificate authority (CA). */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { connectionOptions } from "../config/client-options.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { userIdentity } from "../security/user-identity.ts";

export const define: Define = (command, io) => {
  command
    .command("key <file>")
    .description("generate the file for --authority-key, which every master needs")
    .action(async (file: string) => {
      await writeFile(file, `${randomBytes(32).toString("hex")}\n`, { mode: 0o600, flag: "wx" }).catch((error: unknown) => {
        throw new MesarchError("invalid", `${file} cannot be written: ${fileTrouble(error)}`, { remedy: "Specify a file that does not exist yet." });
      });
      io.stderr.write(`${file} created: copy it to every master, and keep a backup in a safe place\n`);
    });
  const certificate = command
    .command("certificate")
    .description("print the current CA certificates in PEM, for clients that verify masters and agents");
  clientCommand(certificate, connectionOptions).action(() =>
    withClient(certificate, io, async ({ config }) => {
      const [{ renew }, { loadIdentity }] = await Promise.all([import("../../security/enrolment.ts"), import("../../security/identity-file.ts")]);
      const path = userIdentity(config.identity, io.env);
      const identity = path === undefined ? undefined : loadIdentity(path);
      if (identity === undefined) throw new MesarchError("invalid", "this command needs an identity", { remedy: "Log in with mesarch login." });
      // The identity file may be outdated. The response to a renewal has the current CA certificates.
      io.stdout.write((await renew(config.masters, identity)).authorities);
    }),
  );
  const replace = command.command("replace").description("rotate to a new CA; certificates issued by the current one remain valid");
  clientCommand(replace, connectionOptions).action(() =>
    withClient(replace, io, async (client) => {
      await client.operator.changeAuthority("replace");
      client.note("a new CA now issues certificates; once all certificates have been renewed (within 30 days), run: mesarch authority forget");
    }),
  );
  const forget = command.command("forget").description("stop trusting all but the newest CA");
  clientCommand(forget, connectionOptions).action(() =>
    withClient(forget, io, async (client) => {
      await client.operator.changeAuthority("forget");
      client.note("only certificates issued by the newest CA are trusted from now on");
    }),
  );
};

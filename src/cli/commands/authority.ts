/** `mesarch authority`: manages the cluster's certificate authority (CA). */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { connectionOptions } from "../config/client-options.ts";
import { describeRenewals } from "../../core/model/access/renewals.ts";
import type { Renewals } from "../../wire/gen/mesarch/v1/credentials.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { describeEnded } from "../output/credentials.ts";
import { userIdentity } from "../security/user-identity.ts";

const PROGRESS_MS = 2_000;
const LOOKUP_MS = 2_000;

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
  const replace = command
    .command("replace")
    .description("rotate to a new CA, and renew the certificates of connected clients; those of the old CA remain valid");
  clientCommand(replace, connectionOptions).action(() =>
    withClient(replace, io, async (client) => {
      await client.operator.changeAuthority("replace");
      client.note("a new CA now issues certificates; connected daemons are renewing theirs, and users renew with their next command");
      client.note("mesarch identity list shows who still has the old CA. To stop trusting it, run: mesarch authority forget");
    }),
  );
  const forget = command
    .command("forget")
    .description("stop trusting all but the newest CA, after waiting up to a minute for the renewals of connected clients");
  clientCommand(forget, connectionOptions)
    .option("--force", "continue even if that locks out connected clients")
    .action(({ force }: { force?: boolean }) =>
      withClient(forget, io, async (client) => {
        const ended = await client.operator.forgetAuthorities({ force }, progressTo(client));
        client.note("only certificates issued by the newest CA are trusted from now on");
        for (const line of describeEnded(ended)) client.note(line);
        if (ended.identities.some(({ kind }) => kind === "admin")) for (const line of await notesOnRootLogins(client)) client.note(line);
        client.note("Earlier backups of the cluster's state have only the old CA, so save a new one with mesarch snapshot save.");
      }),
    );
};

/** `setup` and `join` log root in on each master's host, and the cluster does not record where a login is stored. This never rejects. */
async function notesOnRootLogins({ operator, hasDefaultMasters, io }: Client): Promise<string[]> {
  const options = { timeoutMs: LOOKUP_MS };
  const [status, masters] = await Promise.all([operator.status(options), operator.masters(options)]).catch(() => []);
  if (masters === undefined || status?.missingMasters?.isComplete !== true) return [];
  const [{ hostPaths }, { readRecord }] = await Promise.all([import("../host/layout.ts"), import("../host/record.ts")]);
  // This command has renewed its own login.
  const own = hasDefaultMasters === true ? await readRecord(hostPaths(io.env["MESARCH_ROOT"] ?? "/")).catch(() => undefined) : undefined;
  const hosts = [...masters, ...status.missingMasters.masters].map(({ name }) => printable(name)).filter((name) => name !== own?.name);
  if (hosts.length === 0) return [];
  const names = hosts.toSorted().join(", ");
  return [`Root's login on ${names} has ended, unless it was used since the replacement. To renew it, run this there as root:`, "  mesarch setup"];
}

function progressTo(client: Client): (renewals: Renewals) => void {
  let last = { line: "", at: -Infinity };
  return (renewals) => {
    const line = renewals.pending > 0 ? `waiting for renewals: ${describeRenewals(renewals)}` : "waiting for daemons to connect to the leader";
    if (line === last.line || performance.now() - last.at < PROGRESS_MS) return;
    last = { line, at: performance.now() };
    client.note(line);
  };
}

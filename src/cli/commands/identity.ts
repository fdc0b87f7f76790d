/** `mesarch identity`: list and revoke the holders of certificates. */
import { UsageError } from "../config/usage-error.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { identities, printCredentials } from "../output/credentials.ts";

export const define: Define = (command, io) => {
  const list = command.command("list").alias("ls").description("list the users, frameworks and agents that hold a certificate");
  clientCommand(list).action(() => withClient(list, io, async (client) => printCredentials(client, identities, await client.operator.identities())));
  const revoke = command.command("revoke [id]").description("revoke a certificate and all of its renewals, or everything issued to a principal");
  clientCommand(revoke)
    .option("--principal <name>", "revoke all certificates and tokens issued to this principal so far, listed or not")
    .option("--force", "accept an id that is not listed")
    .action((id: string | undefined, { principal, force = false }: { principal?: string; force?: boolean }) => {
      if ((id === undefined) === (principal === undefined)) throw new UsageError("give either an id from mesarch identity list or --principal NAME");
      return withClient(revoke, io, async ({ operator, done }) =>
        id === undefined
          ? done("revoke", principal!, await operator.revokePrincipal(principal!))
          : done("revoke", id, await operator.revokeIdentity(id, { force })),
      );
    });
};

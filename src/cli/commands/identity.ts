/** `mesarch identity`: list and revoke the holders of certificates. */
import { UsageError } from "../config/usage-error.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { identities, printCredentials } from "../output/credentials.ts";
import type { RevokeFlags } from "../security/revoke-access.ts";

type Options = RevokeFlags & { readonly holder?: string; readonly principal?: string; readonly force?: boolean };

export const define: Define = (command, io) => {
  const list = command.command("list").alias("ls").description("list the users, frameworks and agents that hold a certificate");
  clientCommand(list).action(() => withClient(list, io, async (client) => printCredentials(client, identities, await client.operator.identities())));
  const revoke = command
    .command("revoke [id]")
    .description("revoke a certificate and all of its renewals, or everything issued to a person or a principal");
  clientCommand(revoke)
    .option("--holder <person>", "revoke all that this person holds, in every team, and list what the person changed last; workloads keep running")
    .option("--stop-workloads", "with --holder: scale those services to 0, pause those jobs, and kill their runs and the listed one-off commands")
    .option(
      "--principal <name>",
      "revoke all certificates and tokens issued to this principal so far, listed or not; its workloads start no new tasks",
    )
    .option("--dry-run", "with --holder or --principal: only list the workloads")
    .option("--force", "accept an id that is not listed")
    .action((id: string | undefined, { holder, principal, force = false, ...flags }: Options) => {
      if ([id, holder, principal].filter((each) => each !== undefined).length !== 1)
        throw new UsageError("give either an id from mesarch identity list, --holder PERSON or --principal NAME");
      if (flags.stopWorkloads === true && holder === undefined) throw new UsageError("--stop-workloads needs --holder PERSON");
      if (flags.dryRun === true && id !== undefined) throw new UsageError("--dry-run needs --holder PERSON or --principal NAME");
      return withClient(revoke, io, async (client) => {
        if (id !== undefined) return client.done("revoke", id, await client.operator.revokeIdentity(id, { force }));
        const { revokePerson, revokePrincipal } = await import("../security/revoke-access.ts");
        return holder === undefined ? revokePrincipal(client, principal!, flags) : revokePerson(client, holder, flags);
      });
    });
};

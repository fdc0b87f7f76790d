/** `mesarch token`: creates, lists and revokes the tokens with which agents join and clients log in or authenticate. */
import { connectionOptions } from "../config/client-options.ts";
import { duration, list, path, text } from "../config/declare.ts";
import type { EtcdConfig } from "../config/etcd-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { type Grant, type Kind, KINDS, MASTER_TOKEN_LIFE_MS, readGrant, TOKEN_LIFE_MS } from "../../core/model/access/caller.ts";
import { holderError } from "../../core/model/access/holder.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { etcdConfigOf, hostEtcdOptions, hostEtcdSources } from "../host/etcd-options.ts";
import { claimsOf } from "../../security/authority.ts";
import { compileOptions } from "../options.ts";
import { printCredentials, tokens } from "../output/credentials.ts";
import { defineExchange } from "../security/token-exchange.ts";
import { findProject } from "../services/find-project.ts";

const grantableKinds: readonly Kind[] = KINDS.filter((kind) => kind !== "executor");

const tokenOptions = {
  role: list({
    doc: "Roles that the token's holder may use, for example ads,web/%; default for a framework: * and its own name",
    default: [],
    placeholder: "roles",
  }),
  user: list({
    doc: "Users that the holder may run tasks as; default: mesarch-t-NAME if the masters run with --separate-users, otherwise nobody and NAME",
    default: [],
    placeholder: "users",
  }),
  holder: text({ doc: "The person who gets the token; NAME is then that person's team", placeholder: "person" }),
  project: text({ doc: "For a deployer: the existing project or group of services that it may deploy", placeholder: "name" }),
  for: duration({ doc: "How long the token is valid; default: a day, an hour for a master, or a year for a deployer", ...TOKEN_LIFE_MS }),
  authorityKey: path({ doc: "Create the token without a master, directly from etcd with this authority key file; use it for the first admin" }),
  ...hostEtcdOptions,
};

const DEFAULT_LIFE_MS = 86_400_000;
const DEPLOYER_LIFE_MS = 365 * 86_400_000;

const SHARED_USER_WARNING =
  "warning: this framework may run tasks as nobody, and all tasks of one user can read each other's secrets; give it its own user with --user\n";

const OWN_TOKEN_NOTE = "note: this token is your own, so it ends with your login; for another person or a program, name that with --holder\n";

const sources = { env: [...Object.keys(connectionOptions), ...hostEtcdSources.env] };

export const define: Define = (command, io) => {
  const create = command
    .command("create <kind> [name]")
    .description(`print a token for a new ${grantableKinds.slice(0, -1).join(", ")} or ${grantableKinds.at(-1)}; an agent or master needs no name`);
  clientCommand(create, connectionOptions, tokenOptions).action(async (kind: string, name = "") => {
    const compiled = await compileOptions(create, { ...connectionOptions, ...tokenOptions }, io, () => [], sources);
    const { values } = compiled;
    const { holder } = values;
    const invalid = holder === undefined ? undefined : holderError(holder);
    if (invalid !== undefined) throw new UsageError(invalid);
    const grant = { ...grantOf(kind, name, values.role, values.user), ...(holder !== undefined && { holder }) };
    if ((grant.kind === "deployer") !== (values.project !== undefined))
      throw new UsageError("a deployer needs --project, and no other kind has one: mesarch token create deployer ci --project shop");
    if (values.project !== undefined) {
      if ((grant.roles ?? grant.users ?? values.authorityKey) !== undefined)
        throw new UsageError("a deployer has the roles and users of its project, and needs the masters: remove --role, --user and --authority-key");
      const createDeployer = async (client: Client): Promise<void> => {
        const project = await findProject(client, values.project!);
        io.stdout.write(`${await client.operator.createToken({ ...grant, project }, values.for ?? DEPLOYER_LIFE_MS)}\n`);
      };
      return withClient(create, io, createDeployer, tokenOptions);
    }
    const lifeMs = values.for ?? (grant.kind === "master" ? MASTER_TOKEN_LIFE_MS.default : DEFAULT_LIFE_MS);
    if (grant.kind === "master" && lifeMs > MASTER_TOKEN_LIFE_MS.max) throw new UsageError("a token for a master may be valid for one day at most");
    const print = (token: string): void => {
      const sharesUser = grant.users?.includes("nobody") ?? claimsOf(token)?.ownUser !== true;
      if (grant.kind === "framework" && sharesUser) io.stderr.write(SHARED_USER_WARNING);
      if (readGrant(claimsOf(token)?.grant ?? "")?.endsMs !== undefined) io.stderr.write(OWN_TOKEN_NOTE);
      io.stdout.write(`${token}\n`);
    };
    if (values.authorityKey !== undefined)
      return print(await createWithoutMaster(await etcdConfigOf(compiled, create, io), values.authorityKey, grant, lifeMs));
    return withClient(create, io, async ({ operator }) => print(await operator.createToken(grant, lifeMs)), tokenOptions);
  });
  defineExchange(command, io);
  const listing = command.command("list").alias("ls").description("list the tokens that have not expired");
  clientCommand(listing).action(() => withClient(listing, io, async (client) => printCredentials(client, tokens, await client.operator.tokens())));
  const revoke = command
    .command("revoke [id]")
    .description("revoke one token and the certificates obtained with it; without an id, revoke all tokens created so far, but no certificates");
  clientCommand(revoke)
    .option("--keep-certificates", "revoke only the token; certificates obtained with it remain valid")
    .option("--force", "accept an id that is not listed, or a token that agents have joined with")
    .action((id: string | undefined, options: { keepCertificates?: boolean; force?: boolean }) =>
      withClient(revoke, io, async (client) => {
        if (id !== undefined) return client.done("revoke", id, await client.operator.revokeToken(id, options));
        await client.operator.changeAuthority("revokeTokens");
        await client.done("revoke", "", "all previously created tokens are revoked");
      }),
    );
};

function grantOf(kind: string, principal: string, roles: readonly string[], users: readonly string[]): Grant {
  const known = grantableKinds.find((each) => each === kind);
  if (known === undefined) throw new UsageError(`"${kind}" must be one of ${grantableKinds.join(", ")}`);
  if (principal === "" && known === "master") return { kind: known, principal: "new-master" };
  if (principal === "" && known !== "agent") throw new UsageError(`a name is required: mesarch token create ${known} NAME`);
  return { kind: known, principal, ...(roles.length > 0 && { roles }), ...(users.length > 0 && { users }) };
}

async function createWithoutMaster(etcd: EtcdConfig, keyFile: string, grant: Grant, lifeMs: number): Promise<string> {
  const [{ etcdAccess }, { readAuthorityKey }, { createFromRegistry }] = await Promise.all([
    import("../daemons/etcd-access.ts"),
    import("../security/master-security.ts"),
    import("../security/registry-token.ts"),
  ]);
  const key = await readAuthorityKey(keyFile);
  return createFromRegistry(await etcdAccess(etcd), key, grant, lifeMs);
}

/** `mesarch login`: obtains a user certificate, for a token or through single sign-on. */
import type { Identity } from "../../security/own-identity.ts";
import { connectionOptions } from "../config/client-options.ts";
import { onOff, path, text, type Values } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { clientCommand } from "../client.ts";
import type { Define } from "../commands.ts";
import { readContexts } from "../contexts/context-file.ts";
import { saveLoginMasters } from "../contexts/login-masters.ts";
import type { Io } from "../io.ts";
import { compileOptions } from "../options.ts";
import { tokenFromInput } from "../security/token-input.ts";
import { identityPathFor, newUserIdentity } from "../security/user-identity.ts";

const loginOptions = {
  sso: onOff({ doc: "Log in through the cluster's identity provider, instead of with a token", default: false }),
  ca: path({
    doc: "For --sso: file with the output of mesarch authority certificate, by which the masters are verified; default: as at the last login",
  }),
  team: text({ doc: "For --sso: the team to act for; default: that of the first matching rule", placeholder: "name" }),
};
const options = { ...connectionOptions, ...loginOptions };
const sources = { env: Object.keys(connectionOptions) };

export const define: Define = (command, io) => {
  command.argument("[token]", "token printed by mesarch token create; default: read from standard input");
  clientCommand(command, connectionOptions, loginOptions).action(async (token: string | undefined) => {
    const { values } = await compileOptions(command, options, io, () => [], sources);
    if (values.sso && token !== undefined) throw new UsageError("--sso takes no token");
    if (!values.sso && (values.ca ?? values.team) !== undefined) throw new UsageError("--ca and --team need --sso");
    const identity = await (values.sso ? bySso(values, io) : byToken(values.masters, token, io));
    const file = newUserIdentity(values.identity, io.env, values.context);
    const { saveIdentity } = await import("../../security/identity-file.ts");
    await saveIdentity(file, identity);
    const { kind, principal, holder, endsMs } = identity.grant!;
    const name = `${kind} ${principal}${holder === undefined ? "" : `, held by ${holder}`}`;
    const life = endsMs === undefined ? "is renewed automatically as you use it" : `is valid until ${new Date(endsMs).toISOString()}`;
    io.stderr.write(`logged in as ${name}; the certificate is in ${file} and ${life}\n`);
    if (values.identity === undefined) await rememberMasters(file, values.masters, io);
  });
};

async function byToken(masters: readonly string[], argument: string | undefined, io: Io): Promise<Identity> {
  const token = argument ?? (await tokenFromInput(io, "Ask an admin to create one with mesarch token create, or log in with --sso."));
  const { enrolByToken } = await import("../../security/enrolment.ts");
  return enrolByToken(masters, token);
}

async function bySso({ masters, timeout, identity, context, ca, team }: Values<typeof options>, io: Io): Promise<Identity> {
  const [{ clusterCa }, { logInWithSso }] = await Promise.all([import("../security/cluster-ca.ts"), import("../security/sso-login.ts")]);
  return logInWithSso({ masters, ca: await clusterCa(ca, identityPathFor(identity, io.env, context)), timeoutMs: timeout }, team, io);
}

async function rememberMasters(identity: string, masters: readonly string[], { env, stderr }: Io): Promise<void> {
  await saveLoginMasters(identity, masters);
  const contexts = await readContexts(env).catch(() => undefined);
  if (contexts?.current === undefined) stderr.write(`commands now connect to ${masters.join(",")} by default\n`);
  else stderr.write(`note: commands still use the context ${contexts.current}; to use this login, run mesarch context unset\n`);
}

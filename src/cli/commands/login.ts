/** `mesarch login`: exchanges a token for a user certificate. */
import { MesarchError } from "../../util/base/errors.ts";
import { connectionOptions } from "../config/client-options.ts";
import { clientCommand } from "../client.ts";
import type { Define } from "../commands.ts";
import { readContexts } from "../contexts/context-file.ts";
import { saveLoginMasters } from "../contexts/login-masters.ts";
import type { Io } from "../io.ts";
import { compileOptions } from "../options.ts";
import { newUserIdentity } from "../security/user-identity.ts";

/** Limits how much of standard input is read as the token. */
const MAX_TOKEN_LENGTH = 16_384;
const sources = { env: Object.keys(connectionOptions) };

export const define: Define = (command, io) => {
  clientCommand(command.argument("[token]", "token printed by mesarch token create; default: read from standard input"), connectionOptions).action(
    async (argument: string | undefined) => {
      const { values } = await compileOptions(command, connectionOptions, io, () => [], sources);
      const token = argument ?? (await tokenFrom(io));
      const [{ enrolByToken }, { saveIdentity }] = await Promise.all([
        import("../../security/enrolment.ts"),
        import("../../security/identity-file.ts"),
      ]);
      const identity = await enrolByToken(values.masters, token);
      const path = newUserIdentity(values.identity, io.env, values.context);
      await saveIdentity(path, identity);
      const { kind, principal, holder } = identity.grant!;
      const name = `${kind} ${principal}${holder === undefined ? "" : `, held by ${holder}`}`;
      io.stderr.write(`logged in as ${name}; the certificate is in ${path} and is renewed automatically as you use it\n`);
      if (values.identity === undefined) await rememberMasters(path, values.masters, io);
    },
  );
};

async function rememberMasters(identity: string, masters: readonly string[], { env, stderr }: Io): Promise<void> {
  await saveLoginMasters(identity, masters);
  const contexts = await readContexts(env).catch(() => undefined);
  if (contexts?.current === undefined) stderr.write(`commands now connect to ${masters.join(",")} by default\n`);
  else stderr.write(`note: commands still use the context ${contexts.current}; to use this login, run mesarch context unset\n`);
}

async function tokenFrom({ stdin, stderr }: Io): Promise<string> {
  if (stdin.isTTY) stderr.write("token: ");
  let text = "";
  for await (const part of stdin.read()) {
    text += Buffer.from(part).toString();
    if (text.includes("\n") || text.length > MAX_TOKEN_LENGTH) break;
  }
  if (text.trim() === "")
    throw new MesarchError("invalid", "no token was given", { remedy: "Ask an admin to create one with mesarch token create." });
  return text.trim();
}

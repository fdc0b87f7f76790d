/** Lets commands authenticate with the deploy token in `MESARCH_TOKEN`, without a login. */
import { readGrant } from "../../core/model/access/caller.ts";
import type { BearerToken } from "../../sdk/delegation/api-client.ts";
import type { ClientConfig } from "../config/client-options.ts";
import type { Environment } from "./user-identity.ts";

/** Returns undefined if an identity is named, or if the variable has another kind of token, such as one for `mesarch join`. */
export async function deployToken(
  { masters, identity }: Pick<ClientConfig, "masters" | "identity">,
  env: Environment,
): Promise<BearerToken | undefined> {
  const given = env["MESARCH_TOKEN"]?.trim();
  if (!given || identity) return undefined;
  const [{ claimsOf }, { fetchTokenCa }, { readToken }] = await Promise.all([
    import("../../security/authority.ts"),
    import("../../security/enrolment.ts"),
    import("./join-token.ts"),
  ]);
  const token = await readToken(given, "MESARCH_TOKEN", "deployer").catch(() => "");
  if (readGrant(claimsOf(token)?.grant ?? "")?.kind !== "deployer") return undefined;
  return { token, ca: await fetchTokenCa(masters, token) };
}

/** `mesarch login --sso`: lets the user confirm a login at the cluster's issuer, and exchanges the ID token for a certificate. */
import type { Identity } from "../../security/own-identity.ts";
import { fetchLoginSettings, logIn, type SsoCluster } from "../../security/sso/client.ts";
import type { Io } from "../io.ts";
import { idTokenByDeviceFlow } from "./device-flow.ts";

export async function logInWithSso(cluster: SsoCluster, team: string | undefined, { stderr }: Io): Promise<Identity> {
  const idToken = await idTokenByDeviceFlow(await fetchLoginSettings(cluster), ({ url, code }) =>
    stderr.write(`To log in, open this link in a browser, and confirm the code ${code}:\n\n  ${url}\n\n`),
  );
  const { identity, otherTeams } = await logIn(cluster, idToken, team);
  if (team === undefined && otherTeams.length > 0) stderr.write(`note: with --team, you can also log in for ${otherTeams.join(", ")}\n`);
  return identity;
}

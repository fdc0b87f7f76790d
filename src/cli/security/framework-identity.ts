/** Only frameworks may launch tasks, so an admin who runs a task obtains a framework certificate for the same principal. */
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";
import { enrolByToken } from "../../security/enrolment.ts";
import { loadIdentity } from "../../security/identity-file.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { accountName } from "../../util/files/account-name.ts";
import type { SchedulerOptions } from "../../sdk/scheduler/scheduler.ts";

const TOKEN_LIFETIME_MS = 60_000;

export interface FrameworkIdentityRequest {
  readonly masters: readonly string[];
  /** Path of the user's identity file. */
  readonly identity: string | undefined;
  readonly role: string;
  /** The user that the task runs as. If undefined, it runs as the current user or the agent's. */
  readonly user?: string | undefined;
}

/** Returns undefined unless the user is an admin: other users either need no such certificate or may not obtain one. */
export async function frameworkCredentials(operator: OperatorClient, request: FrameworkIdentityRequest): Promise<SchedulerOptions["credentials"]> {
  const own = request.identity === undefined ? undefined : loadIdentity(request.identity);
  if (own?.grant?.kind !== "admin") return undefined;
  const material = await enrollFramework(operator, own.grant.principal, request);
  return identityCredentials({ material: () => material, server: "master" });
}

/** Returns the user that `--separate-users` assigns to this identity. Asks the masters only if it could have one. */
export async function tenantUserOf(operator: OperatorClient, identity: string | undefined): Promise<string | undefined> {
  const grant = identity === undefined ? undefined : loadIdentity(identity)?.grant;
  if (grant?.kind !== "framework" || grant.users !== undefined) return undefined;
  return (await operator.status()).tenantUser;
}

/** Obtains a framework certificate for the admin that `operator` authenticates as. Creates a token unless one is given. */
export async function enrollFramework(
  operator: OperatorClient,
  principal: string,
  request: Omit<FrameworkIdentityRequest, "identity">,
  token?: string,
): Promise<TlsMaterial> {
  const users = request.user === undefined ? [...new Set(["root", accountName()])] : [request.user];
  const grant = { kind: "framework", principal, roles: [request.role], users } as const;
  const { key, chain: cert, authorities: ca } = await enrolByToken(request.masters, token ?? (await operator.createToken(grant, TOKEN_LIFETIME_MS)));
  return { key, cert, ca };
}

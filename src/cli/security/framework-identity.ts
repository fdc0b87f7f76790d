/** Only frameworks launch tasks: an admin who runs something is given the certificate of one, with its own name. */
import { identityCredentials } from "../../identity/channel-credentials.ts";
import { enrolByToken } from "../../identity/enrolment.ts";
import { loadIdentity } from "../../identity/identity-file.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import type { SchedulerOptions } from "../../sdk/scheduler/scheduler.ts";

const TOKEN_MS = 60_000;

export interface Wanted {
  readonly masters: readonly string[];
  /** File of the user's identity. */
  readonly identity: string | undefined;
  readonly role: string;
  /** Undefined: as the agent. */
  readonly user?: string | undefined;
}

/** Undefined for who needs none, or may not have it. */
export async function frameworkCredentials(operator: OperatorClient, wanted: Wanted): Promise<SchedulerOptions["credentials"]> {
  const own = wanted.identity === undefined ? undefined : loadIdentity(wanted.identity);
  if (own?.grant?.kind !== "admin") return undefined;
  const grant = { kind: "framework", principal: own.grant.principal, roles: [wanted.role], users: [wanted.user ?? "root"] } as const;
  const { key, chain: cert, authorities: ca } = await enrolByToken(wanted.masters, await operator.createToken(grant, TOKEN_MS));
  const material = { key, cert, ca };
  return identityCredentials({ material: () => material, server: "master" });
}

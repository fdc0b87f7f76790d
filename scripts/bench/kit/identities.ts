/** Identities for a benchmark cluster that requires authentication. */
import { userInfo } from "node:os";
import { join } from "node:path";
import type { MasterSecurity } from "../../../src/master/assembly/security.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { Authority } from "../../../src/security/authority.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { saveIdentity } from "../../../src/security/identity-file.ts";
import { StoredIdentity } from "../../../src/security/stored-identity.ts";
import type { Grant } from "../../../src/core/model/access/caller.ts";

/** The contents of the masters' key file. It encrypts only the tasks of a benchmark. */
export const AUTHORITY_KEY = "the key file of a benchmark cluster";

const grants = {
  master: { kind: "master", principal: "masters" },
  agent: { kind: "agent", principal: "agents" },
  framework: { kind: "framework", principal: "load", roles: ["*", "long", "short"], users: [userInfo().username] },
  admin: { kind: "admin", principal: "bench" },
} as const satisfies Readonly<Record<string, Grant>>;

export type Role = keyof typeof grants | `agent-${number}`;

/** Writes one identity file per role, and one for each further principal of agents. */
export async function makeIdentities(directory: string, agentPrincipals: number = 0): Promise<void> {
  const authority = await Authority.open(await Authority.next(undefined, "bench", Date.now()), "bench");
  const agents = Array.from({ length: agentPrincipals }, (_, i): [Role, Grant] => [`agent-${i}`, { kind: "agent", principal: `agents-${i}` }]);
  for (const [role, grant] of [...Object.entries(grants), ...agents]) {
    const { key, request } = await makeRequest();
    const chain = await authority.issue(request, grant, ["127.0.0.1"], Date.now());
    await saveIdentity(identityFile(directory, role as Role), { key, chain, authorities: authority.trusted });
  }
}

export function identityFile(directory: string, role: Role): string {
  return join(directory, `${role}.pem`);
}

/** Security settings for a master or agent with this identity file. They require TLS and authentication. */
export function securedBy(file: string): MasterSecurity {
  const { material } = new StoredIdentity({ path: file });
  const server = { tls: { material, isOptional: false }, callerOf: authentication({ isRequired: true }) };
  return { server, material, isRequired: true, authority: undefined, [Symbol.dispose]: () => {} };
}

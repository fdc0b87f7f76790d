/** Rejects callers without credentials. The masters would accept them while they run with `--no-require-security`. */
import { MesarchError, type User, type UserCredentials, type Users } from "../../sdk/index.ts";
import { AUTHENTICATION_REQUIRED } from "../../core/model/access/authentication-required.ts";

type Authenticator = Pick<Users, "authenticate" | "authenticateAgent">;

export function withoutAnonymous(users: Authenticator): Authenticator {
  return {
    authenticate: (credentials) => (isAnonymous(credentials) ? reject() : users.authenticate(credentials)),
    authenticateAgent: (credentials) => (isAnonymous(credentials) ? reject() : users.authenticateAgent(credentials)),
  };
}

function isAnonymous({ authorization, certificates = [] }: UserCredentials): boolean {
  return authorization === undefined && certificates.length === 0;
}

function reject(): Promise<User> {
  return Promise.reject(new MesarchError("unauthenticated", AUTHENTICATION_REQUIRED.message, { remedy: AUTHENTICATION_REQUIRED.remedy }));
}

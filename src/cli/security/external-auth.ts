/** Loads the external credentials that a master or agent is configured to accept: passwords, and JWTs of other issuers. */
import type { AuthenticationOptions, Credential } from "../../security/authentication.ts";
import { watchFiles, type ReloadContext } from "../daemons/watch-files.ts";
import { readPasswords } from "./given-passwords.ts";
import { type JwtOptions, type ReadJwtDefaults, startJwtVerifier } from "./jwt-verifier.ts";

export interface ExternalAuthOptions extends JwtOptions {
  readonly credentials?: string | undefined;
  readonly httpCredentials?: string | undefined;
}

export type ExternalAuth = Required<Pick<AuthenticationOptions, "credentials" | "tokens">> & Disposable;

/** Returns undefined if none are configured. Rejects with `ConfigError` if a file is unusable. A JWKS server need not be reachable yet. */
export async function loadExternalAuth(
  config: ExternalAuthOptions,
  reloadContext: ReloadContext,
  readJwtDefaults: ReadJwtDefaults = () => undefined,
): Promise<ExternalAuth | undefined> {
  const { credentials, httpCredentials = credentials, jwtKeys } = config;
  if (httpCredentials === undefined && jwtKeys === undefined) return undefined;
  const option = credentials === undefined ? "http-credentials" : "credentials";
  const passwords = { what: `the passwords in --${option}`, read: () => readPasswords(option, httpCredentials!) };
  const none = new Map<string, Credential>();
  const currentPasswords: () => ReadonlyMap<string, Credential> =
    httpCredentials === undefined ? () => none : await watchFiles(passwords, reloadContext);
  const basicAuth = { credentials: currentPasswords };
  if (jwtKeys === undefined) return { ...basicAuth, tokens: [], [Symbol.dispose]: () => {} };
  const verifier = await startJwtVerifier({ ...config, jwtKeys }, reloadContext, readJwtDefaults);
  return { ...basicAuth, tokens: [(token) => verifier.read(token)], [Symbol.dispose]: () => verifier[Symbol.dispose]() };
}

/** Who may come with a password or with a token of others, as the options of a master or agent say. */
import type { AuthenticationOptions, Credential } from "../../identity/authentication.ts";
import { readAgain, type Reader } from "../daemons/read-again.ts";
import { readPasswords } from "./given-passwords.ts";
import { type JwtOptions, startJwtVerifier } from "./jwt-verifier.ts";

export interface GivenGuests extends JwtOptions {
  readonly credentials?: string | undefined;
  readonly httpCredentials?: string | undefined;
}

export type Guests = Required<Pick<AuthenticationOptions, "credentials" | "tokens">> & Disposable;

/** Undefined: there are none. Rejects with `ConfigError` for files that cannot be used; a server of keys may answer later. */
export async function givenGuests(config: GivenGuests, reader: Reader): Promise<Guests | undefined> {
  const { credentials, httpCredentials = credentials, jwtKeys } = config;
  if (httpCredentials === undefined && jwtKeys === undefined) return undefined;
  const option = credentials === undefined ? "http-credentials" : "credentials";
  const passwords = { what: `the passwords in --${option}`, read: () => readPasswords(option, httpCredentials!) };
  const known: () => ReadonlyMap<string, Credential> = httpCredentials === undefined ? () => new Map() : await readAgain(passwords, reader);
  const people = { credentials: known };
  if (jwtKeys === undefined) return { ...people, tokens: [], [Symbol.dispose]: () => {} };
  const foreign = await startJwtVerifier({ ...config, jwtKeys }, reader);
  return { ...people, tokens: [(token) => foreign.read(token)], [Symbol.dispose]: () => foreign[Symbol.dispose]() };
}

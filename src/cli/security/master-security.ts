/** Sets up a master's own identity and its authentication of callers, with the cluster's CA or with operator-provided certificates. */
import { hostname } from "node:os";
import { systemClock } from "../../util/async/clock.ts";
import { memoized } from "../../util/base/memoized.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { ConfigError } from "../config/compile.ts";
import type { MasterConfig } from "../config/master-options.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import { authentication, type Credential } from "../../security/authentication.ts";
import { ClusterAuthority } from "../../security/cluster-authority.ts";
import { SessionTokens } from "../../security/sessions/session-tokens.ts";
import type { EndedSessions } from "../../wire/gen/mesarch/v1/credentials.ts";
import { revocationSigner } from "../../security/revocation-signer.ts";
import { KeyFileSeal } from "../../security/key-file-seal.ts";
import type { MasterSecurity } from "../../master/assembly/security.ts";
import { etcdAccessForJoins } from "../daemons/etcd-upkeep.ts";
import { loadExternalAuth } from "./external-auth.ts";
import type { ReadJwtDefaults } from "./jwt-verifier.ts";
import { startSingleSignOn } from "./load-sso.ts";
import { tlsExpiryWarnings, loadTlsFiles } from "./tls-files.ts";
import { advertisedHost, advertisedIp } from "../../util/net/own-address.ts";
import type { ReloadContext } from "../daemons/watch-files.ts";
import type { Revocations } from "../../core/model/access/revocations.ts";
import { loadCertificates, loadJose } from "../../security/lazy-modules.ts";

const MIN_KEY_LENGTH = 32;

/** Returns undefined if neither TLS nor authentication is configured. Rejects with `ConfigError` if a file is unusable. */
export async function masterSecurity(
  config: MasterConfig,
  policy: Policy,
  reloadContext: ReloadContext,
  readJwtDefaults?: ReadJwtDefaults,
): Promise<MasterSecurity | undefined> {
  const { authorityKey, requireSecurity: isRequired = false, resetAuthority: mayReset, name: master } = config;
  const configuredTls = await loadTlsFiles(config, reloadContext);
  const external = await loadExternalAuth(config, reloadContext, readJwtDefaults);
  if (external !== undefined) {
    const grantsOf = memoized((all: ReadonlyMap<string, Credential>) => new Map([...all].map(([principal, { grant }]) => [principal, grant])));
    Object.defineProperty(policy, "passwordGrants", { enumerable: true, get: () => grantsOf(external.credentials()) });
  }
  // Load these modules now, because the installed package may be replaced before they are first needed for a certificate or a token.
  await Promise.all([authorityKey !== undefined && loadCertificates(), (authorityKey ?? configuredTls ?? external) !== undefined && loadJose()]);
  let ended = (): EndedSessions | undefined => undefined;
  const useEndedSessions = (current: typeof ended): void => void (ended = current);
  const sessionOptions = { isRequired, clock: systemClock, credentials: external?.credentials, ended: () => ended() };
  if (authorityKey === undefined && configuredTls === undefined) {
    if (external === undefined) return undefined;
    const sessions = new SessionTokens(sessionOptions);
    const server = { callerOf: authentication({ isRequired, ...external, tokens: [sessions.read, ...external.tokens] }) };
    return { ...external, server, material: undefined, isRequired, authority: undefined, sessions, useEndedSessions };
  }
  const hosts = [...new Set([advertisedHost(config), advertisedIp(config), hostname(), "localhost", "127.0.0.1"])];
  const keyFile = authorityKey && (await readAuthorityKey(authorityKey));
  const previousKeyFile = config.previousAuthorityKey && (await readAuthorityKey(config.previousAuthorityKey, "previous-authority-key"));
  const sso = config.sso === undefined ? undefined : await startSingleSignOn(config.sso, reloadContext);
  const authority =
    keyFile === undefined || keyFile === ""
      ? undefined
      : new ClusterAuthority({
          keyFile,
          mayReset,
          master,
          hosts,
          policy,
          sso,
          etcdAccess: etcdAccessForJoins(config),
          clock: systemClock,
          log: reloadContext.log,
        });
  const material = configuredTls ?? (() => authority!.material());
  const sessions = new SessionTokens({ ...sessionOptions, material, keyFile });
  const tokens = [sessions.read, ...(authority === undefined ? [] : [(token: string) => authority.read(token)]), ...(external?.tokens ?? [])];
  let revocations = (): Revocations | undefined => undefined;
  const callerOf = authentication({ isRequired, ...external, tokens, material, revocations: () => revocations() });
  const dispose = (): void => {
    authority?.[Symbol.dispose]();
    sso?.[Symbol.dispose]();
    external?.[Symbol.dispose]();
  };
  const seal = keyFile ? await KeyFileSeal.of(keyFile, previousKeyFile) : undefined;
  const serverSecurity = { tls: { material, isOptional: !isRequired }, callerOf };
  return {
    server: serverSecurity,
    material,
    isRequired,
    authority,
    sessions,
    useEndedSessions,
    useRevocations: (current) => void (revocations = current),
    ...(seal && { seal, revocationSigner: revocationSigner(seal.keyFor("revocations")) }),
    ...(configuredTls && { doubts: () => tlsExpiryWarnings(configuredTls()) }),
    [Symbol.dispose]: dispose,
  };
}

export async function readAuthorityKey(path: string, option: string = "authority-key"): Promise<string> {
  const text = await readBounded(path).then(String, (error: unknown) => {
    throw new ConfigError([`${option}: ${path} cannot be read: ${fileTrouble(error)}`]);
  });
  // The whole text is the key, which may begin with "#". A file of comments or zeros is a placeholder that anyone can guess.
  if (
    /^\0+$/.test(text) ||
    (text.trim() !== "" &&
      text
        .trim()
        .split(/[\r\n]+/)
        .every((line) => /^\s*(?:$|(?:#+|\/\/|;)(?:\s|$))/.test(line)))
  ) {
    throw new ConfigError([`${option}: ${path} contains no key: generate it with mesarch authority key`]);
  }
  if (text.trim().length < MIN_KEY_LENGTH) {
    throw new ConfigError([
      `${option}: ${path} has fewer than ${MIN_KEY_LENGTH} characters, so it could be guessed: generate it with mesarch authority key`,
    ]);
  }
  return text;
}

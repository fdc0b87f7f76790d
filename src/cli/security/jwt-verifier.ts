/** Builds the verifier of external JWTs from the --jwt-… options of a master or agent. */
import { systemClock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { ConfigError } from "../config/compile.ts";
import { ForeignTokens } from "../../security/foreign-tokens.ts";
import { type ClaimMapping, readClaimRules } from "../../security/jwt-claims.ts";
import { fetchKeys } from "../../security/key-server.ts";
import { loadFileOption, loadJsonOption } from "../daemons/json-option.ts";
import { RELOAD_INTERVAL_MS, type ReloadContext } from "../daemons/watch-files.ts";

export interface JwtOptions {
  readonly jwtKeys?: string | undefined;
  readonly jwtKeysTokenFile?: string | undefined;
  readonly jwtIssuer?: readonly string[] | undefined;
  readonly jwtAudience?: readonly string[] | undefined;
  readonly jwtSubjects?: readonly string[] | undefined;
  readonly jwtPrincipalClaim?: string | undefined;
  readonly jwtPrincipalPrefix?: string | undefined;
  readonly jwtClaimRules?: string | undefined;
}

/** The settings of the cluster that apply to the holders of JWTs. */
export interface JwtDefaults {
  /** False in a cluster that a release up to 0.9.0 has created. */
  readonly prefixesJwts?: boolean | undefined;
  readonly separatesUsers?: boolean | undefined;
}

/** Returns undefined until the daemon knows its cluster. */
export type ReadJwtDefaults = () => JwtDefaults | undefined;

/** The prefix of a daemon without --jwt-principal-prefix. */
export function defaultPrefix(defaults: JwtDefaults | undefined): string | undefined {
  return defaults?.prefixesJwts === true ? "jwt:" : undefined;
}

/** Rejects with `ConfigError` if a file cannot be used. A key server that is down is only logged, and retried. */
export async function startJwtVerifier(
  options: JwtOptions & { readonly jwtKeys: string },
  { log, onHangup }: ReloadContext,
  readDefaults: ReadJwtDefaults,
): Promise<ForeignTokens> {
  const { jwtKeys, jwtKeysTokenFile, jwtClaimRules } = options;
  const isServer = /^https?:/.test(jwtKeys);
  await readBearerToken(jwtKeysTokenFile);
  const source = isServer
    ? { read: async () => fetchKeys(jwtKeys, { bearerToken: await readBearerToken(jwtKeysTokenFile) }) }
    : { read: () => loadFileOption("jwt-keys", jwtKeys), refreshMs: RELOAD_INTERVAL_MS };
  const verifier = new ForeignTokens({
    ...source,
    issuers: options.jwtIssuer ?? [],
    audiences: options.jwtAudience,
    subjects: options.jwtSubjects,
    principalClaim: options.jwtPrincipalClaim,
    rules: jwtClaimRules === undefined ? undefined : await loadJsonOption("jwt-claim-rules", jwtClaimRules, readClaimRules),
    clusterMapping: () => clusterMapping(options, readDefaults()),
    clock: systemClock,
    log,
  });
  const started = verifier.start();
  onHangup(() => void verifier.start().catch(verifier.warn));
  if (isServer) started.catch(verifier.warn);
  else
    await started.catch((error: Error) => {
      verifier[Symbol.dispose]();
      throw error instanceof ConfigError ? error : new ConfigError([`jwt-keys: ${jwtKeys}: ${error.message}`]);
    });
  return verifier;
}

/** A guess would give a token the name of another principal, so a daemon that does not know its cluster accepts none. */
function clusterMapping(options: JwtOptions, defaults: JwtDefaults | undefined): ClaimMapping {
  if (defaults === undefined && options.jwtPrincipalPrefix === undefined)
    throw new MesarchError("unavailable", "this daemon accepts JWTs only after it has reached its cluster; try again");
  const prefix = options.jwtPrincipalPrefix ?? defaultPrefix(defaults);
  return { principalPrefix: prefix === "none" ? undefined : prefix, separatesUsers: defaults?.separatesUsers };
}

/** The file is read for each request, because Kubernetes rotates it. Errors never quote its content. */
async function readBearerToken(path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined;
  const token = (await loadFileOption("jwt-keys-token-file", path)).trim();
  if (!/^[\x21-\x7e]+$/.test(token)) throw new ConfigError([`jwt-keys-token-file: ${path} must contain one token, in ASCII and without spaces`]);
  return token;
}

/** Builds the verifier of external JWTs from the --jwt-… options of a master or agent. */
import { systemClock } from "../../util/async/clock.ts";
import { ConfigError } from "../config/compile.ts";
import { ForeignTokens } from "../../security/foreign-tokens.ts";
import { readClaimRules } from "../../security/jwt-claims.ts";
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
  readonly separateUsers?: boolean | undefined;
}

/** Rejects with `ConfigError` if a file cannot be used. A key server that is down is only logged, and retried. */
export async function startJwtVerifier(options: JwtOptions & { readonly jwtKeys: string }, { log, onHangup }: ReloadContext): Promise<ForeignTokens> {
  const { jwtKeys, jwtKeysTokenFile, jwtClaimRules } = options;
  const isServer = /^https?:/.test(jwtKeys);
  await readBearerToken(jwtKeysTokenFile);
  const source = isServer
    ? { read: async () => fetchKeys(jwtKeys, { bearerToken: await readBearerToken(jwtKeysTokenFile) }) }
    : { read: () => loadFileOption("jwt-keys", jwtKeys), refreshMs: RELOAD_INTERVAL_MS };
  const verifier = new ForeignTokens({
    ...source,
    issuers: options.jwtIssuer,
    audiences: options.jwtAudience,
    subjects: options.jwtSubjects,
    principalClaim: options.jwtPrincipalClaim,
    principalPrefix: options.jwtPrincipalPrefix,
    rules: jwtClaimRules === undefined ? undefined : await loadJsonOption("jwt-claim-rules", jwtClaimRules, readClaimRules),
    separatesUsers: options.separateUsers,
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
  const warning = jwtWarning(options);
  if (warning !== undefined) log.warn(warning);
  return verifier;
}

/** Returns undefined unless JWTs are accepted without a check of their issuer. */
export function jwtWarning({ jwtKeys, jwtIssuer }: JwtOptions): string | undefined {
  if (jwtKeys === undefined || jwtIssuer !== undefined) return undefined;
  return "JWTs of any issuer are accepted if a key of --jwt-keys signed them: set --jwt-issuer, and --jwt-subjects or --jwt-claim-rules";
}

/** The file is read for each request, because Kubernetes rotates it. Errors never quote its content. */
async function readBearerToken(path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined;
  const token = (await loadFileOption("jwt-keys-token-file", path)).trim();
  if (!/^[\x21-\x7e]+$/.test(token)) throw new ConfigError([`jwt-keys-token-file: ${path} must contain one token, in ASCII and without spaces`]);
  return token;
}

/** Sets up an agent's own identity and its authentication of callers. */
import { existsSync, readFileSync } from "node:fs";
import { workPaths } from "../../agent/checkpoint/paths.ts";
import { ConfigError } from "../config/compile.ts";
import type { AgentConfig } from "../config/agent-options.ts";
import { expiryOf } from "../../master/etcd/expiry.ts";
import { authentication, type ReadToken } from "../../security/authentication.ts";
import { certificatesOf, TokenReader } from "../../security/authority.ts";
import { StoredIdentity, loadEnrolment } from "../../security/stored-identity.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import type { AgentSecurity } from "../../agent/assembly/agent-start-options.ts";
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";
import { loadExternalAuth } from "./external-auth.ts";
import { tlsExpiryWarnings, loadTlsFiles } from "./tls-files.ts";
import { readToken } from "./join-token.ts";
import type { ReloadContext } from "../daemons/watch-files.ts";
import { RevocationsFile } from "../../agent/checkpoint/revocations-file.ts";
import { loadCertificates, loadJose } from "../../security/lazy-modules.ts";

/** Returns undefined if neither TLS nor authentication is configured. Rejects with `ConfigError` if a file is unusable. */
export async function agentSecurity(config: AgentConfig, reader: ReloadContext): Promise<AgentSecurity | undefined> {
  const { requireSecurity: isRequired = false, workDir, masters } = config;
  const configuredTls = await loadTlsFiles(config, reader);
  const revocations = await RevocationsFile.open(workPaths(workDir).revocations, reader.log);
  const external = await loadExternalAuth(config, reader, () => {
    const { clusterId, prefixesJwts } = revocations.current.version!;
    return clusterId === "" ? undefined : { prefixesJwts };
  });
  const { identity: path } = workPaths(workDir);
  const token =
    config.joinToken &&
    (await readToken(config.joinToken).catch((error: ConfigError) => {
      // An agent that has already joined needs no token, and the token file may have been removed since.
      if (!existsSync(path)) throw error;
      reader.log.info(`${error.problems.join("; ")}; this agent has joined before`);
      return undefined;
    }));
  if (configuredTls === undefined) await makeDirectory(workDir, 0o755);
  const usesStoredIdentity = configuredTls === undefined && (token !== undefined || existsSync(path));
  // Load these modules now, because the installed package may be replaced before they are first needed for a renewal or a token.
  await Promise.all([
    usesStoredIdentity && loadEnrolment(),
    usesStoredIdentity && loadCertificates(),
    (usesStoredIdentity || (configuredTls ?? external) !== undefined) && loadJose(),
  ]);
  const stored = usesStoredIdentity
    ? new StoredIdentity({
        path,
        token,
        masters: () => [...new Set([...masters, ...learnedMasters(workDir)])],
        needsKeyIdentifiers: true,
        log: reader.log,
      })
    : undefined;
  const material = configuredTls ?? stored?.material;
  if (material === undefined) {
    if (!isRequired)
      return external && { ...external, revocations, server: { callerOf: authentication({ isRequired, ...external }) }, material: undefined };
    throw new ConfigError(["require-security needs join-token at the first start, or tls-cert, tls-key and tls-ca"]);
  }
  const tls = { material, isOptional: !isRequired, isPlainFromHere: true };
  return {
    material,
    revocations,
    identity: stored,
    renewFor: (address) => stored?.renewFor(address),
    doubts: () => (configuredTls === undefined ? storedIdentityWarnings(stored!) : tlsExpiryWarnings(configuredTls())),
    server: {
      tls,
      callerOf: authentication({
        isRequired,
        ...external,
        material,
        revocations: () => revocations.current,
        tokens: [clusterTokenReader(material), ...(external?.tokens ?? [])],
      }),
    },
    [Symbol.dispose]: () => external?.[Symbol.dispose](),
  };
}

/** The configured masters may all have been replaced by the time a renewal is due. */
export function learnedMasters(workDir: string): string[] {
  try {
    return readFileSync(workPaths(workDir).masters, "utf8").match(/\S+/g) ?? [];
  } catch {
    return [];
  }
}

/** Warns if the stored certificate expires soon. It is renewed long before that, so renewal must have failed. */
function storedIdentityWarnings({ identity }: StoredIdentity): string[] {
  const expiry = identity && expiryOf({ from: identity.since, to: identity.until }, Date.now());
  return expiry === undefined ? [] : [`its certificate ${expiry}, and could not be renewed: see the agent's log`];
}

/** Verifies tokens against the CA certificates that the agent has at the time of each call. */
function clusterTokenReader(material: () => TlsMaterial | undefined): ReadToken {
  let [cached, reader] = [undefined as TlsMaterial | undefined, new TokenReader([])];
  return (token) => {
    const current = material();
    if (current !== undefined && current !== cached) [cached, reader] = [current, new TokenReader(certificatesOf(current.ca))];
    return reader.read(token, Date.now());
  };
}

/** How an agent proves who it is, and whom it believes. */
import { existsSync } from "node:fs";
import { workPaths } from "../../checkpoint/paths.ts";
import { ConfigError } from "../../config/compile.ts";
import type { AgentConfig } from "../../config/agent-options.ts";
import { expiryOf } from "../../etcd/expiry.ts";
import { authentication, type ReadToken } from "../../identity/authentication.ts";
import { certificatesOf, TokenReader } from "../../identity/authority.ts";
import { KeptIdentity, loadEnrolment } from "../../identity/kept-identity.ts";
import { makeDirectory } from "../../files/make-directory.ts";
import type { AgentSecurity } from "../../agent/assembly/agent-start-options.ts";
import type { TlsMaterial } from "../../ports/door-security.ts";
import { givenGuests } from "./given-guests.ts";
import { doubtsOf, givenTls } from "./given-tls.ts";
import { readToken } from "./join-token.ts";
import type { Reader } from "../daemons/read-again.ts";
import { RevocationsFile } from "../../checkpoint/revocations-file.ts";
import { loadCertificates, loadJose } from "../../identity/lazy-modules.ts";

/** Undefined: connections are plain, and nobody is asked who it is. Rejects with `ConfigError` for files that cannot be used. */
export async function agentSecurity(config: AgentConfig, reader: Reader): Promise<AgentSecurity | undefined> {
  const { requireSecurity: isRequired, workDir, masters } = config;
  const given = await givenTls(config, reader);
  const guests = await givenGuests(config, reader);
  const { identity: path } = workPaths(workDir);
  const token =
    config.joinToken &&
    (await readToken(config.joinToken).catch((error: ConfigError) => {
      // Whoever has joined needs none, and its file may have been removed since.
      if (!existsSync(path)) throw error;
      reader.log.info(`${error.problems.join("; ")}; this agent has joined before`);
      return undefined;
    }));
  if (given === undefined) await makeDirectory(workDir, 0o755);
  const isKept = given === undefined && (token !== undefined || existsSync(path));
  // Now, because the package may be replaced before the first renewal or token.
  await Promise.all([isKept && loadEnrolment(), isKept && loadCertificates(), (isKept || (given ?? guests) !== undefined) && loadJose()]);
  const kept = isKept ? new KeptIdentity({ path, token, masters: () => masters, needsKeyIdentifiers: true, log: reader.log }) : undefined;
  const material = given ?? kept?.material;
  if (material === undefined) {
    if (!isRequired) return guests && { ...guests, door: { callerOf: authentication({ isRequired, ...guests }) }, material: undefined };
    throw new ConfigError(["require-security needs join-token at the first start, or tls-cert, tls-key and tls-ca"]);
  }
  const tls = { material, isOptional: !isRequired, isPlainFromHere: true };
  const revocations = await RevocationsFile.open(workPaths(workDir).revocations, reader.log);
  return {
    material,
    revocations,
    doubts: () => (given === undefined ? doubtsOfKept(kept!) : doubtsOf(given())),
    door: {
      tls,
      callerOf: authentication({
        isRequired,
        ...guests,
        material,
        revocations: () => revocations.current,
        tokens: [tokensBy(material), ...(guests?.tokens ?? [])],
      }),
    },
    [Symbol.dispose]: () => guests?.[Symbol.dispose](),
  };
}

/** It is renewed long before it expires, unless that fails. */
function doubtsOfKept({ identity }: KeptIdentity): string[] {
  const expiry = identity && expiryOf({ from: identity.since, to: identity.until }, Date.now());
  return expiry === undefined ? [] : [`its certificate ${expiry}, and could not be renewed: see the agent's log`];
}

/** Those of the cluster's authorities, as they are known by then. */
function tokensBy(material: () => TlsMaterial | undefined): ReadToken {
  let [used, reader] = [undefined as TlsMaterial | undefined, new TokenReader([])];
  return (token) => {
    const now = material();
    if (now !== undefined && now !== used) [used, reader] = [now, new TokenReader(certificatesOf(now.ca))];
    return reader.read(token, Date.now());
  };
}

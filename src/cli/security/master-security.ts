/** How a master proves who it is, and whom it believes: by the cluster's own authority, or by certificates that it is given. */
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { systemClock } from "../../async/clock.ts";
import { fileTrouble } from "../../base/file-errors.ts";
import { ConfigError } from "../../config/compile.ts";
import type { MasterConfig } from "../../config/master-options.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import { authentication } from "../../identity/authentication.ts";
import { ClusterAuthority } from "../../identity/cluster-authority.ts";
import { KeyFileSeal } from "../../identity/key-file-seal.ts";
import type { MasterSecurity } from "../../master/assembly/security.ts";
import { givenGuests } from "./given-guests.ts";
import { doubtsOf, givenTls } from "./given-tls.ts";
import { advertisedHost, advertisedIp } from "../../egress/own-address.ts";
import type { Reader } from "../daemons/read-again.ts";
import type { Revocations } from "../../model/revocations.ts";
import { loadCertificates, loadJose } from "../../identity/lazy-modules.ts";

const SHORTEST_KEY = 32;

/** Undefined: connections are plain, and nobody is asked who it is. Rejects with `ConfigError` for files that cannot be used. */
export async function masterSecurity(config: MasterConfig, policy: Policy, reader: Reader): Promise<MasterSecurity | undefined> {
  const { authorityKey, requireSecurity: isRequired, resetAuthority: mayReset, name: master } = config;
  const given = await givenTls(config, reader);
  const guests = await givenGuests(config, reader);
  // Now, because the package may be replaced before the first certificate or token.
  await Promise.all([authorityKey !== undefined && loadCertificates(), (authorityKey ?? given ?? guests) !== undefined && loadJose()]);
  if (authorityKey === undefined && given === undefined) {
    if (guests === undefined) return undefined;
    return { ...guests, door: { callerOf: authentication({ isRequired, ...guests }) }, material: undefined, isRequired, authority: undefined };
  }
  const hosts = [...new Set([advertisedHost(config), advertisedIp(config), hostname(), "localhost", "127.0.0.1"])];
  const keyFile = authorityKey && (await readAuthorityKey(authorityKey));
  const authority =
    keyFile === undefined || keyFile === ""
      ? undefined
      : new ClusterAuthority({ keyFile, mayReset, master, hosts, policy, clock: systemClock, log: reader.log });
  const material = given ?? (() => authority!.material());
  const tokens = [...(authority === undefined ? [] : [(token: string) => authority.read(token)]), ...(guests?.tokens ?? [])];
  let revocations = (): Revocations | undefined => undefined;
  const callerOf = authentication({ isRequired, ...guests, tokens, material, revocations: () => revocations() });
  const dispose = (): void => {
    authority?.[Symbol.dispose]();
    guests?.[Symbol.dispose]();
  };
  const door = { tls: { material, isOptional: !isRequired }, callerOf };
  return {
    door,
    material,
    isRequired,
    authority,
    useRevocations: (current) => void (revocations = current),
    ...(keyFile && { seal: await KeyFileSeal.of(keyFile) }),
    ...(given && { doubts: () => doubtsOf(given()) }),
    [Symbol.dispose]: dispose,
  };
}

export async function readAuthorityKey(path: string): Promise<string> {
  const text = await readFile(path, "utf8").catch((error: unknown) => {
    throw new ConfigError([`authority-key: ${path} cannot be read: ${fileTrouble(error)}`]);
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
    throw new ConfigError([`authority-key: ${path} contains no key: generate it with mesarch authority key`]);
  }
  if (text.trim().length < SHORTEST_KEY) {
    throw new ConfigError([
      `authority-key: ${path} has fewer than ${SHORTEST_KEY} characters, so it could be guessed: generate it with mesarch authority key`,
    ]);
  }
  return text;
}

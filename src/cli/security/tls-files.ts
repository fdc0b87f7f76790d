/** Loads operator-provided certificates, and reloads them when they are renewed. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { ConfigError } from "../config/compile.ts";
import { expiryWarnings, validities } from "../../master/etcd/expiry.ts";
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";
import { certificatePemError, keyPemError } from "./client-tls.ts";
import { watchFiles, type ReloadContext } from "../daemons/watch-files.ts";

export interface TlsFileOptions {
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
  readonly tlsCa?: string | undefined;
}

/** Returns a getter for the current certificates, or undefined if none are configured. Rejects with `ConfigError` if they are unusable. */
export async function loadTlsFiles(
  { tlsCert, tlsKey, tlsCa }: TlsFileOptions,
  reloadContext: ReloadContext,
): Promise<(() => TlsMaterial) | undefined> {
  if (tlsCert === undefined || tlsKey === undefined || tlsCa === undefined) return undefined;
  const logged = new Set<string>();
  const read = async (): Promise<TlsMaterial> => {
    const [cert, key, ca] = await Promise.all([
      readPem("tls-cert", tlsCert, certificatePemError),
      readPem("tls-key", tlsKey, keyPemError),
      readPem("tls-ca", tlsCa, certificatePemError),
    ]);
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
      throw new ConfigError([`tls-key: ${tlsKey} is not the key of the certificate in ${tlsCert} (tls-cert)`]);
    }
    for (const warning of tlsExpiryWarnings({ cert, ca })) {
      if (!logged.has(warning)) reloadContext.log.warn(warning);
      logged.add(warning);
    }
    return { cert, key, ca };
  };
  return watchFiles({ what: "the certificates of this process", read }, reloadContext);
}

/** Returns a warning for each certificate that expires soon. */
export function tlsExpiryWarnings({ cert, ca }: Pick<TlsMaterial, "cert" | "ca">): string[] {
  return expiryWarnings(validities({ ca: Buffer.from(ca), certificate: Buffer.from(cert) }, "tls"), Date.now());
}

async function readPem(option: string, path: string, validate: (pem: Buffer) => string | undefined): Promise<string> {
  const pem = await readBounded(path).catch((error: unknown) => {
    throw new ConfigError([`${option}: ${path} cannot be read: ${fileTrouble(error)}`]);
  });
  const problem = validate(pem);
  if (problem !== undefined) throw new ConfigError([`${option}: ${path} cannot be used: ${problem}`]);
  return pem.toString("utf8");
}

/** Certificates that operators bring themselves, read again when they are renewed. */
import { readFile } from "node:fs/promises";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { fileTrouble } from "../../base/file-errors.ts";
import { ConfigError } from "../../config/compile.ts";
import { expiryDoubts, validities } from "../../etcd/expiry.ts";
import type { TlsMaterial } from "../../ports/door-security.ts";
import { certificateTrouble, keyTrouble } from "./client-tls.ts";
import { readAgain, type Reader } from "../daemons/read-again.ts";

export interface GivenTls {
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
  readonly tlsCa?: string | undefined;
}

/** What returns them as they are now; undefined where none are given. Rejects with `ConfigError` where they cannot be used. */
export async function givenTls({ tlsCert, tlsKey, tlsCa }: GivenTls, reader: Reader): Promise<(() => TlsMaterial) | undefined> {
  if (tlsCert === undefined || tlsKey === undefined || tlsCa === undefined) return undefined;
  const told = new Set<string>();
  const read = async (): Promise<TlsMaterial> => {
    const [cert, key, ca] = await Promise.all([
      text("tls-cert", tlsCert, certificateTrouble),
      text("tls-key", tlsKey, keyTrouble),
      text("tls-ca", tlsCa, certificateTrouble),
    ]);
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
      throw new ConfigError([`tls-key: ${tlsKey} is not the key of the certificate in ${tlsCert} (tls-cert)`]);
    }
    for (const doubt of doubtsOf({ cert, ca })) {
      if (!told.has(doubt)) reader.log.warn(doubt);
      told.add(doubt);
    }
    return { cert, key, ca };
  };
  return readAgain({ what: "the certificates of this process", read }, reader);
}

/** What expires soon. */
export function doubtsOf({ cert, ca }: Pick<TlsMaterial, "cert" | "ca">): string[] {
  return expiryDoubts(validities({ ca: Buffer.from(ca), certificate: Buffer.from(cert) }, "tls"), Date.now());
}

async function text(option: string, path: string, trouble: (pem: Buffer) => string | undefined): Promise<string> {
  const pem = await readFile(path).catch((error: unknown) => {
    throw new ConfigError([`${option}: ${path} cannot be read: ${fileTrouble(error)}`]);
  });
  const problem = trouble(pem);
  if (problem !== undefined) throw new ConfigError([`${option}: ${path} cannot be used: ${problem}`]);
  return pem.toString("utf8");
}

/** Reads and validates the PEM files with which masters connect to etcd and ZooKeeper. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { certificatesIn } from "../../util/base/pem.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import type { ClientTls } from "../../core/model/access/client-tls.ts";

export interface ClientTlsFiles {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
}

/** `prefix` is the prefix of the option names. Each reported problem names the option, the file and the cause. */
export async function readClientTls(
  prefix: "etcd" | "zk",
  files: ClientTlsFiles,
): Promise<{ readonly tls?: ClientTls; readonly problems: readonly string[] }> {
  if (files.ca === undefined) return { problems: [] };
  const problems: string[] = [];
  const read = async (option: string, path: string, validate: (pem: Buffer) => string | undefined): Promise<Buffer> => {
    const [pem, readError] = await readBounded(path).then(
      (bytes) => [bytes, undefined] as const,
      (error: unknown) => [Buffer.alloc(0), fileTrouble(error)] as const,
    );
    const problem = readError ?? validate(pem);
    if (problem !== undefined) problems.push(`${prefix}-${option}: ${path} cannot be used: ${problem}`);
    return pem;
  };
  const ca = await read("ca", files.ca, certificatePemError);
  if (files.cert === undefined || files.key === undefined) return { tls: { ca }, problems };
  const certificate = await read("cert", files.cert, certificatePemError);
  const key = await read("key", files.key, keyPemError);
  if (problems.length === 0 && !new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key))) {
    problems.push(`${prefix}-key: ${files.key} is not the key of the certificate in ${files.cert} (${prefix}-cert)`);
  }
  return { tls: { ca, certificate, key }, problems };
}

export function certificatePemError(pem: Buffer): string | undefined {
  const certificates = certificatesIn(pem);
  // Otherwise a truncated bundle would silently lose its last certificate.
  if (isTruncated(pem)) return TRUNCATED;
  if (certificates.length === 0) return describeContent(pem);
  return certificates.every((each) => succeeds(() => new X509Certificate(each))) ? undefined : "it contains a damaged certificate";
}

export function keyPemError(pem: Buffer): string | undefined {
  const text = pem.toString("latin1");
  if (isTruncated(pem)) return TRUNCATED;
  if (!text.includes("PRIVATE KEY-----")) return describeContent(pem);
  if (/ENCRYPTED/.test(text)) return "the key is encrypted; use one without a passphrase";
  return succeeds(() => createPrivateKey(pem)) ? undefined : "its key is damaged";
}

const TRUNCATED = "it is truncated: a BEGIN line has no END line";

function isTruncated(pem: Buffer): boolean {
  const text = pem.toString("latin1");
  return text.split(/^-----BEGIN/m).length > text.split(/^-----END [^-\n]+-----/m).length;
}

/** Describes what a file contains instead of the expected PEM data. */
function describeContent(bytes: Buffer): string {
  const text = bytes.toString("latin1");
  if (text.trim() === "") return "it is empty";
  if (text.includes("PRIVATE KEY-----")) return "it is a key (were certificate and key swapped?)";
  if (text.includes("CERTIFICATE-----")) return "it is a certificate (were certificate and key swapped?)";
  if (text.includes("-\0B\0E\0G\0I\0N")) return "it is encoded in UTF-16; save it as ASCII or UTF-8";
  return bytes[0] === 0x30
    ? "it is in DER format, and PEM is required (convert it with: openssl x509 -inform der -in FILE)"
    : "it is not in PEM format";
}

function succeeds(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch {
    return false;
  }
}

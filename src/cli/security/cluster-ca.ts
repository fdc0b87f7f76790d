/** Finds the CA by which a command verifies the masters before it sends them a JWT, which does not name the CA as a cluster's token does. */
import { loadIdentity } from "../../security/identity-file.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { UsageError } from "../config/usage-error.ts";
import { certificatePemError } from "./client-tls.ts";

/** Returns the certificates in `file`, or else those that the identity of an earlier login trusts, even if that has expired. */
export async function clusterCa(file: string | undefined, identity?: string): Promise<string> {
  if (file === undefined) {
    const known = identity === undefined ? undefined : loadIdentity(identity)?.authorities;
    if (known !== undefined) return known;
    throw new UsageError("--ca is required, to verify the masters: ask an admin for the output of mesarch authority certificate");
  }
  const pem = await readBounded(file).catch((error: unknown) => {
    throw new UsageError(`--ca: ${file} cannot be read: ${fileTrouble(error)}`);
  });
  const problem = certificatePemError(pem);
  if (problem !== undefined) throw new UsageError(`--ca: ${file} cannot be used: ${problem}`);
  return pem.toString();
}

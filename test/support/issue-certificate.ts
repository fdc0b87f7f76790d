/** Issues certificates for any grant from one test CA. */
import { Authority } from "../../src/security/authority.ts";
import { makeRequest } from "../../src/security/certificates.ts";
import type { Grant } from "../../src/core/model/access/caller.ts";
import type { TlsMaterial } from "../../src/core/interfaces/server-security.ts";

export const newAuthority = async (): Promise<Authority> => Authority.open(await Authority.next(undefined, "a key file", Date.now()), "a key file");
const defaultAuthority = await newAuthority();

/** `at`: the time of issue, in Unix milliseconds. */
export async function issueCertificate(grant: Grant, at = Date.now(), authority = defaultAuthority): Promise<TlsMaterial> {
  const { key, request } = await makeRequest();
  return { key, cert: await authority.issue(request, grant, ["localhost"], at), ca: authority.trusted };
}

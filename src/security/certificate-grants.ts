/** Extracts a peer's identity from its certificate. */
import { checkServerIdentity } from "node:tls";
import type { PeerCertificate } from "../core/interfaces/server-security.ts";
import { type Grant, type Kind, KINDS, readGrant, SCHEME } from "../core/model/access/caller.ts";

/**
 * Certificates of the built-in CA carry the grant as a URI in their subject alternative names. Those of an external CA use the
 * subject: `OU` is the kind and `CN` is the principal. Returns undefined if the certificate has neither form.
 */
export function grantOf({ subjectaltname = "", subject }: PeerCertificate): Grant | undefined {
  const uri = urisIn(subjectaltname).find((each) => each.startsWith(SCHEME));
  if (uri !== undefined) return readGrant(uri);
  const { CN, OU } = (subject ?? {}) as { readonly CN?: unknown; readonly OU?: unknown };
  const [names, units] = [CN, OU].map((given) => (Array.isArray(given) ? (given as string[]) : [String(given ?? "")]));
  const kind = KINDS.find((each) => each !== "deployer" && units!.includes(each));
  return kind === undefined || names![0] === "" ? undefined : { kind, principal: names![0]! };
}

/** Extracts the URIs from a list of subject alternative names. Node JSON-quotes a name that contains a comma, an apostrophe or a quote. */
export function urisIn(names: string): string[] {
  const all = names.matchAll(/(?:^|, )([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)/gy);
  return [...all].flatMap(([, type, name = ""]) => (type !== "URI" ? [] : name.startsWith('"') ? String(JSON.parse(name)) : name));
}

/** Returns a TLS check that the server has the expected kind, whatever its address. A certificate without a grant is checked by host name. */
export function expectServer(kind: Kind): typeof checkServerIdentity {
  return (host, certificate) => {
    const grant = grantOf(certificate);
    if (grant === undefined) return checkServerIdentity(host, certificate);
    return grant.kind === kind
      ? undefined
      : new Error(`${host} has the certificate of ${grant.kind} '${grant.principal}', but kind ${kind} was expected`);
  };
}

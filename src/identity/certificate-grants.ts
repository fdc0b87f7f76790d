/** Whom a certificate stands for. */
import { checkServerIdentity } from "node:tls";
import type { PeerCertificate } from "../ports/door-security.ts";
import { type Grant, type Kind, KINDS, readGrant, SCHEME } from "../model/caller.ts";

/**
 * Ours have a grant as a URI among their names. Those of other authorities say it in their subject: `OU` is the kind, `CN`
 * the principal. Undefined for all others.
 */
export function grantOf({ subjectaltname = "", subject }: PeerCertificate): Grant | undefined {
  const uri = urisIn(subjectaltname).find((each) => each.startsWith(SCHEME));
  if (uri !== undefined) return readGrant(uri);
  const { CN, OU } = (subject ?? {}) as { readonly CN?: unknown; readonly OU?: unknown };
  const [names, units] = [CN, OU].map((given) => (Array.isArray(given) ? (given as string[]) : [String(given ?? "")]));
  const kind = KINDS.find((each) => units!.includes(each));
  return kind === undefined || names![0] === "" ? undefined : { kind, principal: names![0]! };
}

/** Node puts a name into quotes, as in JSON, where it could be taken for several: one with a comma, an apostrophe or a quote. */
export function urisIn(names: string): string[] {
  const all = names.matchAll(/(?:^|, )([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)/gy);
  return [...all].flatMap(([, type, name = ""]) => (type !== "URI" ? [] : name.startsWith('"') ? String(JSON.parse(name)) : name));
}

/** For TLS: whether a server is what it is dialled for, whatever its address. Other authorities' certificates name their hosts. */
export function expectServer(kind: Kind): typeof checkServerIdentity {
  return (host, certificate) => {
    const grant = grantOf(certificate);
    if (grant === undefined) return checkServerIdentity(host, certificate);
    return grant.kind === kind
      ? undefined
      : new Error(`${host} has the certificate of ${grant.kind} '${grant.principal}', but kind ${kind} was expected`);
  };
}

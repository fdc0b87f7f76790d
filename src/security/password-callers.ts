/** Callers that authenticate with a password, and how they are checked again when the credentials file changes (1.7). */
import { createHash, timingSafeEqual } from "node:crypto";
import { MesarchError } from "../util/base/errors.ts";
import { printable } from "../util/base/printable.ts";
import { sameContent } from "../util/base/same-content.ts";
import type { AccessCheck } from "../core/model/access/access.ts";
import type { EdgeCaller, Grant } from "../core/model/access/caller.ts";

export interface Credential {
  readonly secret: string;
  readonly grant: Grant;
}

/** The file may have been read while it was being written, so a stream outlasts a principal's absence from one reload. */
const REMOVAL_GRACE_MS = 15_000;

/** `credentials`: by principal, as they are now. `encoded`: the value of a Basic Authorization header. Throws `unauthenticated`. */
export function passwordCaller(credentials: () => ReadonlyMap<string, Credential>, encoded: string): EdgeCaller {
  const text = Buffer.from(encoded, "base64").toString();
  const colon = text.indexOf(":");
  const found = credentials().get(text.slice(0, colon));
  // Compared for unknown principals too, so that the response time reveals nothing.
  const isCorrect = timingSafeEqual(digest(text.slice(colon + 1)), digest(found?.secret ?? ""));
  if (colon < 0 || found === undefined || !isCorrect) throw new MesarchError("unauthenticated", "authentication failed: wrong name or password");
  return { ...found.grant, recheck: recheckOf(found, credentials) };
}

/** A new password alone ends nothing, so that it can be changed while a framework runs. */
function recheckOf({ grant, secret }: Credential, credentials: () => ReadonlyMap<string, Credential>): AccessCheck {
  const name = (): string => `principal '${printable(grant.principal)}'`;
  let wasRemoved = false;
  return () => {
    const current = credentials().get(grant.principal);
    wasRemoved = current === undefined || (wasRemoved && current.secret !== secret);
    if (current === undefined)
      return { code: "unauthenticated", message: `${name()} is no longer in the credentials file`, graceMs: REMOVAL_GRACE_MS };
    if (wasRemoved) return { code: "unauthenticated", message: `${name()} was removed from the credentials file, and has a new password` };
    if (current.grant === grant || sameContent(current.grant, grant)) return undefined;
    return { code: "unavailable", message: `the rights of ${name()} have changed; connect again` };
  };
}

function digest(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}

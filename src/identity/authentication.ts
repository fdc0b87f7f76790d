/** From what a caller shows to who it is: a certificate, a password, or a token. */
import { createHash, timingSafeEqual } from "node:crypto";
import { MesarchError } from "../base/errors.ts";
import { ANONYMOUS, type EdgeCaller, type Grant, readGrant, type Standing, STRANGER } from "../model/caller.ts";
import type { DoorSecurity, Presented } from "../ports/door-security.ts";
import { grantOf } from "./certificate-grants.ts";

export interface Credential {
  readonly secret: string;
  readonly grant: Grant;
}

/** Whoever can read a kind of token. Resolves with undefined for what is none of its kind; rejects with `unauthenticated`. */
export type ReadToken = (token: string) => Promise<(Grant & EdgeCaller) | undefined>;

export interface AuthenticationOptions {
  /** Who does not say who it is may do nothing; otherwise it may do everything. */
  readonly isRequired: boolean;
  /** By principal. */
  readonly credentials?: () => ReadonlyMap<string, Credential>;
  /** Of a principal that has shown its password. Default: it counts for as long as a stream lasts. */
  readonly standingOf?: ((principal: string) => Standing) | undefined;
  readonly tokens?: readonly ReadToken[];
}

/** Tokens that were read lately: whoever calls often is not checked each time. */
const KNOWN_TOKENS = 1_000;
const KNOWN_MS = 60_000;

export function authentication({
  isRequired,
  credentials = () => new Map(),
  standingOf,
  tokens = [],
}: AuthenticationOptions): DoorSecurity["callerOf"] {
  const known = new Map<string, { readonly at: number; readonly caller: Promise<EdgeCaller> }>();
  const bearer = (token: string): Promise<EdgeCaller> => {
    const before = known.get(token);
    const now = performance.now();
    if (before !== undefined && now - before.at < KNOWN_MS) {
      return before.caller.then((caller) => {
        if (caller.standing?.trouble === undefined) return caller;
        if (known.get(token) === before) known.delete(token);
        return bearer(token);
      });
    }
    const caller = readFirst(tokens, token);
    known.delete(token);
    known.set(token, { at: now, caller });
    if (known.size > KNOWN_TOKENS) known.delete(known.keys().next().value!);
    caller.catch(() => known.delete(token));
    return caller;
  };
  return ({ certificate, distrust, authorization, onBehalfOf }: Presented) => {
    const [, scheme = "", rest = ""] = /^(\w+) +(.*)$/s.exec(authorization?.trim() ?? "") ?? [];
    if (/^basic$/i.test(scheme)) {
      const grant = byPassword(credentials(), rest);
      return standingOf === undefined ? grant : { ...grant, standing: standingOf(grant.principal) };
    }
    if (/^bearer$/i.test(scheme)) return bearer(rest.trim());
    if (authorization !== undefined) throw unknown("the Authorization header is neither Basic nor Bearer");
    if (distrust !== undefined) throw unknown(`the client certificate is not trusted: ${distrust}`);
    if (certificate !== undefined) {
      const grant = grantOf(certificate) ?? refuseNameless();
      return onBehalfOf === undefined || grant.kind !== "master" ? grant : (readGrant(onBehalfOf) ?? refuseNameless());
    }
    return isRequired ? STRANGER : ANONYMOUS;
  };
}

function refuseNameless(): never {
  throw unknown(
    "the client certificate does not identify the caller: OU must be framework, viewer, operator, admin or agent, and CN the caller's name",
  );
}

async function readFirst(readers: readonly ReadToken[], token: string): Promise<EdgeCaller> {
  for (const read of readers) {
    const grant = await read(token);
    if (grant !== undefined) return grant;
  }
  throw unknown("the token was not issued for this cluster");
}

function byPassword(credentials: ReadonlyMap<string, Credential>, encoded: string): EdgeCaller {
  const text = Buffer.from(encoded, "base64").toString();
  const colon = text.indexOf(":");
  const found = credentials.get(text.slice(0, colon));
  // Compared in any case, so that the time tells nothing.
  const isRight = timingSafeEqual(digest(text.slice(colon + 1)), digest(found?.secret ?? ""));
  if (colon < 0 || found === undefined || !isRight) throw unknown("wrong name or password");
  return found.grant;
}

const digest = (text: string): Buffer => createHash("sha256").update(text).digest();

function unknown(why: string): MesarchError {
  return new MesarchError("unauthenticated", `authentication failed: ${why}`);
}

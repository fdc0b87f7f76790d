/** The secrets for basic authentication. The routing table gets their hashes, and keyed digests of their other passwords. */
import { createHmac, hash } from "node:crypto";
import { accept, type Checked, refuse } from "../../../../../core/model/checked.ts";
import { MesarchError } from "../../../../../sdk/index.ts";
import { memoized } from "../../../../../util/base/memoized.ts";
import { DIGEST_BYTES, isSlowHash, MAX_USERS, type Users } from "../../../../routing/table.ts";
import { secretName } from "../../../machine/records.ts";
import type { State } from "../../../machine/state.ts";
import { RoutingState } from "./routing-state.ts";
import { secretKeyOf } from "./secret-certificates.ts";

export const PASSWORDS_REMEDY = "Store lines of user:password, or a file from htpasswd with MD5, SHA-1, or bcrypt up to cost 12.";

const MAX_USER_BYTES = 255;
const HASH_MARK = /^(?:\$\w{1,12}\$|\{[\w-]{1,16}\})/;

/** Its messages never quote the file. */
export const parsePasswords = memoized((value: Uint8Array): Checked<Users> => {
  const key = hash("sha256", value, "buffer");
  const digests: string[] = [];
  const hashes: [string, string][] = [];
  for (const [index, line] of new TextDecoder().decode(value).split(/\r?\n/).entries()) {
    if (line.trim() === "" || line.startsWith("#")) continue;
    const colon = line.indexOf(":");
    const [user, password] = [line.slice(0, colon), line.slice(colon + 1)];
    if (colon < 1 || password === "") return refuse(`line ${index + 1} is not user:password`);
    if (digests.length + hashes.length === MAX_USERS) return refuse(`it has more than ${MAX_USERS} users`);
    if (Buffer.byteLength(user) > MAX_USER_BYTES) return refuse(`the user in line ${index + 1} has more than ${MAX_USER_BYTES} bytes`);
    if (isSlowHash(password.trimEnd())) {
      hashes.push([user, password.trimEnd()]);
      continue;
    }
    const sha1 = sha1Of(password);
    if (sha1 === undefined) return refuse(`line ${index + 1} has a kind of hash that is not supported`);
    const digest = createHmac("sha256", key)
      .update(`${user}:${sha1.toString("hex").toUpperCase()}`)
      .digest();
    digests.push(digest.toString("hex", 0, DIGEST_BYTES).toUpperCase());
  }
  if (digests.length + hashes.length === 0) return refuse("it has no users");
  return accept({ key: key.toString("base64"), digests, ...(hashes.length > 0 && { hashes }) });
});

function sha1Of(password: string): Buffer | undefined {
  if (/^\{SHA\}[A-Za-z0-9+/]{27}=$/.test(password)) return Buffer.from(password.slice("{SHA}".length), "base64");
  if (password.startsWith("{PLAIN}")) return hash("sha1", password.slice("{PLAIN}".length), "buffer");
  return HASH_MARK.test(password) ? undefined : hash("sha1", password, "buffer");
}

export function usersOf(state: State, principal: string, source: string): Checked<Users> {
  const value = state.secrets.get(principal)?.get(secretName(source));
  return value === undefined ? refuse("it does not exist") : parsePasswords(value);
}

export function holdsPasswords(state: State, principal: string, source: string): boolean {
  return state.of(RoutingState).servicesByPasswords.get(secretKeyOf(principal, source)).size > 0;
}

export function requirePasswords(source: string, value: Uint8Array): void {
  const parsed = parsePasswords(value);
  if (parsed.ok) return;
  throw new MesarchError("invalid", `the secret ${JSON.stringify(source)} cannot hold the passwords of a route: ${parsed.error}`, {
    remedy: PASSWORDS_REMEDY,
  });
}

/** The secrets for basic authentication. The routing table gets their hashes, and keyed digests of their other passwords. */
import { createHmac, hash } from "node:crypto";
import { accept, type Checked, refuse } from "../../../../../core/model/checked.ts";
import { MesarchError } from "../../../../../sdk/index.ts";
import { cleanText } from "../../../../../util/base/clean-text.ts";
import { decodeTextLossily } from "../../../../../util/text/decode-text-file.ts";
import { memoized } from "../../../../../util/base/memoized.ts";
import { containsHash } from "../../../../../util/base/password-hashes.ts";
import { valueLines } from "../../../../../util/base/value-lines.ts";
import { DIGEST_BYTES, isSlowHash, MAX_USERS, type Users } from "../../../../routing/table.ts";
import { secretName } from "../../../machine/records.ts";
import type { State } from "../../../machine/state.ts";
import { RoutingState } from "./routing-state.ts";
import { secretKeyOf } from "./secret-certificates.ts";

export const PASSWORDS_REMEDY =
  "Store lines of user:password, or a file from htpasswd with MD5, SHA-1, or bcrypt up to cost 12. Put {PLAIN} before a password that resembles a hash.";

/** `ignored` describes the first line whose hash cannot be checked. That user cannot log in, but the others can. */
export type PasswordFile = Checked<Users> & { readonly ignored?: string };

const MAX_USER_BYTES = 255;
const PLAIN = "{PLAIN}";
const SHA1 = /^\{SHA\}[A-Za-z0-9+/]{27}=$/;
/** Further forms of hashes in htpasswd files. A password can have such a form too, and then needs `PLAIN`. */
const AMBIGUOUS_FORMS: readonly RegExp[] = [
  // The start of a hash that was cut off or damaged.
  /^(?:\\*\$+[\w,=-]{1,32}\\*\$|\{[\w.-]{1,32}\})/,
  // DES from `htpasswd -d`, and its extended form. The last character encodes only four bits. nginx allows a comment after a colon.
  /^!?(?:[./A-Za-z0-9]{12}|_[./A-Za-z0-9]{18})[.26AEIMQUYcgkosw](?::|$)/,
  // The mark of a locked account.
  /^[!*]+(?::|$)/,
  // The realm and the digest of htdigest.
  /^[^:]+:[0-9a-f]{32}$/,
];

/** Its messages never quote the file. */
export const parsePasswords = memoized((value: Uint8Array): PasswordFile => {
  const key = hash("sha256", value, "buffer");
  const digests: string[] = [];
  const hashes: [string, string][] = [];
  let ignored: string | undefined;
  // A stored secret may have one line in another encoding, which must not lock out the other users.
  const lines = valueLines(decodeTextLossily(value));
  if (lines.length > MAX_USERS) return refuse(`it has more than ${MAX_USERS} users`);
  for (const { number, text } of lines) {
    if (text.includes("\0")) {
      ignored ??= `line ${number} is not encoded in UTF-8`;
      continue;
    }
    const colon = text.indexOf(":");
    const [user, password] = [text.slice(0, colon), text.slice(colon + 1)];
    if (colon < 1 || password === "" || password === PLAIN) return refuse(`line ${number} is not user:password`);
    if (Buffer.byteLength(user) > MAX_USER_BYTES) return refuse(`the user in line ${number} has more than ${MAX_USER_BYTES} bytes`);
    const bare = cleanText(password);
    // Compose files double each dollar sign, and shell scripts escape it.
    const slowHash = [bare, bare.replace(/[$\\]\$/g, "$")].find(isSlowHash);
    const sha1 = sha1Of(password, bare);
    if (text.includes("\ufffd")) ignored ??= `line ${number} is not encoded in UTF-8`;
    else if (slowHash !== undefined) hashes.push([user, slowHash]);
    else if (sha1 === undefined) ignored ??= `line ${number} has a kind of hash that is not supported`;
    else digests.push(digestOf(key, user, sha1));
  }
  if (digests.length + hashes.length === 0) return refuse(ignored ?? "it has no users");
  const users = accept({ key: key.toString("base64"), digests, ...(hashes.length > 0 && { hashes }) });
  return ignored === undefined ? users : { ...users, ignored };
});

/** Returns undefined for a hash of another kind. `bare` is the password without the spaces and quotes around it. */
function sha1Of(password: string, bare: string): Buffer | undefined {
  if (password.startsWith(PLAIN)) return hash("sha1", password.slice(PLAIN.length), "buffer");
  if (SHA1.test(bare)) return Buffer.from(bare.slice("{SHA}".length), "base64");
  return containsHash(bare) || AMBIGUOUS_FORMS.some((form) => form.test(bare)) ? undefined : hash("sha1", password, "buffer");
}

function digestOf(key: Buffer, user: string, sha1: Buffer): string {
  const digest = createHmac("sha256", key).update(`${user}:${sha1.toString("hex").toUpperCase()}`);
  return digest.digest().toString("hex", 0, DIGEST_BYTES).toUpperCase();
}

export function usersOf(state: State, principal: string, source: string): PasswordFile {
  const value = state.secrets.get(principal)?.get(secretName(source));
  return value === undefined ? refuse("it does not exist") : parsePasswords(value);
}

export function holdsPasswords(state: State, principal: string, source: string): boolean {
  return state.of(RoutingState).servicesByPasswords.get(secretKeyOf(principal, source)).size > 0;
}

export function requirePasswords(source: string, value: Uint8Array): void {
  const parsed = parsePasswords(value);
  const problem = parsed.ok ? parsed.ignored : parsed.error;
  if (problem === undefined) return;
  throw new MesarchError("invalid", `the secret ${JSON.stringify(source)} cannot hold the passwords of a route: ${problem}`, {
    remedy: PASSWORDS_REMEDY,
  });
}

/** Guests are callers that the built-in CA does not know. They authenticate with a password or with a token of an external issuer. */
import { containsHash } from "../util/base/password-hashes.ts";
import { valueLines } from "../util/base/value-lines.ts";
import { type Checked, refuse } from "../core/model/checked.ts";
import type { Grant, Kind } from "../core/model/access/caller.ts";
import { readConfigTree, type ConfigNode } from "../core/model/config-node.ts";
import type { Credential } from "./authentication.ts";

/** Agents and masters cannot be guests: they authenticate with certificates. */
const KINDS: readonly Kind[] = ["framework", "viewer", "operator", "admin", "reader"];
export const GUEST_MEMBERS = ["kind", "roles", "users"] as const;
type GuestFields = { readonly [M in (typeof GUEST_MEMBERS)[number]]?: ConfigNode };

/** Builds a guest's grant. The kind defaults to `framework`. */
export function guest(principal: string, { kind, roles, users }: GuestFields): Grant {
  const kindName = kind?.text() ?? "framework";
  const known = KINDS.find((each) => each === kindName) ?? kind!.fail(`must be one of ${KINDS.join(", ")}`);
  const [inRoles, asUsers] = [roles, users].map((list) => list?.items().map((each) => each.text()));
  return { principal, kind: known, isGuest: true, ...(inRoles && { roles: inRoles }), ...(asUsers && { users: asUsers }) };
}

/** Parses the Mesos format, `{"credentials": [{"principal": …, "secret": …}]}`, extended with `kind`, `roles` and `users`. */
export function readCredentials(value: unknown): Checked<ReadonlyMap<string, Credential>> {
  return readConfigTree(value, (whole) => {
    const { credentials } = whole.members(["credentials"]);
    const entries = (credentials ?? whole.fail("credentials is missing")).items().map((entry) => {
      const { principal, secret, ...fields } = entry.members(["principal", "secret", ...GUEST_MEMBERS]);
      const [name, password] = [principal?.text(), secret?.text()];
      if (!name) return entry.fail("principal is missing");
      if (containsHash(password ?? "")) entry.fail("the secret is a hash, but this file needs the password itself");
      return { entry, name, secret: password || entry.fail("secret is missing"), grant: guest(name, fields) };
    });
    const known = new Map<string, Credential>();
    for (const { entry, name, ...credential } of entries) {
      if (known.has(name)) entry.fail("an earlier entry has the same principal");
      known.set(name, credential);
    }
    return known;
  });
}

/** Parses lines of the form "principal secret". A comment never becomes a login: it is skipped, or rejected if its style is unknown. */
export function readCredentialLines(text: string): Checked<ReadonlyMap<string, Credential>> {
  const lines = valueLines(text).map((line) => ({ number: line.number, words: line.text.split(/\s+/) }));
  if (lines.length === 0) return refuse('the file has no value; to remove all passwords, write {"credentials": []}');
  const wrong = lines.find(({ words }) => words.length !== 2 || UNKNOWN_COMMENT.test(words[0]!));
  if (wrong !== undefined) return refuse(`line ${wrong.number}: must be a principal and its secret, separated by a space`);
  return readCredentials({ credentials: lines.map(({ words: [principal, secret] }) => ({ principal, secret })) });
}

/** The start of a block comment, or a word without any letter or digit. */
const UNKNOWN_COMMENT = /^(?:\/\*|--|<!|[^\p{L}\p{N}]+$)/u;

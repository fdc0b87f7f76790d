/** Those whom the cluster's own authority does not know: who has a password, or a token of others. */
import { valueLines } from "../base/value-lines.ts";
import { type Checked, refuse } from "../model/checked.ts";
import type { Grant, Kind } from "../model/caller.ts";
import { readWritten, type Written } from "../model/written.ts";
import type { Credential } from "./authentication.ts";

/** Agents and masters prove who they are by certificates. */
const KINDS: readonly Kind[] = ["framework", "viewer", "operator", "admin"];
export const GUEST_MEMBERS = ["kind", "roles", "users"] as const;
type Said = { readonly [M in (typeof GUEST_MEMBERS)[number]]?: Written };

/** Without a kind it is a framework. */
export function guest(principal: string, { kind, roles, users }: Said): Grant {
  const word = kind?.text() ?? "framework";
  const known = KINDS.find((each) => each === word) ?? kind!.wrong(`must be one of ${KINDS.join(", ")}`);
  const [inRoles, asUsers] = [roles, users].map((list) => list?.items().map((each) => each.text()));
  return { principal, kind: known, isGuest: true, ...(inRoles && { roles: inRoles }), ...(asUsers && { users: asUsers }) };
}

/** Mesos' credentials: `{"credentials": [{"principal": …, "secret": …}]}`, here with `kind`, `roles` and `users`, too. */
export function readCredentials(value: unknown): Checked<ReadonlyMap<string, Credential>> {
  return readWritten(value, (whole) => {
    const { credentials } = whole.members(["credentials"]);
    const entries = (credentials ?? whole.wrong("credentials is missing")).items().map((entry) => {
      const { principal, secret, ...said } = entry.members(["principal", "secret", ...GUEST_MEMBERS]);
      const [name, password] = [principal?.text(), secret?.text()];
      if (!name) return entry.wrong("principal is missing");
      return { entry, name, secret: password || entry.wrong("secret is missing"), grant: guest(name, said) };
    });
    const known = new Map<string, Credential>();
    for (const { entry, name, ...credential } of entries) {
      if (known.has(name)) entry.wrong("an earlier entry has the same principal");
      known.set(name, credential);
    }
    return known;
  });
}

/** The same as lines, "principal secret". A comment is never a login: it is skipped, or refused if its style is unknown. */
export function readCredentialLines(text: string): Checked<ReadonlyMap<string, Credential>> {
  const lines = valueLines(text).map((line) => ({ number: line.number, words: line.text.split(/\s+/) }));
  if (lines.length === 0) return refuse('the file has no value; to remove all passwords, write {"credentials": []}');
  const wrong = lines.find(({ words }) => words.length !== 2 || UNKNOWN_COMMENT.test(words[0]!));
  if (wrong !== undefined) return refuse(`line ${wrong.number}: must be a principal and its secret, separated by a space`);
  return readCredentials({ credentials: lines.map(({ words: [principal, secret] }) => ({ principal, secret })) });
}

/** The start of a block comment, or a word without any letter or digit. */
const UNKNOWN_COMMENT = /^(?:\/\*|--|<!|[^\p{L}\p{N}]+$)/u;

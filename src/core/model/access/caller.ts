/** Who asks, as the edge that took the call could tell: it comes with every call, question and subscription. */
import { memoized } from "../../../util/base/memoized.ts";
import type { AccessCheck, CredentialInfo } from "./access.ts";
import type { Actor, ChangeEntry } from "../change-history.ts";

/** For how long a token may be good. */
export const TOKEN_LIFE_MS = { min: 60_000, max: 3_650 * 86_400_000 };
/** A master's join token gives access to the cluster's keys, so its lifetime is short. */
export const MASTER_TOKEN_LIFE_MS = { default: 3_600_000, max: 86_400_000 };

/** What a principal is, which says what it may do (see `core/authorization`). */
export const KINDS = ["framework", "viewer", "operator", "admin", "agent", "executor", "master", "deployer", "reader"] as const;
export type Kind = (typeof KINDS)[number];

/** Keeps what came of a change, or a refusal. `on`: what it is about; `code`: as an HTTP status. */
export type Audit = (what: string, on: unknown, code: number, answer?: string, change?: ChangeEntry) => void;

/** Everything that permissions are decided by. */
export interface Caller {
  /** Empty: it has not said who it is. */
  readonly principal: string;
  /** The person who holds the credential. The principal is then that person's team. It grants nothing. */
  readonly holder?: string | undefined;
  /** "anybody": it was asked, and did not say. "itself": this process. Undefined: nobody is asked, so that all may do everything. */
  readonly kind?: Kind | "anybody" | "itself" | undefined;
  /** In which it may act; undefined: none are listed for it. */
  readonly roles?: readonly string[] | undefined;
  /** As which its tasks may run; undefined: none are listed for it. */
  readonly users?: readonly string[] | undefined;
  /** For a deployer: the only project that it may deploy. */
  readonly project?: Project | undefined;
  /** For a framework: an admin has created this identity for the admin's own use, so it may mark gaps as drills. */
  readonly marksDrills?: boolean;
  /** From single sign-on: when the credential ends, with its renewals and its holder's own tokens. Milliseconds since 1970. */
  readonly endsMs?: number | undefined;
  /** Known by a password or by a token of others: it gets no certificate of this cluster, which would outlive them. */
  readonly isGuest?: boolean;
  /** The network address of a caller without a principal. It selects the caller's share of a pool, and grants nothing. */
  readonly address?: string;
  /** The framework of an executor, for the same purpose. */
  readonly frameworkId?: string;
  /** Set if the caller authenticated with the token of a browser session. */
  readonly session?: BrowserSession;
  /** Names the caller in the history of changes. It grants nothing. Absent for what a daemon does by itself. */
  readonly actor?: Actor | undefined;
}

/** A service or a group of services, for as long as it has this owner. */
export interface Project {
  /** Absolute, such as `/shop`. */
  readonly id: string;
  readonly owner: string;
}

export interface BrowserSession {
  /** All tokens of a session have the same id. */
  readonly id: string;
  /** The session is not renewed beyond this time, in milliseconds since 1970. */
  readonly endsMs: number;
  /** It began with a password, so its rights are those in the credentials file. */
  readonly hasPassword: boolean;
}

/** A caller as the servers and `api` know it, with live links to its credentials and to the audit log. */
export interface EdgeCaller extends Caller {
  /** Whether the caller still has the access that it was granted. Absent: it cannot lose it. */
  readonly recheck?: AccessCheck | undefined;
  /** Adds a check to `recheck` for the rest of this request. */
  readonly keepChecking?: ((check: AccessCheck) => void) | undefined;
  /** The certificate or cluster token that it authenticated with. */
  readonly credential?: CredentialInfo | undefined;
  /** Describes a caller with a certificate to the leader, when a standby relays its request. */
  readonly relayText?: (() => string) | undefined;
  /** Absent: nobody wants to know. */
  readonly audit?: Audit | undefined;
}

declare const PLAIN: unique symbol;

/** A caller in a machine's input. Any `Caller` may be an `EdgeCaller` at run time, so only `plainCaller` makes one of these. */
export type PlainCaller = Caller & { readonly [PLAIN]: true };

/** Servers add one more link; see `ReportingCaller`. */
type Linked = EdgeCaller & { readonly reportChange?: unknown };

const withoutLinks = memoized(
  ({
    recheck: _recheck,
    keepChecking: _keep,
    credential: _credential,
    relayText: _relay,
    audit: _audit,
    reportChange: _report,
    ...caller
  }: Linked): Caller => caller,
);

/** Drops the live links. A caller that has any is copied once, however many calls it makes. */
export function plainCaller(caller: Linked): PlainCaller {
  return ((caller.recheck ?? caller.audit ?? caller.reportChange) === undefined ? caller : withoutLinks(caller)) as PlainCaller;
}

export const ANONYMOUS: Caller = Object.freeze({ principal: "" });
export const STRANGER: Caller = Object.freeze({ principal: "", kind: "anybody" });
/** For what a process does by its own configuration. */
export const ITSELF = plainCaller(Object.freeze({ principal: "", kind: "itself" }));

/** What an authority says of a principal. */
export type Grant = Caller & { readonly kind: Kind };

export const SCHEME = "mesarch:";

/**
 * A grant as a URI, which is how certificates and tokens have it.
 *
 *     grantText({ kind: "framework", principal: "ads", roles: ["ads"], users: ["web"] })   // "mesarch:framework/ads?role=ads&user=web"
 */
export function grantText({ kind, principal, roles = [], users = [], project, marksDrills, holder, endsMs }: Grant): string {
  const listed = [...roles.map((role) => `role=${encodeURIComponent(role)}`), ...users.map((user) => `user=${encodeURIComponent(user)}`)];
  if (project !== undefined) listed.push(`project=${encodeURIComponent(project.id)}`, `owner=${encodeURIComponent(project.owner)}`);
  if (marksDrills === true) listed.push("drills=1");
  if (holder) listed.push(`holder=${encodeURIComponent(holder)}`);
  if (endsMs !== undefined) listed.push(`ends=${endsMs}`);
  return `${SCHEME}${kind}/${encodeURIComponent(principal)}${listed.length === 0 ? "" : `?${listed.join("&")}`}`;
}

/** Undefined for what is none. */
export function readGrant(text: string): Grant | undefined {
  const [, kind, name = "", query] = /^mesarch:([a-z]+)\/([^?]*)(?:\?(.*))?$/.exec(text) ?? [];
  const known = KINDS.find((each) => each === kind);
  if (known === undefined || !isDecodable(name)) return undefined;
  const listed = new URLSearchParams(query);
  const [roles, users] = [listed.getAll("role"), listed.getAll("user")];
  const [id, owner] = [listed.get("project"), listed.get("owner")];
  const project = known === "deployer" && id && id !== "/" && owner ? { project: { id, owner } } : undefined;
  const drills = listed.has("drills", "1") ? { marksDrills: true } : undefined;
  const holder = listed.get("holder");
  const ends = /^\d{1,15}$/.exec(listed.get("ends") ?? "");
  return {
    kind: known,
    principal: decodeURIComponent(name),
    ...(holder ? { holder } : undefined),
    ...(roles.length > 0 && { roles }),
    ...(users.length > 0 && { users }),
    ...project,
    ...drills,
    ...(ends && { endsMs: Number(ends[0]) }),
  };
}

function isDecodable(text: string): boolean {
  try {
    decodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}

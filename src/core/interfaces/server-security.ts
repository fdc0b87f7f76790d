/** The TLS identity of a server, and the means to authenticate its callers. */
import type { Audit, Caller, EdgeCaller } from "../model/access/caller.ts";
import type { Actor, ReportedChange } from "../model/change-history.ts";

/** All fields are in PEM. */
export interface TlsMaterial {
  readonly key: string;
  readonly cert: string;
  /** The certificates of the trusted CAs. */
  readonly ca: string;
}

/** A subset of Node's `tls.PeerCertificate`. */
export interface PeerCertificate {
  readonly subjectaltname?: string | undefined;
  readonly subject: object;
  readonly issuer?: { readonly CN?: unknown } | undefined;
  readonly valid_from?: string | undefined;
  readonly valid_to?: string | undefined;
  readonly pubkey?: Uint8Array | undefined;
  readonly raw?: Uint8Array | undefined;
}

/** The TLS handshake of a connection. It is the same object for all of its requests. */
export interface Handshake {
  /** Milliseconds since 1970. */
  readonly atMs: number;
  /** The CA certificates that were trusted at that time, in PEM. */
  readonly ca: string;
  /** The client's certificate and its issuers, in DER. */
  readonly chain: () => readonly Uint8Array[];
}

/** The credentials that a caller presents. */
export interface PresentedCredentials {
  /** The client certificate, if a CA of the cluster issued it. */
  readonly certificate: PeerCertificate | undefined;
  readonly handshake?: Handshake | undefined;
  /** The reason why the client certificate is not trusted. */
  readonly distrust: string | undefined;
  /** The value of the `Authorization` header. */
  readonly authorization: string | undefined;
  /** The client's "address:port". */
  readonly peer?: string | undefined;
  /** The serialized grant of the original caller of a relayed request. It is trusted only if a master sends it. */
  readonly onBehalfOf?: string | undefined;
}

/** Returns TLS options for connecting to another master, with or without this master's certificate. Returns undefined until it has one. */
export type MasterTlsProvider = (withCertificate: boolean) =>
  | {
      /** A Node `tls.SecureContext`, shared by all connections. */
      readonly secureContext: { readonly context: unknown };
      /** Returns an error if the peer is not a master. */
      checkServerIdentity(host: string, certificate: PeerCertificate): Error | undefined;
    }
  | undefined;

/** Like `MasterTlsProvider`, for connecting to the agent that has this principal. */
export type AgentTlsProvider = (withCertificate: boolean, principal: string) => ReturnType<MasterTlsProvider>;

/** Waits briefly until the entry is stored, and keeps trying afterwards. It never rejects. */
export type ReportChange = (actor: Actor, change: ReportedChange) => Promise<void>;

export interface ReportingCaller extends EdgeCaller {
  /** Adds an entry to the history for an action that the leader does not store; see `ReportChange`. The default actor is this caller. */
  readonly reportChange?: ((change: ReportedChange, actor?: Actor) => Promise<void>) | undefined;
}

export interface ServerSecurity {
  /** If undefined, the server does not use TLS. */
  readonly tls?:
    | {
        /** Returns the same object until the certificate is renewed, or undefined if there is no certificate yet. */
        material(): TlsMaterial | undefined;
        /** Whether plaintext connections are accepted too. */
        readonly isOptional: boolean;
        /** Whether plaintext connections from the same host are always accepted. Executors use them to reach their agent. */
        readonly isPlainFromHere?: boolean;
      }
    | undefined;
  /** Whether the address belongs to a process on this host that has its own network namespace. */
  isNeighbour?(address: string): boolean;
  /** Returns the audit function for a caller at this address. If absent, nothing is audited. */
  readonly audit?: ((caller: Caller, from: string) => Audit) | undefined;
  /** If absent, the callers of this server make no entries in the history of changes. */
  readonly reportChange?: ReportChange | undefined;
  /** Throws or rejects with `unauthenticated`. */
  callerOf(presented: PresentedCredentials): EdgeCaller | Promise<EdgeCaller>;
}

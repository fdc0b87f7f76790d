/** What a door is given to prove who it is, and to find out who calls. */
import type { Audit, Caller, EdgeCaller } from "../model/caller.ts";

/** In PEM. */
export interface TlsMaterial {
  readonly key: string;
  readonly cert: string;
  /** Of the authorities whose certificates count. */
  readonly ca: string;
}

/** As node has it. */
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

/** What a caller shows of itself. */
export interface Presented {
  /** Its certificate, if an authority of the cluster vouches for that. */
  readonly certificate: PeerCertificate | undefined;
  readonly handshake?: Handshake | undefined;
  /** Why the certificate that it has does not count. */
  readonly distrust: string | undefined;
  /** As in the header of HTTP. */
  readonly authorization: string | undefined;
  /** The client's "address:port". */
  readonly peer?: string | undefined;
  /** For whom a master passes this on; others who say so are not believed. A grant as text. */
  readonly onBehalfOf?: string | undefined;
}

/** How a master reaches the TLS port of another one, showing its own certificate or none. Undefined: it has none yet. */
export type ToMaster = (isItself: boolean) =>
  | {
      /** As node has it, for as many connections as there are. */
      readonly secureContext: { readonly context: unknown };
      /** Why the other end is no master, if so. */
      checkServerIdentity(host: string, certificate: PeerCertificate): Error | undefined;
    }
  | undefined;

export interface DoorSecurity {
  /** Undefined: connections are plain. */
  readonly tls?:
    | {
        /** The same object until it is renewed; undefined: there is none yet. */
        material(): TlsMaterial | undefined;
        /** Plain connections are taken, too. */
        readonly isOptional: boolean;
        /** Those from the same host always are: executors speak to their agent so. */
        readonly isPlainFromHere?: boolean;
      }
    | undefined;
  /** Whether a process of this host has this address, though not the host itself: it is in a network of its own. */
  isNeighbour?(address: string): boolean;
  /** For what a caller does from this address. Absent: nothing is kept. */
  readonly audit?: ((caller: Caller, from: string) => Audit) | undefined;
  /** Throws or rejects with `unauthenticated`. */
  callerOf(presented: Presented): EdgeCaller | Promise<EdgeCaller>;
}

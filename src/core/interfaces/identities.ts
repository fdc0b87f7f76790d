/** Issues the cluster's certificates and tokens. All methods reject with a `MesarchError`. */
import type { Caller, EdgeCaller, Grant } from "../model/access/caller.ts";
import type {
  ChangeAuthorityRequest_Change as Change,
  EnrollResponse,
  ExchangeTokenRequest,
  ExchangeTokenResponse,
  HostProtection,
  JoinMasterResponse,
  LogInRequest,
  LogInResponse,
  LoginSettings,
} from "../../wire/gen/mesarch/v1/identity.ts";
import type { HeldAuthority } from "../../wire/gen/mesarch/v1/credentials.ts";

/** An open stream of a client that has a certificate of the built-in CA (1.10). */
export interface HolderStream {
  /** Records what the client holds now. `request` is called, perhaps repeatedly, for as long as the client should renew. */
  report(held: HeldAuthority, request: () => void): void;
  close(): void;
}

/** The client's side of a `HolderStream`. */
export interface RenewableIdentity {
  /** Describes the identity file. It is the same object until the file changes, and undefined while there is none. */
  held(): HeldAuthority | undefined;
  /** Renews the certificate, preferably at this master, unless `reported` is outdated. Never rejects. */
  renewOnRequest(reported: HeldAuthority, master: string): Promise<void>;
}

/** The response to the holder of an external JWT, and the credential in it. */
export interface Exchanged<Response> {
  readonly response: Response;
  readonly grant: Grant;
  readonly credentialId: string;
}

export interface Identities {
  /** Issues a certificate for the caller. `request` is a PKCS #10 request in DER, and `address` is the caller's address. */
  enroll(caller: EdgeCaller, request: Uint8Array, address: string): Promise<EnrollResponse>;
  createToken(caller: EdgeCaller, grant: string, lifeMs: number): Promise<string>;
  /** For single sign-on (1.14). The JWT in a request authenticates it, so the caller of these three need not be authenticated. */
  loginSettings(): LoginSettings;
  logIn(caller: EdgeCaller, request: LogInRequest): Promise<Exchanged<LogInResponse>>;
  exchangeToken(caller: EdgeCaller, request: ExchangeTokenRequest): Promise<Exchanged<ExchangeTokenResponse>>;
  /** The token for a drill's framework, whose tasks run as `user`. It must never be sent to the caller, which may be a browser session. */
  createDrillToken(caller: EdgeCaller, user: string): Promise<string>;
  /** Without `force`, it refuses to forget a CA that a connected client depends on. */
  change(caller: Caller, change: Change, force?: boolean): Promise<void>;
  /** Registers an open stream. `peer` is the client's "address:port". Returns undefined if the caller does not depend on the built-in CA. */
  follow(caller: EdgeCaller, peer: string): HolderStream | undefined;
  /** Returns the keys that a new master needs. The caller must present a master's join token. */
  joinMaster(caller: EdgeCaller): Promise<JoinMasterResponse>;
  /** Returns the addresses of the machines with the calling agent's host name, if there are several. */
  checkHostName(caller: EdgeCaller): Promise<string[]>;
  /** Returns what the cluster needs of an agent's host. The caller must be an agent or a master, or present the join token of one. */
  hostProtection(caller: EdgeCaller): HostProtection;
}

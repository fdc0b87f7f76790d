/** Issues the cluster's certificates and tokens. All methods reject with a `MesarchError`. */
import type { Caller, EdgeCaller } from "../model/access/caller.ts";
import type { ChangeAuthorityRequest_Change as Change, EnrollResponse, JoinMasterResponse } from "../../wire/gen/mesarch/v1/identity.ts";

export interface Identities {
  /** Issues a certificate for the caller. `request` is a PKCS #10 request in DER, and `address` is the caller's address. */
  enroll(caller: EdgeCaller, request: Uint8Array, address: string): Promise<EnrollResponse>;
  createToken(caller: EdgeCaller, grant: string, lifeMs: number): Promise<string>;
  /** The token for a drill's framework, whose tasks run as `user`. It must never be sent to the caller, which may be a browser session. */
  createDrillToken(caller: EdgeCaller, user: string): Promise<string>;
  change(caller: Caller, change: Change): Promise<void>;
  /** Returns the keys that a new master needs. The caller must present a master's join token. */
  joinMaster(caller: EdgeCaller): Promise<JoinMasterResponse>;
  /** Returns the addresses of the machines with the calling agent's host name, if there are several. */
  checkHostName(caller: EdgeCaller): Promise<string[]>;
}

/** What gives out certificates and tokens of the cluster. All reject with a `MesarchError`. */
import type { Caller, EdgeCaller } from "../model/caller.ts";
import type { ChangeAuthorityRequest_Change as Change, EnrollResponse } from "../wire/gen/mesarch/v1/identity.ts";

export interface Identities {
  /** A certificate for the caller. `request`: PKCS #10, in DER; `address`: from which it was asked. */
  enroll(caller: EdgeCaller, request: Uint8Array, address: string): Promise<EnrollResponse>;
  createToken(caller: EdgeCaller, grant: string, lifeMs: number): Promise<string>;
  change(caller: Caller, change: Change): Promise<void>;
}

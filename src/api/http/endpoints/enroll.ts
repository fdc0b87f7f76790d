/** Issues certificates over HTTP, for clients without gRPC, such as the Java driver. */
import type { Identities } from "../../../core/interfaces/identities.ts";
import { limits } from "../../../core/model/bounds/limits.ts";
import { CountingReader } from "../../../wire/counting-reader.ts";
import { EnrollRequest, EnrollResponse } from "../../../wire/gen/mesarch/v1/identity.ts";
import { CALLER_HEADER, type Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";
import { PROTOBUF_TYPE } from "../media-types.ts";

export const ENROLL_PATH = "/mesarch/v1/enroll";
const MAX_REQUEST_BYTES = 16 * 1024;

/** `identities` is undefined if this master has no key file. */
export async function enroll(exchange: Exchange, { identities }: { readonly identities?: Identities | undefined }): Promise<void> {
  if (identities === undefined) throw new HttpError(403, "This cluster issues no certificates; start its masters with --authority-key");
  if (exchange.header(CALLER_HEADER) !== undefined) throw new HttpError(403, "A certificate cannot be requested on behalf of another caller");
  const { request } = decodeRequest(await exchange.body(MAX_REQUEST_BYTES));
  const host = exchange.peer.replace(/:\d+$/, "").replace(/^::ffff:/, "");
  const response = await identities.enroll(exchange.caller, request, host);
  exchange.caller.audit?.("enroll", undefined, 200);
  exchange.answer(200, EnrollResponse.encode(response).finish(), { "Content-Type": PROTOBUF_TYPE });
}

function decodeRequest(body: Buffer): EnrollRequest {
  try {
    return EnrollRequest.decode(new CountingReader(body, limits.messageWords));
  } catch (error) {
    throw new HttpError(400, `The body is not an EnrollRequest in protobuf: ${(error as Error).message}`);
  }
}

/** One attempt of a trusted framework to have a master authorize one of its users. */
import { Metadata, type ServiceError } from "@grpc/grpc-js";
import { onAbort } from "../../util/async/abort.ts";
import { type AuthorizeRequest, type AuthorizeResponse, DelegationServiceClient } from "../../wire/gen/mesarch/v1/delegation.ts";
import { grpcError } from "../errors.ts";
import type { Channels } from "../transport/channels.ts";
import { callTimeout } from "../../wire/call-timeout.ts";

/** A user waits for the answer, so a master that hangs is given up early: after 2 s, where other calls wait for 5 s. */
const TIMEOUT_SHARE = 0.4;

export function authorizeUser(
  channels: Channels,
  address: string,
  request: AuthorizeRequest,
  attemptMs: number,
  signal: AbortSignal,
): Promise<AuthorizeResponse> {
  return new Promise((resolve, reject) => {
    const done = (error: ServiceError | null, response: AuthorizeResponse): void => {
      stopListening();
      if (error === null) resolve(response);
      else reject(signal.aborted ? signal.reason : grpcError(error, `the master at ${address}`));
    };
    const call = channels.client(DelegationServiceClient, address).authorize(request, new Metadata(), callTimeout(TIMEOUT_SHARE * attemptMs), done);
    const stopListening = onAbort(signal, () => call.cancel());
  });
}

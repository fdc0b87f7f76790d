/** A trusted framework's question to the masters whether an agent may have an uploaded image (23.6). */
import { Metadata, type ServiceError } from "@grpc/grpc-js";
import { onAbort } from "../../util/async/abort.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { type CheckAssignmentRequest, type CheckAssignmentResponse, DelegationServiceClient } from "../../wire/gen/mesarch/v1/delegation.ts";
import { grpcError } from "../errors.ts";
import type { Channels } from "../transport/channels.ts";

/** Makes one attempt. */
export function checkAssignment(
  channels: Channels,
  address: string,
  request: CheckAssignmentRequest,
  attemptMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const done = (error: ServiceError | null, response: CheckAssignmentResponse): void => {
      stopListening();
      if (error === null) resolve(response.isAssigned);
      else reject(signal.aborted ? signal.reason : grpcError(error, `the master at ${address}`));
    };
    const call = channels.client(DelegationServiceClient, address).checkAssignment(request, new Metadata(), callTimeout(attemptMs), done);
    const stopListening = onAbort(signal, () => call.cancel());
  });
}

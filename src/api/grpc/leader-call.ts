/** One operator call from a standby to the leader, on a connection of its own. */
import type { ChannelCredentials } from "@grpc/grpc-js";
import { MesarchError } from "../../util/base/errors.ts";
import { openClient } from "../../wire/channel.ts";
import { type OperatorRequest, OperatorServiceService } from "../../wire/gen/mesarch/v1/operator.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { scaled } from "../../util/async/timeout.ts";

const TIMEOUT_MS = 5_000;

/** `address` is empty if no leader is known. Rejects with `no_leader` or the error of gRPC. */
export async function callLeader(address: string, request: OperatorRequest, credentials: ChannelCredentials | undefined): Promise<void> {
  if (address === "") throw new MesarchError("no_leader", "no leader is known");
  const { path, requestSerialize, responseDeserialize } = OperatorServiceService.call;
  const client = openClient(address, { kind: "client", credentials });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, callTimeout(scaled(TIMEOUT_MS)), (error) =>
    error === null ? resolve() : reject(error),
  );
  await promise.finally(() => client.close());
}

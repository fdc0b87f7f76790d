/** An agent's question to the masters whether another agent may have a snapshot (21.1). */
import type { ChannelCredentials } from "@grpc/grpc-js";
import type { CheckFetch } from "../../core/interfaces/copy-transport.ts";
import { onAbort } from "../../util/async/abort.ts";
import { scaled } from "../../util/async/timeout.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { openClient } from "../../wire/channel.ts";
import { type CheckAssignmentRequest, DelegationServiceService } from "../../wire/gen/mesarch/v1/delegation.ts";

const TIMEOUT_MS = 5_000;

/** It asks all masters, because a standby may not have a new task yet. One confirmation is enough. */
export function fetchChecker(masters: () => readonly string[], credentials: ChannelCredentials | undefined): CheckFetch {
  return async ({ caller = "", ...fetch }, signal) => {
    const request: CheckAssignmentRequest = { agentPrincipal: caller, data: { $case: "snapshot", value: { ...fetch, snapshots: [] } } };
    const { promise: confirmed, resolve } = Promise.withResolvers<true>();
    const calls = masters().map(async (address) => {
      const answer = await ask(address, request, credentials, signal);
      if (answer === true) resolve(true);
      return answer;
    });
    return Promise.race([confirmed, Promise.all(calls).then((answers) => (answers.includes(true) ? true : answers.find((each) => each === false)))]);
  };
}

/** Resolves with undefined if the call fails. */
async function ask(
  address: string,
  request: CheckAssignmentRequest,
  credentials: ChannelCredentials | undefined,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const { path, requestSerialize, responseDeserialize } = DelegationServiceService.checkAssignment;
  const client = openClient(address, { kind: "member", credentials });
  const { promise, resolve } = Promise.withResolvers<boolean | undefined>();
  const call = client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, callTimeout(scaled(TIMEOUT_MS)), (_error, response) =>
    resolve(response?.isAssigned),
  );
  const stopListening = onAbort(signal, () => call.cancel());
  const answer = await promise;
  stopListening();
  client.close();
  return answer;
}

/** The gRPC service through which trusted frameworks authenticate and authorize their users. */
import type { Server } from "@grpc/grpc-js";
import {
  AuthorizeRequest,
  CheckAssignmentRequest,
  DelegationServiceService,
  type DelegationServiceServer,
} from "../../wire/gen/mesarch/v1/delegation.ts";
import type { CheckAssignment } from "../master/assignments.ts";
import type { Delegation, IdentifyUser } from "../master/delegation.ts";
import { requireCaller } from "./authentication.ts";
import { boundedDecode } from "./bounded-decode.ts";
import { retainMessage } from "./read-later.ts";
import { toStatus } from "./status.ts";

const authorize = { ...DelegationServiceService.authorize, requestDeserialize: boundedDecode(AuthorizeRequest, { bytes: 256 * 1024 }) };
const checkAssignment = {
  ...DelegationServiceService.checkAssignment,
  requestDeserialize: boundedDecode(CheckAssignmentRequest, { bytes: 256 * 1024 }),
};

interface DelegationCalls {
  readonly delegation: Delegation;
  readonly checkAssignment: CheckAssignment;
}

/** `calls` throws while the master is starting. */
export function serveDelegation(server: Server, calls: () => DelegationCalls, identify: IdentifyUser): void {
  const handle: DelegationServiceServer["authorize"] = (call, callback) => {
    void (async () => calls().delegation.authorize(call.request, requireCaller(call), identify))()
      .then(
        (response) => callback(null, response),
        (error: unknown) => callback(toStatus(error), null),
      )
      .finally(retainMessage(call));
  };
  const check: DelegationServiceServer["checkAssignment"] = (call, callback) => {
    try {
      callback(null, calls().checkAssignment(call.request, requireCaller(call)));
    } catch (error) {
      callback(toStatus(error), null);
    }
  };
  server.addService({ authorize, checkAssignment }, { authorize: handle, checkAssignment: check });
}

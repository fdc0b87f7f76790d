/** Answers whether an agent needs the image or snapshot that it has requested from another daemon (21.1, 23.6). */
import { delegateDenial } from "../../core/authorization/delegation.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { Assignments } from "../../core/views/assignments.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { CheckAssignmentRequest, CheckAssignmentResponse } from "../../wire/gen/mesarch/v1/delegation.ts";
import { throwIfDenied } from "../permission.ts";

export type CheckAssignment = (request: CheckAssignmentRequest, caller: Caller) => CheckAssignmentResponse;

/** Throws unless the caller is a trusted framework that asks about images, or an agent that asks about its own snapshot. */
export function checkAssignment(
  policy: Policy,
  assignments: Assignments,
  { agentPrincipal, data }: CheckAssignmentRequest,
  caller: Caller,
): CheckAssignmentResponse {
  if (data === undefined) throw new MesarchError("invalid", "the request names neither images nor a snapshot");
  if (data.$case === "images") {
    throwIfDenied(delegateDenial(policy, caller));
    return { isAssigned: assignments.needsImage(agentPrincipal, data.value) };
  }
  if (caller.kind !== "agent" || assignments.principalOf(data.value.source?.agentId ?? "") !== caller.principal) {
    throw new MesarchError("refused", "only the agent that has a snapshot may ask who needs it");
  }
  return { isAssigned: assignments.needsSnapshot(agentPrincipal, data.value) };
}

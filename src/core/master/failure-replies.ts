/** What whoever asked is told when a machine fails over it, so that it does not ask the next leader the same (3.9). */
import { Event_Type as EventType } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { Input } from "./step/input.ts";
import type { Output } from "./step/output.ts";

const FAILED = "internal error in the master: the call had no effect";
export const FAILED_MIDWAY = "internal error in the master: the call may have taken effect in part";

export function failureReplies(input: Input, message = FAILED): readonly Output[] {
  switch (input.kind) {
    case "call":
    case "storeCall":
      return [{ kind: "reply", token: input.token, code: 500, message }];
    case "rest":
      return input.onFailure ?? [];
    case "operator":
      return [{ kind: "operatorRefusal", token: input.token, code: "invalid", message }];
    case "mesosOrder":
      return [{ kind: "mesosAnswer", token: input.token, code: 500, message }];
    case "subscribe":
      return [
        { kind: "event", subscription: input.subscription, event: { type: EventType.ERROR, error: { message } } },
        { kind: "closeScheduler", subscription: input.subscription },
      ];
    case "agentReport":
    case "agentUpdate":
    case "agentForgot":
      return [{ kind: "closeAgent", session: input.session, reason: message }];
    default:
      return [];
  }
}

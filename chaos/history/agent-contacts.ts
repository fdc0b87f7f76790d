/** Records when a leader receives a response from an agent. It reads the streams, and does not depend on the leader's own accounting. */
import type { AgentSessions, AgentSink, BatchFence } from "../../src/api/master/agent-sessions.ts";
import { epochText } from "../../src/util/base/epoch.ts";
import type { AgentMessage } from "../../src/wire/gen/mesarch/v1/agents.ts";

type OpenStream = AgentSessions["open"];

/**
 * Wraps `AgentSessions.open`. A contact is a pong, or the first report of a session. An agent repeats its other messages
 * even if it receives nothing, so they do not show that the link works in both directions.
 * A clone uses the id of its original, so its messages count only once the leader has admitted it (8.22).
 */
export function recordingContacts(
  open: OpenStream,
  onContact: (agent: string, epoch: string) => void,
  isClone: (address: string) => boolean = () => false,
): OpenStream {
  return (sink, caller) => {
    let agent = "";
    /** The fence of the current session. */
    let current: BatchFence | undefined;
    let reportedSession: number | undefined;

    const watchedSink: AgentSink = {
      ...(sink.whenIdle && { whenIdle: sink.whenIdle.bind(sink) }),
      send(message, fence) {
        if (message.body?.$case === "lead") current = fence;
        if (message.body?.$case === "confirm") agent = message.body.value.agentId;
        sink.send(message, fence);
      },
      close(reason) {
        current = undefined;
        sink.close(reason);
      },
    };

    const inspect = ({ session, body }: AgentMessage): void => {
      if (body?.$case === "greeting") agent = isClone(body.value.address) ? "" : body.value.agentId;
      if (current?.epoch === undefined || session !== current.session) return;
      const isFirstReport = body?.$case === "report" && reportedSession !== session;
      if (isFirstReport) reportedSession = session;
      if (agent !== "" && (isFirstReport || body?.$case === "pong")) onContact(agent, epochText(current.epoch));
    };

    const handle = open(watchedSink, caller);
    return {
      ...handle,
      messages(messages, bytes) {
        for (const message of messages) inspect(message);
        return handle.messages(messages, bytes);
      },
    };
  };
}

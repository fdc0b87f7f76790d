/** Draining an agent, and undoing it. */
import type { JSX } from "preact";
import { Action } from "../../components/action.tsx";
import { command } from "../../data/client.ts";
import { may } from "../../data/permissions.ts";
import { formatCount } from "../../format.ts";
import { type Agent, agentName } from "./agent-state.tsx";
import { DrainFields } from "./drain-fields.tsx";

export function AgentActions({ agent }: { readonly agent: Agent }): JSX.Element | null {
  const { id: agentId, record, drainState, tasks, connected } = agent;
  if (record?.standing?.$case === "goneAt") return null;
  const name = agentName(agent);

  async function drain(fields: FormData): Promise<string> {
    const request = { agentId, deadlineMs: Number(fields.get("deadline")) };
    const stopImmovable = fields.has("stopImmovable");
    if (fields.has("safe")) await command("drainAgentSafely", { ...request, stopImmovable });
    else await command("drainAgent", request);
    return `Draining ${name}`;
  }

  async function cancel(): Promise<string> {
    await command("cancelDrain", { agentId });
    return `The drain of ${name} is cancelled`;
  }

  async function activate(): Promise<string> {
    await command("setAgentActive", { agentId, active: true });
    return connected ? `${name} is active` : `${name} is activated, but it is not connected`;
  }

  const mayActivate = may(drainState === "drained" ? "reactivateDrained" : "reactivateAgent");
  return (
    <>
      <Action
        label="Activate"
        title={`Activate ${name}?`}
        permitted={mayActivate && drainState !== "draining" && record?.deactivated === true}
        run={activate}
      >
        <p>
          Its resources are offered to frameworks again
          {!connected && " once it is connected, which it is not now"}.
        </p>
      </Action>
      <Action
        label="Cancel drain"
        title={`Cancel the drain of ${name}?`}
        permitted={may("drainAgent") && drainState === "draining"}
        run={cancel}
      >
        <p>
          Tasks that are already being killed still end. The agent stays deactivated until you
          activate it.
        </p>
      </Action>
      <Action
        label="Drain"
        title={`Drain ${name}?`}
        danger
        permitted={may("drainAgent") && drainState === undefined}
        run={drain}
      >
        <p>
          The agent gets no new tasks, and frameworks are asked to move theirs elsewhere. It runs{" "}
          {formatCount(tasks, "task")} now.
        </p>
        <DrainFields agentId={agentId} />
      </Action>
    </>
  );
}

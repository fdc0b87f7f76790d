/** Decides whether an agent can start tasks. Its running tasks depend on none of these checks. */
import type { AgentState } from "../../core/agent/state.ts";
import type { Storage } from "../../core/interfaces/checkpoint.ts";
import type { Readiness } from "../../core/model/readiness.ts";
import type { HostFault } from "../../wire/gen/mesarch/v1/agents.ts";

const STORAGE_PROBLEMS: Readonly<Record<Storage, string | undefined>> = {
  good: undefined,
  low: "the disk of the work directory is almost full",
  stalled: "the journal cannot be written",
};

/** `state` is undefined until the agent has recovered its tasks. */
export function agentReadiness(state: Pick<AgentState, "leader" | "storage" | "leaving"> | undefined, fault?: HostFault): Readiness {
  return {
    checks: [
      { name: "recovery", problem: state === undefined ? "the agent is still recovering its tasks" : undefined },
      { name: "master", problem: state?.leader?.confirmed === true ? undefined : "the agent is not registered with a leader" },
      { name: "disk", problem: STORAGE_PROBLEMS[state?.storage ?? "good"] ?? fault?.cause },
      { name: "shutdown", problem: state?.leaving === undefined ? undefined : "the agent was marked gone" },
    ],
  };
}

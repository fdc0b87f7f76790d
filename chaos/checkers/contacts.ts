/** When each leader was in contact with each agent. */
import type { AgentStanding, HistoryEvent } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import type { Commit } from "./registry-log.ts";

export class Contacts {
  readonly #responses: ReadonlyMap<string, readonly HistoryEvent[]>;
  readonly #commits: ReadonlyMap<string, readonly CommittedMessage[]>;

  constructor(evidence: Evidence) {
    this.#responses = Map.groupBy(evidence.of("agentContact"), ({ value }) => value.agent);
    this.#commits = Map.groupBy(committedMessages(evidence), ({ agent }) => agent);
  }

  /** The last response that the leader of an epoch received from the agent, up to a time. */
  lastResponse(agent: string, epoch: string | undefined, until: number): HistoryEvent | undefined {
    return this.#responses.get(agent)?.findLast((event) => event.epoch === epoch && event.t <= until);
  }

  /** The same leader's last earlier commit of a message from the agent. Masters that run from a build record no responses. */
  lastCommitted(agent: string, { epoch, revision }: Commit): Commit | undefined {
    return this.#commits.get(agent)?.findLast(({ commit }) => commit.epoch === epoch && commit.revision! < revision!)?.commit;
  }
}

interface CommittedMessage {
  readonly agent: string;
  readonly commit: Commit;
}

/** Only an agent can cause its registration, its return or a new status update. Any other write of its row proves nothing. */
function* committedMessages({ registry }: Evidence): Generator<CommittedMessage> {
  const memberships = new Map<string, AgentStanding | undefined>();
  const uuids = new Map<string, string>();
  for (const commit of registry.commits) {
    for (const row of commit.value.rows) {
      if (row.table === "agent") {
        if (row.standing === "in" && memberships.get(row.id) !== "in") yield { agent: row.id, commit };
        memberships.set(row.id, row.standing);
      } else if (row.table === "task" && row.task !== undefined) {
        const { agent, settled, uuid } = row.task;
        if (!settled && uuid !== "" && uuid !== uuids.get(row.id)) yield { agent, commit };
        uuids.set(row.id, uuid);
      }
    }
  }
}

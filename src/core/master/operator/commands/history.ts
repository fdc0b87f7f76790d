/** Adds an entry for an action that a master or an agent has carried out without the leader, such as a login or an `exec` (31.6). */
import { newEntry } from "../../../model/change-history.ts";
import { additionOf, addToHistory, isHistoryKey } from "../../stores/change-history.ts";
import { type CommandEntry, done, refuse } from "../command.ts";
import { describeTask } from "../task-description.ts";

/** A reporter gives up earlier. */
const MAX_AGE_MS = 86_400_000;

export const recordChange: CommandEntry<"recordChange"> = {
  fromGrpc: (request) => request,
  permissions: () => [["reportChange"]],
  run(state, tx, { key, entry, launchId, ageMs: givenAgeMs }, { caller }) {
    if (entry === undefined || !isHistoryKey(key)) return refuse("invalid", "a report needs an entry, and a key of up to 64 letters and digits");
    const ageMs = Math.min(givenAgeMs, MAX_AGE_MS);
    const { tables } = state;
    const isAgent = caller.kind === "agent";
    if (!isAgent && launchId === undefined) {
      addToHistory(state, tx, { ...additionOf([newEntry(entry)], key), ageMs });
      return done("recorded");
    }
    if (!/^(task|host|drill)\./.test(entry.action)) return refuse("invalid", "an agent may report only actions on its host and its tasks");
    const task = launchId === undefined ? undefined : (tables.tasks.get(launchId) ?? tables.history.ofLaunch(launchId)?.task);
    if (isAgent && task !== undefined && tables.agents.get(task.agentId)?.principal !== caller.principal) {
      return refuse("refused", "an agent may report only actions on its own tasks");
    }
    const subject = launchId === undefined ? { owner: "" } : describeTask(tables, launchId);
    addToHistory(state, tx, { ...additionOf([newEntry({ ...entry, ...subject })], key), category: "tasks", ageMs });
    return done("recorded");
  },
};

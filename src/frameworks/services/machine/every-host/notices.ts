/** Explains why a service with `everyHost` does not run on some hosts. */
import type { WaitReason } from "../../../../sdk/index.ts";
import type { Notice } from "../../views.ts";
import type { Service, State } from "../state.ts";
import { isSuspect } from "./converge.ts";

/** The status of a service names at most this many hosts without room. */
const MAX_NAMED_HOSTS = 10;

export function hostNotices(state: State, service: Service): Notice[] {
  const { roster } = state;
  const coverage = roster.coverages.get(service);
  if (coverage === undefined) return [];
  const notices: Notice[] = [];
  const add = (message: string, indexes: readonly number[] = []): void => void notices.push({ code: "every_host", message, indexes });
  if (!roster.isListed) add("waiting for the list of agents. If this lasts, see mesarch status");
  else if (coverage.limit !== undefined) add(`some hosts get no instance, because ${coverage.limit.message}`);
  else if (coverage.unseen === 0 && service.record.indexes.length === 0) add("no active agent meets its constraints and has its networks");
  const suspects = [...service.instances.values()].filter((instance) => isSuspect(state, instance)).map(({ record }) => record.index);
  if (suspects.length > 0) {
    add("the host was lost after it got the new version, so the rollout waits for it. If it is off for good, mark its agent as gone", suspects);
  }
  return notices;
}

/** `named` is the number of different reasons so far. */
export function describeHostWait({ roster }: State, agentId: string, { code, message }: WaitReason, named: number): string {
  if (named >= MAX_NAMED_HOSTS) return "further hosts have no room for it";
  if (code !== "no_offers" && code !== "role" && code !== "resources") return message;
  return `${roster.get(agentId)?.hostname ?? agentId}: ${message}. If the host is full, stop or move other tasks`;
}

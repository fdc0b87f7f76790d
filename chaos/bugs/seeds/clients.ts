/** Planted bugs in event streams and the SDK. */
import type { PlantedBug } from "./planted-bug.ts";

export const clientBugs: readonly PlantedBug[] = [
  {
    name: "a session does not tell which offers went with their leader",
    file: "src/sdk/scheduler/connection.ts",
    find: 'if (offerIds.length > 0) this.events.deliver({ type: "rescinded", offerIds, cause: "leader" });',
    replace: "",
    breaks: ["complaints"],
    seeds: 20,
  },
  {
    name: "a session forgets with its leader that it wants no offers",
    file: "src/sdk/scheduler/connection.ts",
    find: "subscribeCall(this.#presence(this.#framework),",
    replace: "subscribeCall({ ...this.#presence(this.#framework), suppressedRoles: [] },",
    breaks: ["complaints"],
    seeds: 20,
    firstSeed: 5,
  },
  {
    name: "a session leaves its own leader when it hears that it leads anew",
    file: "src/sdk/scheduler/connection.ts",
    find: "if (next.name === leader.name && subscription.isConnected) {",
    replace: 'if (next.name === "") {',
    breaks: ["I20", "I21", "complaints"],
    seeds: 60,
  },
  {
    name: "an offer overtakes the end of the one before it",
    file: "src/core/master/outbound/event-order.ts",
    find: "      } else if (lane === undefined) now.push(word);",
    replace: '      } else if (lane === undefined || word.kind === "event") now.push(word);',
    breaks: ["I31"],
    seeds: 40,
  },
  {
    name: "an offer overtakes the update that it rests on",
    file: "src/core/master/outbound/event-order.ts",
    find: "lane.behind.findIndex(({ after }) => after > lane.said)",
    replace: "lane.behind.findIndex(({ after }) => after > lane.said + 1)",
    breaks: ["I31"],
    seeds: 40,
  },
  {
    name: "subscribers of Mesos' API do not hear what becomes of the tasks of a lost agent",
    file: "src/core/master/agents/liveness.ts",
    find: "mesosEvents.taskUpdated(state, next, record);",
    replace: "",
    breaks: ["I32"],
    seeds: 20,
    firstSeed: 5,
  },
  {
    name: "subscribers of Mesos' API are told of a task that was over for them",
    file: "src/core/master/outbound/mesos-events.ts",
    find: "if (!mayRun(record) && isSettled(shownState(rowsBefore, before))) return;",
    replace: "",
    breaks: ["I32"],
    seeds: 4,
    plan: "restored-end",
  },
  {
    name: "who comes to follow events hears what was said before",
    file: "src/api/master/operator-calls.ts",
    find: "live: false",
    replace: "live: !snapshot",
    breaks: ["I25"],
    // The only subscriber leaves and returns while events wait for a slow commit.
    plan: "returning-watcher",
    seeds: 30,
  },
];

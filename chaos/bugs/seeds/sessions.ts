/** Mistakes in the order in which a new leader opens the sessions of agents (5.3). */
import type { PlantedBug } from "./planted-bug.ts";

export const sessionBugs: readonly PlantedBug[] = [
  {
    name: "a standby loses a knock",
    file: "src/api/master/agent-sessions.ts",
    find: "this.#greetedStreams.setKnocking(stream, hasNews);",
    replace: "this.#greetedStreams.setKnocking(stream, hasNews && this.#queue !== undefined);",
    breaks: ["complaints"],
    flag: "--crowds",
    seeds: 10,
  },
  {
    name: "a clone that knocks is judged before its original has a session",
    file: "src/api/master/session-queue.ts",
    find: "return this.#deps.directory.mayClaim(caller, agentId) ? this.#unopenedStreamsOf(agentId) : [];",
    replace: "return [];",
    breaks: ["I91"],
    flag: "--crowds",
    seeds: 10,
  },
];

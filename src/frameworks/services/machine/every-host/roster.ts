/** The agents that the masters have reported (10.12), and the hosts of each service that has `everyHost`. */
import type { AgentReport } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { Service } from "../state.ts";

export interface ListedAgent extends AgentReport {
  /** Rises with each report. */
  readonly serial: number;
}

/** One agent that should run an instance of one service. */
export interface Slot {
  readonly agentId: string;
  readonly index: number;
  /** The version that the host runs, or is being updated to. It is stored from the first launch on, and undefined before. */
  runVersion: string | undefined;
  /** The instance that was last created for it in this term. */
  newest?: Instance;
}

/** The slots of one service, and its progress in comparing the agents with its constraints. */
export interface Coverage {
  readonly service: Service;
  /** By agent id. */
  readonly slots: Map<string, Slot>;
  readonly usedIndexes: Set<number>;
  /** No lower index is free. */
  firstFreeIndex: number;
  /** The definition whose constraints select the hosts. */
  selector?: App | undefined;
  /** Continues after the report `seenSerial`, and has `unseen` agents left. */
  cursor: Iterator<ListedAgent>;
  seenSerial: number;
  unseen: number;
  /** Why some matching agents have no slot, and when to try again. */
  limit?: { readonly message: string; readonly retryAt: number } | undefined;
}

export class Roster {
  readonly coverages = new Map<Service, Coverage>();
  /** Whether a complete list has arrived in this term. A later list only corrects it. */
  isListed: boolean = false;
  /**
   * In the order of their reports. A changed agent moves to the end, where the live iterator of each coverage finds it again, so no
   * service needs a queue of its own. An iterator that has ended sees no additions, so `unseen` keeps it from ending.
   */
  readonly #agents = new Map<string, ListedAgent>();
  #serial: number = 0;
  #serialBeforeList: number = 0;

  get(agentId: string): ListedAgent | undefined {
    return this.#agents.get(agentId);
  }

  agents(): MapIterator<ListedAgent> {
    return this.#agents.values();
  }

  /** Finds an agent by its id or its host name. */
  find(name: string): ListedAgent | undefined {
    return this.#agents.get(name) ?? this.#agents.values().find(({ hostname }) => hostname === name);
  }

  /** Until the list has arrived, the stored hosts count as active, so that their instances are restarted. */
  stateOf(agentId: string): AgentReport["state"] {
    return this.#agents.get(agentId)?.state ?? (this.isListed ? "removed" : "active");
  }

  update(report: AgentReport): void {
    const old = this.#agents.get(report.agentId);
    const isPresent = report.state !== "removed";
    this.#agents.delete(report.agentId);
    if (isPresent) this.#agents.set(report.agentId, { ...report, serial: ++this.#serial });
    for (const coverage of this.coverages.values()) {
      if (old !== undefined && old.serial > coverage.seenSerial) coverage.unseen -= 1;
      if (isPresent) coverage.unseen += 1;
    }
  }

  beginList(): void {
    this.#serialBeforeList = this.#serial;
  }

  /** Removes the agents that the list did not name. */
  endList(): void {
    this.isListed = true;
    for (const agent of this.#agents.values()) {
      if (agent.serial > this.#serialBeforeList) return;
      this.update({ ...agent, state: "removed" });
    }
  }

  /** Creates the coverage if the service has none. */
  coverageOf(service: Service): Coverage {
    const coverage: Coverage = this.coverages.get(service) ?? {
      service,
      slots: new Map(),
      usedIndexes: new Set(),
      firstFreeIndex: 0,
      ...this.#start(),
    };
    this.coverages.set(service, coverage);
    return coverage;
  }

  /** Makes every agent unseen. */
  rewind(coverage: Coverage): void {
    Object.assign(coverage, this.#start(), { limit: undefined });
  }

  /** `coverage.unseen` must be positive. */
  nextUnseen(coverage: Coverage): ListedAgent {
    const agent = coverage.cursor.next().value as ListedAgent;
    coverage.seenSerial = agent.serial;
    coverage.unseen -= 1;
    return agent;
  }

  #start(): Pick<Coverage, "cursor" | "seenSerial" | "unseen"> {
    return { cursor: this.#agents.values(), seenSerial: 0, unseen: this.#agents.size };
  }
}

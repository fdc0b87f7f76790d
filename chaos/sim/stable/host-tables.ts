/** The networks of one host's containers, and the table in them. Both outlive the agent. The agent's own feed follows the table. */
import { TableFeed, type TableFeedOptions } from "../../../src/agent/networks/stable/table-feed.ts";
import type { ReceivedTable } from "../../../src/agent/networks/stable/tables.ts";
import type { ProvisionerOptions } from "../../../src/agent/runs/provisioner.ts";
import type { GroupTables } from "../../../src/core/interfaces/group-tables.ts";
import type { JoinedNetworks, Networks } from "../../../src/core/interfaces/networks.ts";
import type { GroupTable } from "../../../src/core/model/group-table.ts";
import type { SimProcess } from "../virtual-time.ts";

/** Connects a host to the rest of the cluster. */
export interface TableEnvironment {
  readonly call: (process: SimProcess, ...request: Parameters<TableFeedOptions["api"]["call"]>) => Promise<unknown>;
  /** No address is given out twice. */
  readonly allocate: (runId: string) => string;
  /** Draws the time that an update of the containers takes. */
  readonly updateMs: () => number;
  /** There is no table after the last container has left. */
  readonly onApplied: (table: GroupTable | undefined) => void;
}

/** All containers are in one group, and an update reaches them at the same time. */
export class HostTables {
  readonly #environment: TableEnvironment;
  readonly #joined = new Map<string, JoinedNetworks>();
  /** The domain of each run that follows the table. */
  readonly #members = new Map<string, string>();
  #applied: ReceivedTable | undefined;

  constructor(environment: TableEnvironment) {
    this.#environment = environment;
  }

  reboot(): void {
    this.#joined.clear();
    this.#members.clear();
    this.#apply(undefined);
  }

  open(process: SimProcess, agentId: () => string): Pick<ProvisionerOptions, "networks" | "groupTables"> {
    return { networks: this.#networks(process), groupTables: this.#groupTables(process, agentId) };
  }

  #networks(process: SimProcess): Networks {
    const joined = this.#joined;
    return {
      join: (runId, requests) =>
        act(process, () => {
          const networks = joined.get(runId)?.networks ?? requests.map(({ name }) => ({ name, addresses: [this.#environment.allocate(runId)] }));
          return joined.set(runId, { namespace: runId, networks }).get(runId)!;
        }),
      joined: (runId) => act(process, () => joined.get(runId)),
      leave: (runId) => act(process, () => void joined.delete(runId)),
      list: () => act(process, () => [...joined.keys()]),
    };
  }

  #groupTables(process: SimProcess, agentId: () => string): GroupTables {
    const { call, updateMs } = this.#environment;
    const members = this.#members;
    let latest = this.#applied;
    let update: Promise<void> | undefined;
    const applyAll = async (): Promise<boolean> => {
      const table = latest;
      if (table !== this.#applied) {
        const finish = (): void => {
          update = undefined;
          if (latest !== undefined) this.#apply(table);
        };
        update ??= act(process, finish, updateMs());
      }
      await update;
      return true;
    };
    const feed = new TableFeed(
      { api: { call: (request) => call(process, request) }, agentId, clock: process.clock, onUnreachable: () => {}, onRecovered: () => {} },
      {
        revisions: () => new Map(members.values().map((domain) => [domain, latest === this.#applied && !update ? latest?.revision : undefined])),
        receive: (table) => void (members.size > 0 && table.revision !== latest?.revision && (latest = table)),
        applyAll,
      },
    );
    void feed.run(new AbortController().signal);
    return {
      join: async (runId, domain, _joined, signal) => {
        await act(process, () => members.set(runId, domain));
        await feed.refresh(domain, signal);
        return { names: latest?.table.names ?? [], isInForwarder: true };
      },
      leave: (runId) =>
        act(process, () => {
          if (!members.delete(runId) || members.size > 0) return;
          this.#apply((latest = undefined));
          feed.interrupt();
        }),
    };
  }

  #apply(received: ReceivedTable | undefined): void {
    this.#applied = received;
    this.#environment.onApplied(received?.table);
  }
}

/** It takes a moment, in which the process may die. */
function act<T>(process: SimProcess, run: () => T, ms: number = 1): Promise<T> {
  return new Promise((resolve) => process.clock.after(ms, () => resolve(run())));
}

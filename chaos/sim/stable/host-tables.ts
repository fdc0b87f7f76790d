/** The networks of one host's containers, and the table in them. Both outlive the agent. The agent's own feed follows the table. */
import { TableFeed } from "../../../src/agent/networks/names/table-feed.ts";
import type { FollowerOptions } from "../../../src/agent/services-api/follower.ts";
import type { ReceivedTable } from "../../../src/agent/networks/names/tables.ts";
import type { ProvisionerOptions } from "../../../src/agent/runs/provisioner.ts";
import type { GroupTables } from "../../../src/core/interfaces/group-tables.ts";
import type { JoinedNetworks, Networks } from "../../../src/core/interfaces/networks.ts";
import type { GroupTable } from "../../../src/core/model/network/group-table.ts";
import type { SimProcess } from "../world/virtual-time.ts";

/** Connects a host to the rest of the cluster. */
export interface TableEnvironment {
  readonly call: (process: SimProcess, ...request: Parameters<FollowerOptions["api"]["call"]>) => Promise<unknown>;
  /** Returns one of the free addresses, which other containers of this host have had, or a new one. */
  readonly allocate: (runId: string, free: readonly string[]) => string;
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
  readonly #usedAddresses = new Set<string>();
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
          const networks =
            joined.get(runId)?.networks ?? requests.map(({ name, excluded }) => ({ name, addresses: [this.#allocate(runId, excluded)] }));
          return joined.set(runId, { namespace: runId, networks }).get(runId)!;
        }),
      joined: (runId) => act(process, () => joined.get(runId)),
      leave: (runId) => act(process, () => void joined.delete(runId)),
      list: () => act(process, () => [...joined.keys()]),
    };
  }

  #allocate(runId: string, excluded: readonly string[] = []): string {
    const taken = this.#joined.values().flatMap(({ networks }) => networks.flatMap(({ addresses }) => addresses));
    const address = this.#environment.allocate(runId, [...this.#usedAddresses.difference(new Set([...taken, ...excluded]))]);
    this.#usedAddresses.add(address);
    return address;
  }

  #groupTables(process: SimProcess, agentId: () => string): GroupTables {
    const { call, updateMs } = this.#environment;
    const members = this.#members;
    let latest = this.#applied;
    let update: Promise<void> | undefined;
    let emptyPeriods = 0;
    const applyAll = async (): Promise<boolean> => {
      const table = latest;
      if (table !== this.#applied) {
        const startedIn = emptyPeriods;
        const finish = (): void => {
          update = undefined;
          // If all of its containers have left, it does not reach those that joined later.
          if (startedIn === emptyPeriods) this.#apply(table);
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
          emptyPeriods += 1;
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

import type { Store } from "../../core/interfaces/registry.ts";
import type { EtcdMember } from "../../wire/gen/mesarch/v1/overview.ts";
import { EtcdClient } from "./client.ts";
import { followMembers } from "./discovery.ts";
import { etcdElection } from "./election.ts";
import { KeySpace } from "./keys.ts";
import { compileEtcdOptions, type EtcdOptions, type EtcdTls } from "./options.ts";
import type { CommitStall } from "./progress.ts";
import { etcdRegistry } from "./registry.ts";

export interface EtcdStore extends Store {
  /** Renewed certificates, for connections from now on. */
  renewTls(tls: EtcdTls): void;
  members(): EtcdMember[];
  commitStall(): CommitStall | undefined;
}

/**
 * Connects to etcd, in the background: the first call waits for it, by its own rules. Throws a RangeError for options
 * that cannot be right. Disposing closes all connections and leaves the lease to its fate: revoke it first if you can.
 */
export function connectStore(options: EtcdOptions): EtcdStore {
  const config = compileEtcdOptions(options);
  const keys = new KeySpace(config.prefix);
  const client = new EtcdClient(config);
  if (config.onMembers !== undefined) void followMembers(client, config.onMembers);
  return {
    ...etcdRegistry(client, keys),
    ...etcdElection(client, keys),
    renewTls: (tls) => client.renewTls(tls),
    members: () => client.members,
    commitStall: () => client.commitStall,
    async [Symbol.asyncDispose]() {
      client.close();
    },
  };
}

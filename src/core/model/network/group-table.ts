/**
 * The names and stable addresses of the services in one group, as one owner's containers see them (section 22). The services framework
 * computes the tables. An agent follows those of its containers, and puts them into each container's network namespace and resolver.
 */

/**
 * A task with this label gets the table of the domain in its `DNS_SEARCH_VARIABLE`. The value lists the names that lead to the container's
 * own address, separated by commas, because programs bind to them: its service's short name and aliases. It is empty with a primary check.
 */
export const STABLE_ADDRESSES_LABEL = "mesarch.stable_addresses";

/** The id of the task's service. It selects the container's entry in the `scopes` of its table. */
export const NAMES_OF_LABEL = "mesarch.names_of";

/** RFC 2544 reserves this range, so no real server has it. Its addresses are translated before a packet leaves its container. */
export const STABLE_ADDRESS_RANGE = "198.18.0.0/15";

export interface GroupTable {
  /** The IPv4 addresses of each name, such as `app`, `tasks.app` or `shop-app-1`. Names are in lower case, and no list is empty. */
  readonly names: readonly { readonly name: string; readonly addresses: readonly string[] }[];
  readonly targets: readonly StableTarget[];
  /** Absent if all containers resolve all names. Agents of 0.4.0 ignore it. */
  readonly scopes?: NameScopes | undefined;
}

/** Network groups are numbered within one table. */
export interface NameScopes {
  /** The services that resolve only some names. Each of their links replaces the name's addresses. */
  readonly clients: readonly {
    readonly service: string;
    readonly groups: readonly number[];
    readonly links: readonly { readonly name: string; readonly address: string }[];
  }[];
  /** Such a service gets the name, or only this address of it, if it is in one of the groups. */
  readonly limits: readonly { readonly name: string; readonly address?: string | undefined; readonly groups: readonly number[] }[];
}

export interface StableTarget {
  /** In `STABLE_ADDRESS_RANGE`. */
  readonly address: string;
  /** New connections are divided among these addresses, and keep their port. Without any, they are refused. */
  readonly backends: readonly string[];
  /** These get no new connections, but keep those that they have. Connections to any other earlier backend are reset. */
  readonly draining: readonly string[];
}

/** A long poll: a POST of `TablesRequest` that only agents may send. */
export const GROUP_TABLES_PATH = "/mesarch/v1/group-tables";

export interface TablesRequest {
  readonly agentId: string;
  /** The search domains of the agent's containers, each with the revision that is in effect in all of them. */
  readonly tables: readonly { readonly domain: string; readonly revision?: string | undefined }[];
}

export interface TablesResponse {
  /** Some or all of the tables whose revision differs. Empty if none has changed within the time of a poll. */
  readonly tables: readonly { readonly domain: string; readonly revision: string; readonly table: GroupTable }[];
}

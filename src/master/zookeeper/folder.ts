/** The ZooKeeper path under which masters are published. Reads and changes its sequential nodes through one connection. */
import { MesarchError } from "../../util/base/errors.ts";
import type { Connection } from "./connection.ts";
import { epochOf, type Member, numbered } from "./node-order.ts";
import { type Access, create, getChildren, getNode, type Node, NO_NODE, NODE_EXISTS, remove, ZooKeeperRefusal } from "./protocol.ts";

/** A cluster has only a few masters. A path with more nodes than this belongs to another application. */
const MAX_MEMBERS = 100;

export class Folder {
  readonly #connection: Connection;
  readonly #path: string;
  readonly #access: Access;

  /** `path` is empty for the root. */
  constructor(connection: Connection, path: string, access: Access) {
    this.#connection = connection;
    this.#path = path;
    this.#access = access;
  }

  /**
   * Returns the members by sequence number, or undefined if one disappeared while they were read. Sets a watch, so the connection reports
   * the next change. Creates the path if it does not exist.
   */
  async members(clusterId: string): Promise<Member[] | undefined> {
    const names = numbered((await this.#names()) ?? (await this.#createPath(this.#path), await this.#names()) ?? []);
    if (names.length > MAX_MEMBERS) {
      throw new MesarchError("exhausted", `${this.#path || "/"} has ${names.length} numbered nodes: it is not a path for masters`, {
        remedy: "Choose another path in --zk.",
      });
    }
    const nodes = await Promise.all(names.map((name) => ignoring(NO_NODE, this.#connection.call(getNode(`${this.#path}/${name}`)))));
    const memberOf = (name: string, node: Node): Member => {
      const id = idIn(node.data);
      const epoch = epochOf(id, clusterId);
      const isOwn = node.owner === this.#connection.session.id;
      // Before Mesos 0.24, the data was not JSON. A master's node is ephemeral in every version.
      const isMaster = typeof id === "string" || node.owner !== 0n;
      return { name, epoch, isOwn, isForeignMaster: isMaster && !isOwn && epoch === undefined && clusterId !== "" };
    };
    return nodes.includes(undefined) ? undefined : names.map((name, i) => memberOf(name, nodes[i]!));
  }

  /** Appends an ephemeral sequential node, which lasts as long as the session. */
  add(data: string): Promise<void> {
    return this.#connection.call(create("member", `${this.#path}/json.info_`, data, this.#access));
  }

  /** Removes the nodes atomically. Removes none of them if another client has already removed one. */
  async remove(names: readonly string[]): Promise<void> {
    await ignoring(NO_NODE, this.#connection.call(remove(names.map((name) => `${this.#path}/${name}`))));
  }

  #names(): Promise<string[] | undefined> {
    return ignoring(NO_NODE, this.#connection.call(getChildren(this.#path || "/")));
  }

  /** Tries the full path first and creates parents only if they are missing, because the client may lack permissions on the ancestors. */
  async #createPath(path: string): Promise<void> {
    const parent = path.slice(0, path.lastIndexOf("/"));
    const createNode = () => ignoring(NODE_EXISTS, this.#connection.call(create("folder", path, "", this.#access)));
    try {
      await createNode();
    } catch (error) {
      if (!hasErrorCode(error, NO_NODE) || parent === "") throw error;
      await this.#createPath(parent);
      await createNode();
    }
  }
}

/** Resolves to undefined if the request fails with this error code. */
async function ignoring<T>(code: number, reply: Promise<T>): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (hasErrorCode(error, code)) return undefined;
    throw error;
  }
}

function hasErrorCode(error: unknown, code: number): boolean {
  return error instanceof ZooKeeperRefusal && error.code === code;
}

/** Extracts MasterInfo.id. A node may contain arbitrary data. */
function idIn(data: string): unknown {
  try {
    return (JSON.parse(data) as { id?: unknown } | null)?.id;
  } catch {
    return undefined;
  }
}

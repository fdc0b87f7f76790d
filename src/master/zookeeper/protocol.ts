/** The subset of the ZooKeeper wire protocol that is needed to publish masters. */
import { JuteReader, JuteWriter } from "./jute.ts";

/** A request, with a decoder for the body of its reply. */
export interface Call<T> {
  readonly type: number;
  readonly body: Buffer;
  readonly read: (reply: JuteReader) => T;
}

/** A session outlives its connections. A client that presents the id and password resumes it and keeps its ephemeral nodes. */
export interface Session {
  readonly id: bigint;
  readonly password: Buffer;
  readonly timeoutMs: number;
}

export interface Node {
  readonly data: string;
  /** The id of the session that owns an ephemeral node, or 0 for a persistent node. */
  readonly owner: bigint;
}

/** A node's ACL. "open" allows everything to everyone. "creators" lets everyone read, but needs the creator's credentials for changes. */
export type Access = "open" | "creators";

const types = { create: 1, delete: 2, getData: 4, getChildren: 8, ping: 11, multi: 14, auth: 100, closeSession: -11 };

/** Reserved values of the request number (xid). */
const reservedXids = { event: -1, ping: -2, auth: -4 };

/** Create modes: a folder is persistent; a member is ephemeral and sequential, so a sequence number is appended to its name. */
const modes = { folder: 0, member: 3 };

/** An error code returned by a server. */
export class ZooKeeperRefusal extends Error {
  readonly code: number;

  constructor(code: number, what: string) {
    super(`${what}: ${errorMessages[code] ?? "unknown error"} (code ${code})`);
    this.name = "ZooKeeperRefusal";
    this.code = code;
  }
}

export const NO_NODE = -101;
export const NODE_EXISTS = -110;

const errorMessages: Readonly<Record<number, string>> = {
  [NO_NODE]: "there is no such node",
  [NODE_EXISTS]: "the node exists already",
  [-8]: "the path is not valid",
  [-102]: "the credentials do not allow it",
  [-108]: "an ephemeral node cannot have children",
  [-112]: "the session has expired",
  [-114]: "there are no credentials, or they are not valid",
  [-115]: "the credentials were refused",
  [-119]: "the server has no quorum and is read-only",
  [-124]: "the server requires SASL",
};

/** The first message of a connection. The server resumes the session, or creates one with approximately this timeout. */
export function connectRequest(session: Session | undefined, timeoutMs: number): Buffer {
  const writer = new JuteWriter().int(0);
  // The last zxid seen is always 0, because a server whose data was wiped would reject a client that has seen a later one.
  writer.long(0n);
  writer.int(timeoutMs).long(session?.id ?? 0n);
  return writer.bytes(session?.password ?? Buffer.alloc(16)).end();
}

/** Returns undefined if the session to resume has expired. */
export function readConnectResponse(message: Buffer): Session | undefined {
  const reader = new JuteReader(message);
  reader.int();
  const timeoutMs = reader.int();
  const id = reader.long();
  // Copy the password, because a view would retain the whole receive buffer.
  const password = Buffer.from(reader.bytes());
  return timeoutMs > 0 ? { id, password, timeoutMs } : undefined;
}

/** The server echoes `number` in its reply. */
export function request({ type, body }: Pick<Call<unknown>, "type" | "body">, number: number): Buffer {
  return new JuteWriter().int(number).int(type).raw(body).end();
}

export const ping = new JuteWriter().int(reservedXids.ping).int(types.ping).end();

/** `credentials` has the form `user:password`. */
export function authenticate(credentials: string): Buffer {
  return new JuteWriter().int(reservedXids.auth).int(types.auth).int(0).text("digest").text(credentials).end();
}

/** Ends the session, and its ephemeral nodes with it. */
export const closeSession: Call<void> = { type: types.closeSession, body: Buffer.alloc(0), read: () => {} };

/** Lists the names of the children, and sets a one-time watch that reports the next change as an event. */
export function getChildren(path: string): Call<string[]> {
  const body = new JuteWriter().text(path).bool(true).end();
  return { type: types.getChildren, body, read: (reply) => reply.list(() => reply.text()) };
}

export function getNode(path: string): Call<Node> {
  const body = new JuteWriter().text(path).bool(false).end();
  return {
    type: types.getData,
    body,
    read: (reply) => {
      const data = reply.text();
      // Skip the start of the Stat structure: two zxids, two timestamps and three versions.
      for (let longs = 4; longs > 0; longs -= 1) reply.long();
      for (let ints = 3; ints > 0; ints -= 1) reply.int();
      return { data, owner: reply.long() };
    },
  };
}

export function create(kind: keyof typeof modes, path: string, data: string, access: Access): Call<void> {
  const writer = new JuteWriter().text(path).text(data);
  const entries = {
    open: [[ALL, "world", "anyone"]],
    creators: [
      [READ, "world", "anyone"],
      [ALL, "auth", ""],
    ],
  } as const;
  writer.int(entries[access].length);
  for (const [permissions, scheme, id] of entries[access]) writer.int(permissions).text(scheme).text(id);
  return { type: types.create, body: writer.int(modes[kind]).end(), read: () => {} };
}

/** Deletes the nodes atomically: if one cannot be deleted, none is. */
export function remove(paths: readonly string[]): Call<void> {
  const writer = new JuteWriter();
  // Version -1 matches any version.
  for (const path of paths) writer.int(types.delete).bool(false).int(-1).text(path).int(-1);
  const body = writer.int(-1).bool(true).int(-1).end();
  return { type: types.multi, body, read: readRemoval };
}

/** Each operation that failed, or was skipped because another one failed, has its own error code. */
function readRemoval(reply: JuteReader): void {
  const codes: number[] = [];
  for (;;) {
    const [type, isEnd] = [reply.int(), reply.bool(), reply.int()];
    if (isEnd) break;
    if (type !== types.delete) codes.push(reply.int());
  }
  const failedCode = codes.find((code) => code !== 0 && code !== NOT_TRIED);
  if (failedCode !== undefined) throw new ZooKeeperRefusal(failedCode, "removing nodes was refused");
}

/** RUNTIMEINCONSISTENCY, the code of the operations after the one that failed. */
const NOT_TRIED = -2;

/** Read, write, create, delete, administer. */
const ALL = 0x1f;
const READ = 1;

/** A message from the server after the handshake. */
export type ZooKeeperReply =
  | { readonly kind: "answer"; readonly number: number; readonly code: number; readonly body: JuteReader }
  /** A watch has fired. */
  | { readonly kind: "event" }
  | { readonly kind: "ping" }
  | { readonly kind: "auth"; readonly code: number };

export function readReply(message: Buffer): ZooKeeperReply {
  const body = new JuteReader(message);
  const number = body.int();
  body.long();
  const code = body.int();
  if (number === reservedXids.event) return { kind: "event" };
  if (number === reservedXids.ping) return { kind: "ping" };
  if (number === reservedXids.auth) return { kind: "auth", code };
  return { kind: "answer", number, code, body };
}

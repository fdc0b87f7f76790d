import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { framed, Frames, JuteReader, JuteWriter } from "../../../src/master/zookeeper/jute.ts";

interface FakeNode {
  readonly data: string;
  /** The session of an ephemeral node, or 0n for a persistent node. */
  readonly owner: bigint;
  /** Scheme and permissions of each entry of its access list. */
  readonly access: readonly string[];
}

interface Client {
  readonly socket: Socket;
  session: bigint;
  credentials: string;
  readonly watched: Set<string>;
}

const [NO_NODE, NO_AUTH, NODE_EXISTS] = [-101, -102, -110];

/** An in-memory ZooKeeper server with fault injection, limited to the requests of a master. It builds responses independently of the client. */
export class FakeZooKeeper implements AsyncDisposable {
  readonly nodes = new Map<string, FakeNode>();
  /** The requests in order, such as `create /mesos`. */
  readonly requests: string[] = [];
  readonly #server: Server;
  readonly #clients = new Set<Client>();
  readonly #sessions = new Map<bigint, string>();
  /** "silent" accepts connections and never responds. An object supplies bytes that replace every response. */
  fault: "silent" | { readonly says: Buffer } | undefined;
  /** The number of chunks received while silent. */
  ignoredChunks = 0;
  /** Rejects the creation of nodes with NO_AUTH. */
  isLocked = false;
  timeoutMs = 4_000;
  #nextSession = 1n;
  #nextNumber = 0;

  private constructor(tls: TlsOptions | undefined) {
    const serve = (socket: Socket): void => this.#serve(socket);
    this.#server = tls === undefined ? createServer(serve) : createTlsServer(tls, serve);
  }

  static async start(tls?: TlsOptions): Promise<FakeZooKeeper> {
    const fake = new FakeZooKeeper(tls);
    await new Promise<void>((done, fail) => fake.#server.once("error", fail).listen(0, "127.0.0.1", done));
    return fake;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get sessions(): readonly bigint[] {
    return [...this.#sessions.keys()];
  }

  /** The credentials of the connected clients. */
  get credentials(): readonly string[] {
    return [...this.#clients].map(({ credentials }) => credentials);
  }

  /** Closes all connections and keeps their sessions. */
  drop(): void {
    for (const { socket } of this.#clients) socket.destroy();
  }

  /** Expires sessions, as after a client timeout or the loss of the server's data. */
  expire(...sessions: readonly bigint[]): void {
    for (const session of sessions) {
      this.#sessions.delete(session);
      for (const [path, { owner }] of this.nodes) if (owner === session) this.remove(path);
      for (const client of this.#clients) if (client.session === session) client.socket.destroy();
    }
  }

  /** Creates a node on behalf of another client. */
  put(path: string, data: string): void {
    this.#add(path, { data, owner: 0n, access: [] });
  }

  remove(path: string): void {
    if (this.nodes.delete(path)) this.#changed(path);
  }

  /** Returns the children of a path, sorted by name. */
  children(path: string): { readonly name: string; readonly data: string }[] {
    const names = this.#names(path).toSorted();
    return names.map((name) => ({ name, data: this.nodes.get(`${path}/${name}`)!.data }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((done) => this.#server.close(done));
    this.drop();
    await closed;
  }

  #serve(socket: Socket): void {
    const client: Client = { socket, session: 0n, credentials: "", watched: new Set() };
    const frames = new Frames();
    this.#clients.add(client);
    socket.on("error", () => {});
    socket.on("close", () => this.#clients.delete(client));
    socket.on("data", (chunk: Buffer) => {
      if (this.fault === "silent") return void (this.ignoredChunks += 1);
      if (this.fault !== undefined) return void socket.write(this.fault.says);
      for (const frame of frames.push(chunk)) {
        if (client.session === 0n) this.#handshake(client, new JuteReader(frame));
        else this.#respond(client, new JuteReader(frame));
      }
    });
  }

  #handshake(client: Client, hello: JuteReader): void {
    hello.int();
    hello.long();
    hello.int();
    const [wanted, password] = [hello.long(), hello.bytes().toString("hex")];
    const isKnown = this.#sessions.get(wanted) === password;
    client.session = isKnown ? wanted : wanted === 0n ? this.#nextSession++ : -1n;
    if (wanted === 0n) this.#sessions.set(client.session, client.session.toString(16).padStart(32, "0"));
    const ours = Buffer.from(this.#sessions.get(client.session) ?? "00".repeat(16), "hex");
    const timeout = client.session === -1n ? 0 : this.timeoutMs;
    client.socket.write(
      framed(
        new JuteWriter()
          .int(0)
          .int(timeout)
          .long(client.session === -1n ? 0n : client.session)
          .bytes(ours)
          .bool(false)
          .end(),
      ),
    );
    if (client.session === -1n) client.socket.end();
  }

  #respond(client: Client, request: JuteReader): void {
    const [number, type] = [request.int(), request.int()];
    const reply = (code: number, body = Buffer.alloc(0)): void => {
      if (!client.socket.destroyed)
        client.socket.write(
          framed(
            new JuteWriter()
              .int(number)
              .long(1n)
              .int(code)
              .raw(code === 0 ? body : Buffer.alloc(0))
              .end(),
          ),
        );
    };
    if (type === 11) return reply(0);
    if (type === 100) {
      request.int();
      client.credentials = `${request.text()} ${request.text()}`;
      return reply(0);
    }
    if (type === -11) {
      reply(0);
      this.#sessions.delete(client.session);
      for (const [path, { owner }] of this.nodes) if (owner === client.session) this.remove(path);
      return void client.socket.end();
    }
    if (type === 14) return this.#multi(request, reply);
    const path = request.text();
    if (type === 1) return reply(...this.#create(client, path, request));
    const node = path === "/" ? { data: "", owner: 0n } : this.nodes.get(path);
    this.requests.push(`${type === 8 ? "list" : "read"} ${path}`);
    if (node === undefined) return reply(NO_NODE);
    if (type === 8) {
      if (request.bool()) client.watched.add(path);
      const names = this.#names(path === "/" ? "" : path);
      const writer = new JuteWriter().int(names.length);
      for (const name of names) writer.text(name);
      return reply(0, writer.end());
    }
    const stat = new JuteWriter().text(node.data).long(1n).long(1n).long(0n).long(0n).int(0).int(0).int(0).long(node.owner);
    reply(0, stat.int(node.data.length).int(0).long(1n).end());
  }

  #create(client: Client, path: string, request: JuteReader): [code: number, body?: Buffer] {
    const data = request.text();
    const access = request.list(() => `${request.int()} ${request.text()} ${request.text()}`);
    const mode = request.int();
    const full = mode === 3 ? `${path}${String(this.#nextNumber++).padStart(10, "0")}` : path;
    this.requests.push(`create ${path}`);
    const parent = path.slice(0, path.lastIndexOf("/"));
    if (parent !== "" && !this.nodes.has(parent)) return [NO_NODE];
    if (this.isLocked) return [NO_AUTH];
    if (this.nodes.has(full)) return [NODE_EXISTS];
    this.#add(full, { data, owner: mode === 3 ? client.session : 0n, access });
    return [0, new JuteWriter().text(full).end()];
  }

  #multi(request: JuteReader, reply: (code: number, body: Buffer) => void): void {
    const paths: string[] = [];
    while (request.int() === 2) {
      request.bool();
      request.int();
      paths.push(request.text());
      request.int();
    }
    this.requests.push(`remove ${paths.join(" ")}`);
    const missing = paths.findIndex((path) => !this.nodes.has(path));
    const writer = new JuteWriter();
    for (const [at, path] of paths.entries()) {
      if (missing < 0) {
        this.remove(path);
        writer.int(2).bool(false).int(0);
      } else {
        const code = at < missing ? 0 : at === missing ? NO_NODE : -2;
        writer.int(-1).bool(false).int(code).int(code);
      }
    }
    reply(0, writer.int(-1).bool(true).int(-1).end());
  }

  #add(path: string, node: FakeNode): void {
    this.nodes.set(path, node);
    this.#changed(path);
  }

  #names(path: string): string[] {
    return [...this.nodes.keys()]
      .filter((each) => each.startsWith(`${path}/`))
      .map((each) => each.slice(path.length + 1))
      .filter((name) => !name.includes("/"));
  }

  #changed(path: string): void {
    const parent = path.slice(0, path.lastIndexOf("/")) || "/";
    for (const { socket, watched } of this.#clients) {
      if (watched.delete(parent) && !socket.destroyed)
        socket.write(framed(new JuteWriter().int(-1).long(-1n).int(0).int(4).int(3).text(parent).end()));
    }
  }
}

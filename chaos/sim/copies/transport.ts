/** The calls between agents over the simulated network, with one connection for each call. */
import type {
  CopySource,
  CopyTransport,
  FetchAnswer,
  FetchRequest,
  Receiver,
  RenewAnswer,
  RenewRequest,
} from "../../../src/core/interfaces/copy-transport.ts";
import { onAbort } from "../../../src/util/async/abort.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { hostOf, type Network, type Wire } from "../world/network.ts";
import type { SimProcess } from "../world/virtual-time.ts";

/** One field is set. */
interface Message {
  readonly fetch?: FetchRequest;
  readonly renew?: RenewRequest;
  readonly answer?: FetchAnswer;
  readonly chunk?: string;
  readonly end?: true;
  readonly renewed?: RenewAnswer;
}

const PORT = "copies";

export class SimCopyTransport implements CopyTransport {
  readonly #network: Network;
  readonly #process: SimProcess;

  constructor(network: Network, process: SimProcess) {
    this.#network = network;
    this.#process = process;
  }

  /** Answers the calls of other agents until the process dies. */
  serve(source: CopySource): void {
    this.#network.listen(`${this.#process.host}:${PORT}`, this.#process, (wire) => {
      const connection = new Connection(wire);
      const close = (): void => connection.close();
      void respond(source, connection).then(close, close);
    });
  }

  fetch<T>(request: FetchRequest, receive: Receiver<T>, signal: AbortSignal): Promise<T> {
    return this.#call(request.source.address, { fetch: request }, signal, async (connection) => {
      const { answer } = await connection.next();
      return receive(answer!, chunksOf(connection));
    });
  }

  renew(request: RenewRequest, signal: AbortSignal): Promise<RenewAnswer> {
    return this.#call(request.source.address, { renew: request }, signal, async (connection) => (await connection.next()).renewed!);
  }

  async #call<T>(address: string, request: Message, signal: AbortSignal, read: (connection: Connection) => Promise<T>): Promise<T> {
    const wire = await this.#network.connect(this.#process, `${hostOf(address)}:${PORT}`, 500);
    if (wire === undefined) throw new MesarchError("unavailable", `${address} does not answer`);
    const connection = new Connection(wire);
    const stopListening = onAbort(signal, () => connection.close());
    try {
      connection.send(request);
      return await read(connection);
    } finally {
      stopListening();
      connection.close();
    }
  }
}

async function respond(source: CopySource, connection: Connection): Promise<void> {
  const { fetch, renew } = await connection.next();
  if (renew !== undefined) return connection.send({ renewed: await source.renew(renew, connection.signal) });
  const forward: Receiver<void> = async (answer, data) => {
    connection.send({ answer });
    for await (const chunk of data) connection.send({ chunk: Buffer.from(chunk).toString("base64") });
    connection.send({ end: true });
  };
  await source.fetch(fetch!, forward, connection.signal);
}

async function* chunksOf(connection: Connection): AsyncIterable<Uint8Array> {
  for (let { chunk } = await connection.next(); chunk !== undefined; { chunk } = await connection.next()) yield Buffer.from(chunk, "base64");
}

class Connection {
  readonly #wire: Wire;
  readonly #closed = new AbortController();
  readonly #unread: Message[] = [];
  #wake = (): void => {};

  constructor(wire: Wire) {
    this.#wire = wire;
    wire.onClose = () => this.close();
    wire.onMessage = (bytes) => {
      this.#unread.push(JSON.parse(Buffer.from(bytes).toString()) as Message);
      this.#wake();
    };
  }

  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  send(message: Message): void {
    this.#wire.send(Buffer.from(JSON.stringify(message)));
  }

  async next(): Promise<Message> {
    while (this.#unread.length === 0) {
      this.signal.throwIfAborted();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    return this.#unread.shift()!;
  }

  close(): void {
    this.#wire.close();
    this.#closed.abort(new MesarchError("unavailable", "the connection has ended"));
    this.#wake();
  }
}

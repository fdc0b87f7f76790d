/** Answers HAProxy's questions about passwords, in its Stream Processing Offload Protocol (SPOP 2.0). See haproxy/password-rules.ts. */
import { once } from "node:events";
import { chmod, open, rm } from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import type { RoutingTable } from "../../frameworks/routing/table.ts";
import { MAX_SOCKET_PATH_BYTES } from "../haproxy/control.ts";
import { PASSWORD_SOCKET } from "../haproxy/password-rules.ts";
import { PasswordChecker, type Verdict } from "./checker.ts";

type Check = (key: string, user: string, password: Buffer) => Promise<Verdict>;

const FRAME = { hello: 1, notify: 3, agentHello: 101, ack: 103 } as const;
const TYPE = { null: 0, uint32: 3, string: 8 } as const;
const FINAL_FLAGS = [0, 0, 0, 1];
/** The action, its number of arguments, and the scope `txn`. */
const SET_VARIABLE = [1, 3, 2];
/** 2,288 as a variable-length integer. */
const MAX_FRAME_SIZE = [0xf0, 0x80, 0];

/** Resolves when it listens. Dispose of the result to stop it. */
export async function servePasswords(directory: string, currentTable: () => RoutingTable | undefined): Promise<AsyncDisposable> {
  const checker = new PasswordChecker();
  const check: Check = async (...credentials) => {
    const table = currentTable();
    return table === undefined ? "busy" : await checker.check(table, ...credentials);
  };
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    // HAProxy refuses the request of a connection that fails.
    void converse(socket, check)
      .catch(() => {})
      .finally(() => sockets.delete(socket.destroy()));
  });
  await using resources = new AsyncDisposableStack();
  const path = join(directory, PASSWORD_SOCKET);
  const handle = Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES ? resources.use(await open(directory, "r")) : undefined;
  await rm(path, { force: true });
  await once(server.listen(handle === undefined ? path : `/proc/self/fd/${handle.fd}/${PASSWORD_SOCKET}`), "listening");
  resources.defer(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await chmod(path, 0o600);
  return resources.move();
}

async function converse(socket: Socket, check: Check): Promise<void> {
  const send = (...parts: readonly number[]): void => void socket.write(Buffer.of(0, 0, 0, parts.length, ...parts));
  for await (const frame of framesOf(socket)) {
    const reader = new Reader(frame);
    const [type] = reader.bytes(1 + FINAL_FLAGS.length);
    const ids = [...reader.integerBytes(), ...reader.integerBytes()];
    if (type === FRAME.hello) {
      const version = [...text("version"), TYPE.string, ...text("2.0")];
      const size = [...text("max-frame-size"), TYPE.uint32, ...MAX_FRAME_SIZE];
      send(FRAME.agentHello, ...FINAL_FLAGS, ...ids, ...version, ...size, ...text("capabilities"), TYPE.string, ...text("pipelining"));
    } else if (type === FRAME.notify) {
      // The name of the message, and the number of its arguments.
      reader.string();
      reader.bytes(1);
      void check(reader.argument().toString(), reader.argument().toString(), reader.argument()).then((verdict) => {
        if (socket.writable) send(FRAME.ack, ...FINAL_FLAGS, ...ids, ...SET_VARIABLE, ...text("verdict"), TYPE.string, ...text(verdict));
      });
    } else {
      return;
    }
  }
}

async function* framesOf(socket: Socket): AsyncGenerator<Buffer> {
  let pending = Buffer.alloc(0);
  for await (const chunk of socket) {
    pending = Buffer.concat([pending, chunk as Buffer]);
    while (pending.length >= 4 && pending.length >= 4 + pending.readUInt32BE()) {
      const end = 4 + pending.readUInt32BE();
      yield pending.subarray(4, end);
      pending = pending.subarray(end);
    }
  }
}

/** For ASCII of fewer than 240 characters, whose length takes one byte. */
function text(value: string): number[] {
  return [value.length, ...Buffer.from(value)];
}

class Reader {
  #rest: Buffer;

  constructor(frame: Buffer) {
    this.#rest = frame;
  }

  bytes(count: number): Buffer {
    const bytes = this.#rest.subarray(0, count);
    this.#rest = this.#rest.subarray(count);
    return bytes;
  }

  /** An integer continues if its first byte is at least 240, and then up to a byte below 128. */
  integerBytes(): Buffer {
    return this.bytes(1 + this.#rest.findIndex((byte, index) => byte < (index === 0 ? 240 : 128)));
  }

  string(): Buffer {
    return this.bytes(this.integerBytes().reduce((sum, byte, index) => sum + byte * (index === 0 ? 1 : 2 ** (7 * index - 3)), 0));
  }

  /** Skips the name. The value must be a string or null. */
  argument(): Buffer {
    this.string();
    return this.bytes(1)[0] === TYPE.null ? Buffer.alloc(0) : this.string();
  }
}

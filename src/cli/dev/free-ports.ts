import { createServer, type Socket } from "node:net";

/** Above 10080, to which browsers and `fetch` refuse to connect. */
const FIRST = 10_200;
/** Below the ports that agents offer to tasks and that the system gives to outgoing connections: either could take one while its owner restarts. */
const LAST = 31_000;
/** From the port of the first master to that of the first agent. */
export const AGENT_PORT_OFFSET = 100;
/** Room for masters and agents of one `mesarch dev`. */
const BLOCK = 2 * AGENT_PORT_OFFSET;

/** From the port of a master or an agent down to that of its HTTP API: the first master has 5050, as in Mesos. */
const HTTP_BELOW = 1_000;

/**
 * Ports for one process to give away. Others that look for free ports leave them alone, so they stay with who was given them
 * while that restarts: the process listens at the first one for as long as it runs.
 */
interface Block {
  readonly first: number;
  /** The next one comes after this. */
  last: number;
}
let block: Block | undefined;

/** Loopback ports that were free a moment ago, all different. `reserved`: ports that are assigned, though nothing listens on them yet. */
export async function freePorts(count: number, reserved: readonly number[] = []): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    if (block === undefined || block.last + 1 === block.first + BLOCK) block = await claimed(reserved);
    block.last += 1;
    const port = block.last;
    if (!reserved.includes(port) && (await isFree(port))) ports.push(port);
  }
  return ports;
}

/** A port with room for a `mesarch dev`: masters listen from there on, agents from 100 above. Their HTTP ports are reserved too. */
export async function freeBasePort(masters: number, agents: number): Promise<number> {
  const offsets = [...Array(masters).keys(), ...Array.from({ length: agents }, (_, i) => AGENT_PORT_OFFSET + i)];
  for (;;) {
    const { first } = await claimed();
    // The HTTP ports are in another block, which a different process could otherwise claim.
    if (first - HTTP_BELOW < FIRST || !(await listens(first - HTTP_BELOW))) continue;
    const ports = offsets.flatMap((offset) => [first + 1 + offset, first + 1 + offset - HTTP_BELOW]);
    const free = await Promise.all(ports.map(isFree));
    if (free.every(Boolean)) return first + 1;
  }
}

/**
 * Returns a range of ports for tasks, such as "10201-10399", that no other process gets from this module. Frameworks take the
 * lowest port first. So in two clusters with the same range, one task would fail to listen, and pass its check through the other.
 */
export async function freeTaskPorts(): Promise<string> {
  const { first } = await claimed();
  return `${first + 1}-${first + BLOCK - 1}`;
}

async function claimed(reserved: readonly number[] = []): Promise<Block> {
  for (;;) {
    const first = FIRST + BLOCK * Math.floor(Math.random() * ((LAST - FIRST) / BLOCK));
    if (!reserved.includes(first) && (await listens(first))) return { first, last: first };
  }
}

/** Whether it now listens there, to nobody. */
function listens(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket: Socket) => socket.destroy());
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => resolve(true)).unref();
  });
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

/** Where each of these serves HTTP. It follows from its port, unless another program has that one. */
export async function httpPorts(ports: readonly number[]): Promise<number[]> {
  const own = await Promise.all(ports.map(async (port) => (port > HTTP_BELOW && (await isFree(port - HTTP_BELOW)) ? port - HTTP_BELOW : undefined)));
  const found = own.filter((port) => port !== undefined);
  const others = await freePorts(ports.length - found.length, [...ports, ...found]);
  return own.map((port) => port ?? others.pop()!);
}
